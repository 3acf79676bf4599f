// Generates the zones of a run, the latencies between them, and changes of several members at once.

import { type NodeId, nodeId, tick } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import { pick, type Random, shuffled } from '../../../core/model/random.ts';
import type { MembershipFault } from '../../../foundation/faults/fault.ts';
import type { Plan, ScheduledFault } from './plan.ts';

const shareWithZones = 0.3;
const shareWithLatencies = 0.6;
const usualLatencyMsMax = 60;

export function generateZones(random: Random): Pick<Plan, 'zones' | 'latencies'> {
  if (!random.chance(shareWithZones)) return {};
  const zones = pick(random, ['abc', 'abc', 'ab', 'aab', 'abcd']).split('');
  if (!random.chance(shareWithLatencies)) return { zones };
  const msMax = random.chance(0.8) ? usualLatencyMsMax : limits.latencyMsMax;
  const pairs = [[], ...(random.chance(0.6) ? [['a', 'b']] : [])];
  return { zones, latencies: pairs.map((pair) => ({ zones: pair, ms: random.between(1, msMax) })) };
}

const shareWithResizing = 0.4;
const firstId = 130_000;
/** The other changes of a run do not use these names. */
const firstNumber = 11;

/** Several nodes join, the rule for leaders may change, and as many nodes leave, old or new. */
export function generateResizing(
  random: Random,
  { members, ticks }: { readonly members: readonly NodeId[]; readonly ticks: number },
): ScheduledFault[] {
  if (!random.chance(shareWithResizing)) return [];
  const length = pick(random, [2, 3, 3]);
  const added = Array.from({ length }, (_, at) => nodeId(`node${firstNumber + at}`));
  const [joiner, ...joiners] = added;
  const [leaver, ...leavers] = shuffled(random, [...members, ...added]).slice(0, length);
  if (joiner === undefined || leaver === undefined) return [];
  const joinsAt = random.between(1, Math.ceil(ticks / 2));
  const later = () => tick(random.between(joinsAt, ticks));
  const settings = { replicationFactor: null, deadNodeTimeoutMs: null };
  const faults: readonly MembershipFault[] = [
    {
      kind: 'join',
      at: tick(joinsAt),
      node: joiner,
      zone: pick(random, ['', 'a']),
      others: joiners,
    },
    {
      kind: 'configure',
      at: later(),
      ...settings,
      leaders: pick(random, ['together', 'spread'] as const),
    },
    { kind: 'leave', at: later(), node: leaver, force: random.chance(0.3), others: leavers },
  ];
  return faults.map((fault, at) => ({ id: firstId + at, turn: 0, fault }));
}
