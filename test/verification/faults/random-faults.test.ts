// Which of the random faults of a workload count as tested, on servers that only keep the time.

import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { injectRandomFaults } from '../../../src/verification/faults/random-faults.ts';
import type { SystemUnderTest } from '../../../src/verification/system-under-test.ts';

/** The run ends this long after its first fault has begun. */
function faultsOfRun(kind: 'pause' | 'kill', afterMs: number) {
  let nowMs = 0;
  let endMs = Number.POSITIVE_INFINITY;
  const system = {
    nodes: ['a', 'b', 'c'],
    consensus: 'raft',
    adapter: { leaders: async () => ['a'], failoverMs: 5000 },
    nowMs: () => nowMs,
    async sleep(ms: number) {
      nowMs += ms;
    },
    async act() {
      endMs = Math.min(endMs, nowMs + afterMs);
    },
  } as unknown as SystemUnderTest;
  const isOver = () => nowMs >= endMs;
  return injectRandomFaults({ system, random: seededRandom(1), kinds: [kind], isOver });
}

test.each([
  ['pause', 500, {}],
  ['pause', 1500, { pause: 1 }],
  ['kill', 500, { kill: 1 }],
] as const)('a %s %d ms before the end has the effects %j', async (kind, afterMs, effective) => {
  expect(await faultsOfRun(kind, afterMs)).toEqual({ injected: { [kind]: 1 }, effective });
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
    await injectRandomFaults({ system, random: seededRandom(1), kinds, targets, isOver });
    expect([...hit].sort()).toEqual(targets);
  },
);
