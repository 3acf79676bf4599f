// When and where the random faults of a workload hit, on servers that only keep the time.

import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { EventLoop } from '../../../src/simulation/cluster/clients/clients.ts';
import { injectRandomFaults } from '../../../src/verification/faults/random-faults.ts';
import type { SystemUnderTest } from '../../../src/verification/system-under-test.ts';
import { type BaseClient, runLoad } from '../../../src/verification/workloads/workloads.ts';

/** Runs one client beside a kill and a pause. No other node ever leads. */
async function run({ timeMs = 2000, abortMs = 100_000, losesLeader = false }) {
  const loop = new EventLoop();
  const at: Record<string, number> = {};
  const note = async (event: string) => {
    at[event] = loop.nowMs;
  };
  const abort = new AbortController();
  loop.startTimer(abortMs, () => abort.abort());
  const played = runLoad({
    system: {
      nodes: ['a', 'b', 'c'],
      consensus: 'raft',
      adapter: { leaders: async () => (losesLeader && at.kill ? [] : ['a']), failoverMs: 5000 },
      nowMs: () => loop.nowMs,
      sleep: (ms: number) => loop.sleep(ms),
      act: note,
    } as unknown as SystemUnderTest,
    workload: { format: 'events', model: 'set', step: () => note('step') },
    clients: [{ number: 0, random: seededRandom(1) } as BaseClient],
    plan: {
      rate: 10,
      clients: 1,
      timeMs,
      faults: ['kill', 'pause'],
      targets: ['leader'],
      seed: '1',
    },
    signal: abort.signal,
  });
  while (loop.nowMs < abortMs + 1000) {
    loop.advanceTo(loop.nowMs + 10);
    await loop.settle();
  }
  return { ...(await played), at };
}

test('the clients go on after their time until each kind has had a whole fault', async () => {
  const { faults, timeMs, at } = await run({});
  const { pause = 0, resume = 0, step = 0 } = at;
  expect(faults.effective).toEqual({ kill: 1, pause: 1 });
  expect(resume - pause).toBeGreaterThanOrEqual(6000);
  expect(Math.abs(resume - step)).toBeLessThanOrEqual(200);
  expect(timeMs).toBe(resume);
});

test.each([
  ['is over before its first fault', { timeMs: 500 }, {}, 600],
  ['is interrupted', { abortMs: 3000 }, { kill: 1 }, 3200],
  ['has no leader left to hit', { losesLeader: true }, { kill: 1 }, 25_000],
])('a run that %s does not wait for the other faults', async (_, options, injected, endMs) => {
  const { faults, at } = await run(options);
  expect(faults.injected).toEqual(injected);
  expect(at.step).toBeLessThan(endMs);
});

test.each([[['a', 'b']], [['b', 'c']]])(
  'only the targets %j are hit, whoever leads',
  async (targets) => {
    let nowMs = 0;
    const hit = new Set<unknown>();
    const system = {
      nodes: ['a', 'b', 'c', 'd', 'e'],
      consensus: 'raft',
      adapter: { leaders: async () => ['a'], failoverMs: 0 },
      nowMs: () => nowMs,
      async sleep(ms: number) {
        nowMs += ms;
      },
      act: async (_: string, node: string) => void hit.add(node),
      async inject({ groups, from }: { groups?: string[][]; from?: string[] }) {
        for (const node of groups?.flat() ?? from ?? []) hit.add(node);
        return async () => undefined;
      },
    } as unknown as SystemUnderTest;
    const kinds = ['kill', 'partition', 'slow'] as const;
    const isOver = () => nowMs >= 100_000;
    await injectRandomFaults({
      system,
      random: seededRandom(1),
      kinds,
      targets,
      isOver,
      isCutOff: isOver,
    });
    expect([...hit].sort()).toEqual(targets);
  },
);

/** Injects faults for a millisecond into nodes without an adapter. `hitsAt` is the first try that hits. */
function injectBriefly(hitsAt: number) {
  let nowMs = 0;
  const effects: unknown[] = [];
  const system = {
    nodes: ['a', 'b', 'c'],
    consensus: 'raft',
    nowMs: () => nowMs,
    async sleep(ms: number) {
      nowMs += ms;
    },
    act: async () => undefined,
    async inject(effect: unknown) {
      effects.push(effect);
      return async () => undefined;
    },
    hasHit: (effect: unknown) => effects.indexOf(effect) + 1 >= hitsAt,
  } as unknown as SystemUnderTest;
  const kinds = ['kill', 'pause', 'partition'] as const;
  const limits = { isOver: () => nowMs >= 1, isCutOff: () => false };
  return injectRandomFaults({ system, random: seededRandom(1), kinds, ...limits });
}

test('a run outlasts its time until each kind of fault has taken effect', async () => {
  expect(await injectBriefly(3)).toEqual({
    injected: { kill: 1, pause: 1, partition: 3 },
    effective: { kill: 1, pause: 1, partition: 1 },
  });
});

test('a run gives up on a kind of fault that never takes effect', async () => {
  expect((await injectBriefly(Infinity)).effective).toEqual({ kill: 1, pause: 1 });
});
