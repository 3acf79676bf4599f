// Chooses the details of one fault of a given kind: its nodes, links, length and strength. All generators of
// faults use it.

import type { NodeId, Tick } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import { pick, type Random } from '../../core/model/random.ts';
import {
  type ClientFault,
  type Fault,
  type MembershipFault,
  messageKinds,
} from '../../foundation/faults/fault.ts';
import { faultTable, type KindIn, kindsIn } from '../../foundation/faults/kinds.ts';

/** Faults that happen by themselves, unlike changes by the operator. */
export type BasicFault = Exclude<Extract<Fault, { kind: KindIn<'sim'> }>, MembershipFault>;
export type BasicFaultKind = BasicFault['kind'];
export const basicFaultKinds = kindsIn('sim').filter(
  (kind): kind is BasicFaultKind => faultTable[kind].target !== 'members',
);

interface FaultSite {
  readonly kind: BasicFaultKind;
  readonly at: Tick;
  readonly members: readonly NodeId[];
  /**
   * The nodes that the fault must hit: only the first, or all of them, depending on its kind. Default: any.
   */
  readonly victims?: readonly NodeId[];
}

export function generateFault(random: Random, place: FaultSite): BasicFault {
  const { kind, at, members, victims } = place;
  const node = victims?.[0] ?? pick(random, members);
  const lasts = (min: number, max: number) => ({ at, for: generateLength(random, min, max) });
  const link = () => ({
    from: node,
    to: pick(
      random,
      members.filter((name) => name !== node),
    ),
  });
  const breaks = random.chance(0.4);
  switch (kind) {
    case 'kill':
    case 'wipe':
    case 'restore':
      return { kind, node, ...lasts(2, 300) };
    case 'power-cut': {
      const tornBytes = random.chance(0.4) ? 0 : random.between(1, random.chance(0.5) ? 300 : 5000);
      return { kind, node, ...lasts(2, 300), tornBytes, stateBatches: random.below(4) };
    }
    case 'restart':
      return { kind, node, ...lasts(20, 300) };
    case 'pause':
      return { kind, node, ...lasts(1, 250) };
    case 'partition': {
      const oneWay = random.chance(0.35);
      const groups = victims === undefined ? generateGroups(random, members) : [victims];
      return { kind, groups, oneWay, breaks, ...lasts(5, 400) };
    }
    case 'isolate':
      return { kind, node, breaks, ...lasts(5, 400) };
    case 'slow':
    case 'flaky':
    case 'dup':
    case 'reorder':
    case 'drop':
      return generateLinkFault(random, { ...place, kind });
    case 'clients':
      return { kind, node, ...lasts(5, 300), ...generateClientFault(random) };
    case 'skew':
      return { kind, node, ...lasts(50, 1500), ms: generateOffset(random) };
    case 'clock-jump':
      return { kind, node, at, ms: generateOffset(random) };
    case 'disk-slow':
      return {
        kind,
        node,
        ...lasts(20, 600),
        delayMs: generateMs(random, 1, random.chance(0.5) ? 10 : 90),
      };
    case 'disk-full':
    case 'disk-failing':
      return { kind, node, ...lasts(20, 300) };
    case 'bit-flip': {
      const where = random.chance(0.6) ? 'log' : 'state';
      const block = random.below(1000);
      const bit = random.below(100_000);
      return { kind, node, ...lasts(2, 100), where, block, bit };
    }
    case 'foreign-frame':
      return { kind, ...link(), at, stranger: random.chance(0.6) ? 'cluster' : 'storage' };
    case 'garbage-frame':
      return { kind, ...link(), at, content: random.chance(0.5) ? 'noise' : 'flipped' };
  }
}

function generateClientFault(random: Random): Pick<ClientFault, 'how' | 'delayMs' | 'first'> {
  const how = pick(random, ['refuse', 'reset', 'ignore', 'slow'] as const);
  const first = how !== 'refuse' && random.chance(0.3) ? random.between(1, 5) : null;
  return { how, delayMs: how === 'slow' ? generateMs(random, 1, 40) : 0, first };
}

type LinkKind = 'slow' | 'flaky' | 'dup' | 'reorder' | 'drop';

function generateLinkFault(
  random: Random,
  { kind, at, members, victims }: FaultSite & { readonly kind: LinkKind },
): BasicFault {
  const links =
    victims === undefined
      ? generateLinks(random, members)
      : { from: victims.slice(0, 1), to: [], oneWay: random.chance(0.3) };
  const lasting = { at, for: generateLength(random, 10, kind === 'drop' ? 300 : 600), ...links };
  const share = random.between(5, 60) / 100;
  switch (kind) {
    case 'slow': {
      const delayMs = generateMs(random, 1, random.chance(0.5) ? 5 : 40);
      return { kind, ...lasting, delayMs, jitterMs: random.between(0, delayMs) };
    }
    case 'flaky':
      // Sometimes lose everything, which cuts this link while both ends still reach the other nodes.
      return { kind, ...lasting, share: random.chance(0.3) ? 1 : share };
    case 'dup':
      return { kind, ...lasting, share };
    case 'reorder':
      return { kind, ...lasting, share, windowMs: generateMs(random, 1, 30) };
    case 'drop':
      return { kind, ...lasting, message: pick(random, messageKinds) };
  }
}

function generateLinks(random: Random, members: readonly NodeId[]) {
  const from = pick(random, members);
  const others = members.filter((name) => name !== from);
  const to = pick(random, others);
  return { from: [from], to: random.chance(0.2) ? [] : [to], oneWay: random.chance(0.6) };
}

function generateMs(random: Random, ticksMin: number, ticksMax: number): number {
  return random.between(ticksMin, ticksMax) * limits.tickMs;
}

/** Half of the faults are short: within the first tenth of the range. */
function generateLength(random: Random, min: number, max: number): number {
  const range = max - min;
  return (
    min + (random.chance(0.5) ? random.below(Math.ceil(range / 10) + 1) : random.below(range + 1))
  );
}

/** Returns a clock offset: either a small one that must be tolerated, or a much larger one. */
function generateOffset(random: Random): number {
  const size = random.chance(0.5) ? random.between(1, 450) : random.between(451, 20_000);
  return random.chance(0.5) ? size : -size;
}

/** Two or three groups, none of them empty. */
function generateGroups(random: Random, members: readonly NodeId[]): NodeId[][] {
  const count = members.length > 3 && random.chance(0.2) ? 3 : 2;
  const rest = [...members];
  const groups: NodeId[][] = Array.from({ length: count }, () => [take(random, rest)]);
  for (const node of rest) groups[random.below(count)]?.push(node);
  return groups;
}

function take(random: Random, from: NodeId[]): NodeId {
  const [taken] = from.splice(random.below(from.length), 1);
  if (taken === undefined) throw new RangeError('there is nothing left to choose from');
  return taken;
}
