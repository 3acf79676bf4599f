// `dsys test --tolerate`, `--recover-from`, `--read-anywhere` and `--invariant`, and what `dsys explain` says
// about runs that fail them or are stuck.

import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { parseEvents } from '../../src/timeline/event.ts';
import { Lab } from './lab.ts';

const lab = await Lab.open();
afterAll(() => lab.close());

const program = join(lab.home, 'checks-node.mjs');
cpSync(new URL('checks-node.mjs', import.meta.url), program);
cpSync(new URL('../../templates/programs/node.mjs', import.meta.url), join(lab.home, 'node.mjs'));

const simulated = '--simulate --seed 1 --faults none';
const oneLeader = "--invariant 'one leader per term'";

async function test(flags: string, variant: string) {
  const line = `dsys test ${flags} --nodes 3 --duration 1s --json -- node "${program}" ${variant}`;
  const { code, stdout } = await lab.shell(line);
  return { code, ...JSON.parse(stdout) };
}

const explain = async (run: string) => (await lab.succeed(['explain', run])).stdout;

describe.each([
  { name: 'real', mode: '' },
  { name: 'simulated', mode: simulated },
])('with $name nodes', ({ mode }) => {
  it('each node gets each fault twice, the leader first and then last', async () => {
    const flags = `unique-ids --tolerate isolate,kill --recover-from pause ${oneLeader} ${mode}`;
    const { code, faults, directory } = await test(flags, 'n3-leads');
    expect({ code, faults }).toEqual({ code: 0, faults: { isolate: 6, kill: 6, pause: 6 } });
    const isolated = parseEvents(readFileSync(join(directory, 'timeline.jsonl'), 'utf8'))
      .filter((event) => event.kind === 'fault')
      .filter(({ phase }) => phase === 'start');
    expect(isolated.map(({ nodes }) => nodes).join(' ')).toBe('n3 n1 n2 n1 n2 n3');
  });

  it('--tolerate fails a program that depends on one node', async () => {
    const { code, why, run } = await test(`unique-ids --tolerate isolate ${mode}`, 'only-n1');
    expect([code, why]).toEqual([
      1,
      'no write succeeded at another node for 10 s while n1 was cut off',
    ]);
    expect(await explain(run)).toMatch(
      /first refused request: .* to n[23], .*"code":11.*\nFaults at that time: isolate n1/,
    );
    expect((await lab.json(['check', run])).json.value).toMatchObject({ verdict: 'invalid', why });
  });

  it('--read-anywhere fails a program whose followers refuse reads', async () => {
    const { code, why, run } = await test(
      `lin-kv --read-anywhere --settle 5s ${mode}`,
      'reads-at-n1',
    );
    expect([code, why]).toEqual([1, 'n2, n3 served no read in 5 s without faults']);
    expect(await explain(run)).toMatch(/first refused request: .* sent read .* to n[23], /);
  });

  it('--invariant fails two leaders, and the explanation has both states', async () => {
    const { code, why, run } = await test(`unique-ids ${oneLeader} ${mode}`, 'all-lead');
    const [, first, second] = /: (n\d) and (n\d) were both leader with term 1$/.exec(why) ?? [];
    expect(code).toBe(1);
    const explanation = await explain(run);
    for (const node of [first, second])
      expect(explanation).toContain(`${node} published leader, term 1.`);
  });

  it('--invariant has no verdict on a program that publishes nothing', async () => {
    expect(await test(`unique-ids ${oneLeader} ${mode}`, 'alone')).toMatchObject({
      code: 2,
      why: expect.stringContaining('was not tested'),
    });
  });

  it('a stuck node is explained by its first unanswered request, its state and its messages', async () => {
    const { code, run } = await test(`unique-ids --settle 3s ${mode}`, 'n2-hangs');
    expect(code).toBe(2);
    const explanation = await explain(run);
    expect(explanation).toMatch(
      /first unanswered request: .* generate to n2, and no response came/,
    );
    expect(explanation).toContain('n2: waitsFor 7');
    expect(explanation).toMatch(/n2 keeps sending to n1 \(\d+ times\): fetch {"index":7}/);
    expect(explanation).toMatch(/n1 keeps sending to n2 \(\d+ times\): fetch_ok {"found":false}/);
  });
});

it.each([
  ['unique-ids --recover-from isolate', 'needs-all', 0, undefined],
  ['unique-ids --tolerate isolate', 'needs-all', 1, 'while n1 was cut off'],
  ['unique-ids --tolerate pause', 'needs-all', 1, 'while n1 was paused'],
  ['unique-ids --tolerate kill', 'needs-all', 1, 'while n1 was killed'],
  ['unique-ids --recover-from isolate', 'never-recovers', 1, 'had been cut off in turn'],
  ['unique-ids --tolerate kill', 'idle', 1, 'before the first fault'],
  ['unique-ids --recover-from kill', 'idle', 1, 'before the first fault'],
  ['lin-kv --read-anywhere', 'idle', 1, 'n1, n2, n3 served no read'],
  ['g-counter --tolerate isolate', 'only-reads', 1, 'before the first fault'],
])('%s with %s exits with %d', async (flags, variant, code, why) => {
  const result = await test(`${flags} ${simulated}`, variant);
  expect([result.code, result.why]).toEqual([code, why && expect.stringContaining(why)]);
});

it.each([
  ['--tolerate isolate', 'only-n1', 'alone'],
  [oneLeader, 'all-lead', 'n3-leads'],
])('a replay repeats the failure of %s, and passes a fixed program', async (flags, bad, good) => {
  const { failures } = await test(`unique-ids ${flags} ${simulated}`, bad);
  const replay = async (...command: string[]) =>
    JSON.parse((await lab.run(['replay', failures[0].replay, '--json', ...command])).stdout);
  expect(await replay()).toMatchObject({ verdict: 'fails-as-before', isSameRun: true });
  expect((await replay('--', 'node', program, good)).failure).toBeNull();
});

it('the turns do not hide that the random faults have hit nothing', async () => {
  const { code, evidence } = await test('unique-ids --tolerate pause --faults dup', 'alone');
  expect([code, evidence.warnings]).toEqual([
    0,
    [expect.stringMatching(/^the nodes never sent each other a message/)],
  ]);
});

it.each([
  ['each-leads', 'no message between nodes was lost'],
  ['omits-term', 'on 3 states without a usable value'],
  ['garbles-state', 'on 3 states that are too long, or no JSON object'],
])('invariants prove nothing about a node that %s', async (behavior, reason) => {
  const flags = `unique-ids --tolerate isolate ${oneLeader} ${simulated}`;
  const { code, why } = await test(flags, behavior);
  expect([code, why]).toEqual([2, expect.stringContaining(reason)]);
});

it('a node that never recovers from its turn is explained by that turn', async () => {
  const flags = `unique-ids --recover-from isolate ${simulated}`;
  const { run } = await test(flags, 'hangs-when-cut');
  expect(await explain(run)).toMatch(
    /first unanswered request: .* to n1, .*\nFaults at that time: isolate n1/,
  );
});

it('only a run that is stuck has its refusals explained', async () => {
  const healthy = await test(`unique-ids ${oneLeader} ${simulated}`, 'only-n1');
  expect(await explain(healthy.run)).toMatch(/^No verdict: the invariant .*\nThe nodes at /);
  const stuck = await test(
    'unique-ids --simulate --seed 1 --seeds 3 --faults isolate',
    'never-recovers',
  );
  expect(stuck.code).toBe(2);
  expect(await explain(stuck.run)).toMatch(/first refused request: .*\n.*isolate n\d/);
});

it('a missed availability is explained by a request that failed, and the counts of each node', async () => {
  const { code, run } = await test(`unique-ids --availability 0.99 ${simulated}`, 'only-n1');
  expect(code).toBe(1);
  const explanation = await explain(run);
  expect(explanation).toMatch(/first refused request: .* to n[23], /);
  expect(explanation).toMatch(
    /n1 served (\d+) of \1 requests.*\nn2 served 0 of (\d+) requests, refused \2,/,
  );
});

it.each([
  ['--tolerate split', 'is not a fault that nodes can get in turn'],
  ['--tolerate kill --nodes 1', 'needs other nodes'],
  ['--read-anywhere', 'has no reads'],
  ['--elections --nodes 2', 'at least three nodes'],
  ['--invariant leader', 'is not an invariant'],
])('%s is refused', async (flags, message) => {
  const { code, stderr } = await lab.shell(`dsys test echo ${flags} -- true`);
  expect([code, stderr]).toEqual([64, expect.stringContaining(message)]);
});
