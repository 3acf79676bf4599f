// Command lines of Maelstrom, with `dsys` in place of `maelstrom`, and the programs that its users write.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { Lab } from './lab.ts';

const lab = await Lab.open();
afterAll(() => lab.close());

const bin = new URL('maelstrom-node.cjs', import.meta.url).pathname;
const raft = new URL('../../templates/samples/raft.mjs', import.meta.url).pathname;

/** The largest lines need over a minute of processor time, and many times as long on a busy machine. */
const hangsMs = 1_200_000;
vi.setConfig({ testTimeout: hangsMs });

async function dsys(line: string) {
  const { code, stdout } = await lab.run(['test', '--json', ...line.split(' ')], '', hangsMs);
  return { code, ...JSON.parse(stdout) };
}

/** In simulated time, which makes the lines of the challenges quick. */
const simulated = (line: string) => dsys(`--simulate --seed 1 --faults none ${line}`);

test.each([
  '-w echo --node-count 1 --time-limit 10',
  '-w broadcast --node-count 1 --time-limit 20 --rate 10',
  '-w broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100 --topology tree2',
  '-w kafka --node-count 1 --concurrency 2n --time-limit 20 --rate 1000 --log-stderr',
])('%s', async (line) => {
  expect(await simulated(`${line} --bin ${bin}`)).toMatchObject({ code: 0, verdict: 'valid' });
});

test('transactions take their level and their shape from the flags', async () => {
  const line = '-w txn-rw-register --node-count 3 --concurrency 2n --time-limit 3 --rate 100';
  const flags =
    '--consistency-models read-uncommitted,read-committed --max-txn-length 9 --key-count 9';
  expect(await simulated(`${line} ${flags} -- node ${raft}`)).toMatchObject({
    verdict: 'valid',
    model: 'read-committed',
  });
});

test('a hub n0 exists with --node-count, and gets a hint with --nodes', async () => {
  const run = (flag: string) => simulated(`broadcast ${flag} 3 --duration 5s -- node ${bin}`);
  expect(await run('--node-count')).toMatchObject({ code: 0 });
  expect((await run('--nodes')).error.hint).toContain(
    'if the program expects n0, use --node-count',
  );
});

test('a slow response is in time with the flags of Maelstrom, and otherwise gets a hint', async () => {
  expect(await simulated(`-w echo --bin ${bin} slow`)).toMatchObject({ code: 0, failed: 0 });
  expect((await simulated(`echo --timeout 1s -- node ${bin} slow`)).why).toContain(
    '1000 ms (--timeout)',
  );
});

test('a pasted line with a dash and no-break spaces splits the network, and needs all responses', async () => {
  const line = `-w unique-ids --bin ${bin} --time-limit 2 --rate\u00a0100 --node-count 2 --seed 1`;
  const run = (flags: string) =>
    dsys(`${line} --availability total \u2013-nemesis partition --start-timeout 1m ${flags}`);
  const result = await run('--timeout 200ms --nemesis-interval 1000 central');
  expect(result).toMatchObject({ code: 1, verdict: 'invalid', faults: { partition: 1 } });
  expect(result.why).toMatch(/^the availability is below total: \d+ of \d+ requests/);
  expect((await lab.json(['check'])).json.at('why')).toBe(result.why);
  expect(await run('--timeout 1m')).toMatchObject({ code: 0, faults: { partition: 1 } });
});

const kafka = `-w kafka --node-count 1 --time-limit 20 --rate 200 --bin ${bin}`;

test('polls that are sometimes empty lose nothing', async () => {
  expect(await simulated(`${kafka} empty-polls`)).toMatchObject({ verdict: 'valid' });
});

test('a lost last message is found', async () => {
  expect((await simulated(`${kafka} loses-last`)).why).toMatch(/is missing at the end/);
});

test('dropped commits leave no verdict', async () => {
  const { run, verdict } = await simulated(`${kafka} drops-commits`);
  expect(verdict).toBe('unknown');
  expect((await lab.run(['check', run])).stdout).toContain('no committed offset was ever listed');
});

test('offsets beyond 2^53 are exact in messages and in the history', async () => {
  const line = `-w kafka --node-count 1 --time-limit 5 --rate 100 --bin ${bin} large-offsets`;
  const { verdict, run } = await simulated(line);
  expect(verdict).toBe('valid');
  expect((await lab.json(['check', run])).json.at('verdict')).toBe('valid');
});

test('a list under a wrong name is a wrong form, and an extra field a warning', async () => {
  const line = `-w broadcast --node-count 1 --time-limit 5 --bin ${bin}`;
  expect((await simulated(`${line} wrong-name`)).error.hint).toMatch(/^read_ok needs "messages"/);
  const { run } = await simulated(`${line} extra-field`);
  expect((await lab.run(['check', run])).stdout).toContain('"note", which Maelstrom would refuse');
});

test('a number that nobody has sent is a violation, even if the final reads lack it', async () => {
  const line = `-w broadcast --node-count 1 --time-limit 5 --bin ${bin} invents`;
  expect((await simulated(line)).why).toContain('returned -1, which was never added');
});

test('a lost broadcast is told with its name and its line', async () => {
  const line = `broadcast --node-count 3 --simulate --seed 1 --seeds 9 --faults split -- node ${bin}`;
  const { why, failures } = await dsys(line);
  const [, element, added] = /(\d+), added on line (\d+)/.exec(why) ?? [];
  expect(failures[0].story.join('\n')).toContain(`broadcast ${element} (line ${added})`);
});

test('--log-stderr prints the logs', async () => {
  const line = `test -w echo --bin ${bin} --node-count 1 --time-limit 1 --log-stderr --start-timeout 1m`;
  expect((await lab.run(line.split(' '))).stderr).toContain('n0  started as n0');
});

test('a program for Deno is refused', async () => {
  writeFileSync(join(lab.home, 'deno.ts'), 'for await (const _ of Deno.stdin.readable);');
  const { error } = await simulated(`echo -- ${join(lab.home, 'deno.ts')}`);
  expect(error).toMatchObject({ code: 'unsupported', message: expect.stringContaining('Deno') });
});

test.each([
  ['-w echo --bin no-such-file', /there is no file no-such-file/],
  [`-w echo --bin ${bin} --concurrency 2x`, /"2x" is not a whole number/],
  [`-w echo --bin ${bin} --availability 95`, /is not a share/],
  [`-w echo --bin ${bin} --rate 0`, /not a number above 0/],
  [`-w echo --bin ${bin} --consistency-models causal`, /cannot check the consistency model/],
  [`--bin ${bin} --consistency-models serializable,strong-snapshot-isolation`, /implies/],
  [`echo --latency 100 -- node ${bin}`, /100 has no unit/],
])('%s is refused', async (line, message) => {
  expect((await dsys(line)).error.message).toMatch(message);
});
