// Generates the middle phase of a run, in which the faults do not end (lasting/lasting.ts).

import { type NodeId, tick } from '../../../core/model/ids.ts';
import { longestLatencyMs } from '../../../core/model/latencies.ts';
import { type Bounds, limits } from '../../../core/model/limits.ts';
import { pick, type Random } from '../../../core/model/random.ts';
import type { Fault, MessageKind } from '../../../foundation/faults/fault.ts';
import { generateFault } from '../../../verification/faults/fault-details.ts';
import {
  type LastingFault,
  type LastingPlan,
  lastingChanges,
  lastingKinds,
  type Plan,
} from './plan.ts';

/** A group continues if a faulty node loses all messages of one of these kinds, even its leader. */
export const toleratedDrops: readonly MessageKind[] = [
  'append',
  'appended',
  'heartbeat',
  'heartbeat-ack',
  'request-vote',
  'vote',
  'timeout-now',
];

export function generateLasting(
  random: Random,
  mayChangeMembers: boolean,
  { latencies }: Pick<Plan, 'latencies'> = {},
): LastingPlan {
  const generateMs = (share: number, usualMax: number, rareMax: number) =>
    random.chance(share)
      ? wholeTicks(random.between(30, random.chance(0.7) ? usualMax : rareMax))
      : 0;
  const delayMs = generateMs(0.35, 120, 400);
  const diskMs = delayMs > 0 ? 0 : generateMs(0.15, 200, 1000);
  const change = pick(random, ['none', 'none', 'join', 'leave'] as const);
  // Moves to a second new node are the ones that the first could hold up.
  const changeAfter =
    change === 'join' && random.chance(0.5)
      ? change
      : pick(random, ['none', ...lastingChanges] as const);
  const faults = Array.from({ length: pick(random, [0, 1, 1, 1, 2, 2]) }, (): LastingFault => {
    const isChanging = change !== 'none' && random.chance(0.5);
    const frequent = isChanging ? 'kill' : pick(random, ['disk-slow', 'isolate'] as const);
    return {
      kind: random.chance(isChanging ? 0.6 : 0.35) ? frequent : pick(random, lastingKinds),
      target: isChanging ? 'changing' : pick(random, ['leader', 'leader', 'any'] as const),
    };
  });
  return {
    keepsFaults: random.chance(0.4),
    // The latency between zones is a part of the delay.
    delayMs: wholeTicks(Math.max(0, delayMs - longestLatencyMs(latencies))),
    diskMs,
    changeBefore: mayChangeMembers ? change : 'none',
    faults,
    changeAfter: mayChangeMembers ? changeAfter : 'none',
  };
}

/** With less in flight, a slow cluster commits a few entries a second, and its clients overload it. */
const windowBytesMin = 1000;

export function withEnoughThroughput(
  bounds: Partial<Bounds>,
  { delayMs, diskMs }: LastingPlan,
  { latencies }: Pick<Plan, 'latencies'> = {},
): Partial<Bounds> {
  const { appendBytesMax, appendsInFlightMax } = { ...limits, ...bounds };
  const needed =
    delayMs + diskMs + longestLatencyMs(latencies) === 0
      ? 0
      : Math.ceil(windowBytesMin / appendBytesMax);
  return appendsInFlightMax >= needed ? bounds : { ...bounds, appendsInFlightMax: needed };
}

/** The details of a fault, once its node is known. Delays are much longer than those of faults that end. */
export function generateLastingFault(
  random: Random,
  kind: LastingFault['kind'],
  { node, members }: { readonly node: NodeId; readonly members: readonly NodeId[] },
): Fault {
  const fault = generateFault(random, { kind, at: tick(0), members, victims: [node] });
  const delayMs = random.chance(0.5) ? wholeTicks(random.between(100, 3000)) : 60_000;
  switch (fault.kind) {
    case 'slow':
    case 'disk-slow':
      return { ...fault, delayMs };
    case 'drop':
      return { ...fault, message: pick(random, toleratedDrops) };
    case 'flaky': {
      // One link is cut, while both of its ends still reach the other nodes.
      const other = pick(random, members);
      return other === node || random.chance(0.4) ? fault : { ...fault, to: [other], share: 1 };
    }
    case 'partition': {
      // The node either cannot send, or cannot receive.
      if (random.chance(0.5)) return { ...fault, oneWay: true };
      const from = members.filter((each) => each !== node);
      return {
        kind: 'flaky',
        at: fault.at,
        for: fault.for,
        from,
        to: [node],
        oneWay: true,
        share: 1,
      };
    }
    default:
      return fault;
  }
}

function wholeTicks(ms: number): number {
  return ms - (ms % limits.tickMs);
}
