// Every workload against every flaw of server.mjs. A split triggers the flaws, and it comes first, last or
// between two other faults. Each case takes one of these orders; with DSYS_TEST_ORDERS=all, it takes all.

import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Lab } from '../../../commands/lab.ts';

const config = new URL('dsys.yaml', import.meta.url).pathname;
const workloads = ['set', 'counter', 'bank', 'register', 'append'];
const orders = ['split,clients,clients', 'clients,split,clients', 'clients,clients,split'];

/** In the order of the workloads. A set and a bank allow stale reads, and the others do not. */
const verdicts = {
  none: ['valid', 'valid', 'valid', 'valid', 'valid'],
  'lost-on-followers': ['invalid', 'invalid', 'invalid', 'invalid', 'invalid'],
  'lost-in-split': ['invalid', 'invalid', 'invalid', 'invalid', 'invalid'],
  duplicated: ['invalid', 'invalid', 'invalid', 'invalid', 'invalid'],
  stale: ['valid', 'invalid', 'valid', 'invalid', 'invalid'],
  'never-recovers': ['unknown', 'unknown', 'unknown', 'unknown', 'unknown'],
  late: ['valid', 'invalid', 'valid', 'invalid', 'invalid'],
};

const needNoFault: readonly unknown[] = ['lost-on-followers', 'late'];

const cases = Object.entries(verdicts).flatMap(([flaw, row], down) =>
  workloads.flatMap((workload, across) =>
    orders
      .filter((_, at) => process.env.DSYS_TEST_ORDERS === 'all' || at === (down + across) % 3)
      .map((order) => [workload, flaw, order, row[across]]),
  ),
);

async function run(line: string, finished = onTestFinished) {
  const lab = await Lab.open();
  finished(() => lab.close());
  const time = line.includes('--duration') ? '' : '--duration 12s ';
  const words = `${time}--rate 60 --timeout 200s ${line}`.split(' ');
  const { json } = await lab.json(['run', '--config', config, ...words]);
  return { lab, result: Object(json.value) };
}

// More runs at once would leave the servers too little processor time to notice a split.
vi.setConfig({ maxConcurrency: 2 });

describe.concurrent('with each flaw', () => {
  test.for(cases)('%s, %s, %s: %s', async ([workload, flaw, order, verdict], context) => {
    // Only a correct server must get all the time that it needs.
    const settle = verdict === 'valid' ? '200s' : '6s';
    const line = `--workload ${workload} --set flaw=${flaw} --faults ${order} --settle ${settle}`;
    const { lab, result } = await run(line, context.onTestFinished);
    // Even a correct counter has no verdict if a fault has kept an addition without a response from it.
    const mayHideLoss =
      verdict === 'valid' && /^\d+ additions? with an unknown outcome/.test(result.why);
    expect(result.verdict, result.why).toBe(mayHideLoss ? 'unknown' : verdict);
    expect(result.evidence.faults.effective.partition).toBeGreaterThan(0);
    if (verdict === 'valid') expect(result.evidence.recovery.convergedMs).toBeGreaterThan(0);
    else {
      const { stdout } = await lab.run(['explain', result.evidence.run]);
      expect(stdout).toMatch(needNoFault.includes(flaw) ? /node[23]/ : /Fault: split/);
    }
  });
});

test.each([
  ['counter', '--model converging-counter'],
  ['append', '--isolation serializable'],
])('%s that converges late is valid with %s, but not if it loses writes', async (name, flags) => {
  for (const [flaw, verdict, settle] of [
    ['late', 'valid', '200s'],
    ['lost-on-followers', 'invalid', '1s'],
  ]) {
    const { lab } = await run(
      `--workload ${name} --set flaw=${flaw} --settle ${settle} --duration 3s`,
    );
    expect((await lab.json(['check', ...flags.split(' ')])).json.at('verdict')).toBe(verdict);
  }
});

test('a run that is too short for its last fault still finds the flaw', async () => {
  const faults = '--faults clients,clients,split --duration 4s --settle 6s';
  const { result } = await run(`--workload set --set flaw=lost-in-split ${faults}`);
  expect(result.verdict, result.why).toBe('invalid');
});

test('a fault that hits nothing leaves no verdict', async () => {
  const { result } = await run('--workload set --set nodes=1 --faults pause,slow --duration 4s');
  expect(result.verdict).toBe('unknown');
  expect(result.why).toContain('these faults never took effect, so they were not tested: slow');
});

test('an adapter that swallows errors is named, and not the server', async () => {
  const { result } = await run('--workload set --set mistake=swallows --faults kill --settle 1s');
  expect(result).toMatchObject({
    verdict: 'unknown',
    why: expect.stringMatching(
      /^adapter.mjs has acknowledged \d+ writes at node\d while that was killed/,
    ),
  });
});

test('a register whose cas always fails gets no verdict', async () => {
  const { result } = await run('--workload register --set mistake=broken-cas --duration 3s');
  expect(result).toMatchObject({
    verdict: 'unknown',
    why: expect.stringMatching(/^every call of the adapter's register.cas failed; .*syntax error/),
  });
});

test.each(['set', 'counter', 'bank'])('%s names a hadNoEffect that is wrong', async (name) => {
  const lost = { set: 'push', counter: 'add', bank: 'transfer' }[name];
  const { result } = await run(
    `--workload ${name} --set mistake=no-effect --lose ${lost} --settle 1s`,
  );
  expect(result.verdict).toBe('invalid');
  expect(result.story.at(-1)).toMatch(/^the adapter's hadNoEffect may be wrong/);
});

test.each([
  ['none', 'valid'],
  ['lost-in-split', 'invalid'],
])('a queue, whose read removes its elements, with the flaw %s is %s', async (flaw, verdict) => {
  const { result } = await run(
    `--workload set --set read=consumes --set flaw=${flaw} --faults split --duration 6s`,
  );
  expect(result.verdict, result.why).toBe(verdict);
  expect(result.evidence.warnings).toContainEqual(expect.stringContaining('as from a queue'));
});

test('elements that a failed read has taken from a queue are not called lost', async () => {
  const { result } = await run('--workload set --set read=breaks-off --duration 2s');
  expect(result).toMatchObject({
    verdict: 'unknown',
    why: expect.stringContaining('may have taken'),
  });
});
