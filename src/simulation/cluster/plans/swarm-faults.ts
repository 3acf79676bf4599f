// Generates the faults of a run from its seed. This is swarm testing (Groce et al. 2012): each seed
// omits some kinds of faults and makes others frequent, because a run with all kinds has too few of
// each. Each kind has its own random stream.

import { type NodeId, nodeId, type Tick, tick } from '../../../core/model/ids.ts';
import { pick, type Random, shuffled } from '../../../core/model/random.ts';
import type {
  Fault,
  FaultKind,
  Isolate,
  MembershipFault,
  MessageKind,
} from '../../../foundation/faults/fault.ts';
import { membershipFaultKinds } from '../../../foundation/faults/kinds.ts';
import {
  type BasicFault,
  type BasicFaultKind,
  basicFaultKinds,
  generateFault,
} from '../../../verification/faults/fault-details.ts';
import type { Plan, PlannedOperation, ScheduledFault } from './plan.ts';

type FaultMix = Readonly<Partial<Record<FaultKind, number>>>;

interface FaultOptions {
  readonly random: Random;
  readonly members: readonly NodeId[];
  /** Duration of the faults. */
  readonly ticks: number;
  /** Disks that may be destroyed. A cluster that loses more cannot continue. */
  readonly disksLostMax: number;
}

/** Minimum and maximum number in 10,000 ticks, in a run that has this kind. */
const frequency: Readonly<Record<BasicFaultKind, readonly [min: number, max: number]>> = {
  kill: [3, 30],
  'power-cut': [3, 30],
  restart: [2, 12],
  pause: [3, 20],
  partition: [3, 20],
  isolate: [3, 15],
  slow: [3, 20],
  flaky: [3, 20],
  dup: [3, 20],
  reorder: [3, 20],
  drop: [3, 15],
  clients: [3, 15],
  skew: [2, 12],
  'clock-jump': [2, 12],
  'disk-slow': [3, 15],
  'disk-full': [2, 8],
  'disk-failing': [2, 8],
  'bit-flip': [1, 3],
  wipe: [1, 3],
  restore: [1, 3],
  'foreign-frame': [10, 60],
  'garbage-frame': [10, 60],
};

/** Faults that destroy the data of a node permanently. */
export const diskLosses: readonly FaultKind[] = ['wipe', 'restore', 'bit-flip'];

const perTicks = 10_000;
const shareOfRuns = 0.5;
const turnsMax = 4;

/** The kinds of faults of a run, and the number of each in 10,000 ticks. */
export function generateMix(random: Random): FaultMix {
  const mix: Partial<Record<FaultKind, number>> = {};
  for (const kind of basicFaultKinds) {
    const stream = random.stream(kind);
    const [min, max] = frequency[kind];
    if (stream.chance(shareOfRuns)) mix[kind] = stream.between(min, max);
  }
  return { ...mix, ...generateMembershipMix(random.stream('membership')) };
}

export function generateFaults(draw: FaultOptions, mix: FaultMix): ScheduledFault[] {
  const faults = basicFaultKinds.flatMap((kind, number) =>
    generateKind(draw, kind, mix[kind] ?? 0).map(
      ({ fault, turn }, at): ScheduledFault => ({ id: 1000 * (number + 1) + at, turn, fault }),
    ),
  );
  let disksLost = 0;
  return inOrder(faults).filter(({ fault: { kind } }) => {
    if (!diskLosses.includes(kind)) return true;
    disksLost += 1;
    return disksLost <= draw.disksLostMax;
  });
}

/** Sorts the faults by their start time. */
export function inOrder(faults: readonly ScheduledFault[]): ScheduledFault[] {
  return [...faults].sort((a, b) => a.fault.at - b.fault.at || a.id - b.id);
}

function generateKind(
  draw: FaultOptions,
  kind: BasicFaultKind,
  rate: number,
): Omit<ScheduledFault, 'id'>[] {
  const random = draw.random.stream(kind);
  const found: Omit<ScheduledFault, 'id'>[] = [];
  if (rate === 0) return found;
  const gap = Math.max(1, Math.floor(perTicks / rate));
  for (let at = random.between(1, 2 * gap); at < draw.ticks; at += random.between(1, 2 * gap)) {
    const turn = random.chance(0.5) ? 0 : random.between(1, turnsMax);
    const fault = generateFault(random, { kind, at: tick(at), members: draw.members });
    for (const each of [fault, ...companions(random, fault, draw.members)]) {
      found.push({ turn, fault: each });
    }
  }
  return found;
}

/** Returns further faults that start at the same time as `fault`, mostly on other nodes. */
function companions(
  random: Random,
  fault: BasicFault,
  members: readonly NodeId[],
): readonly BasicFault[] {
  if (fault.kind === 'restart' && random.chance(0.3)) {
    // The node cannot hand over its leaderships before it stops, nor get them back for a while.
    const links = { from: [fault.node], to: [], oneWay: false };
    return [{ kind: 'drop', message: 'timeout-now', at: fault.at, for: fault.for + 500, ...links }];
  }
  switch (fault.kind) {
    case 'kill':
    case 'power-cut':
    case 'restart':
    case 'pause': {
      if (!random.chance(0.2)) return [];
      const others = members.filter((node) => node !== fault.node && random.chance(0.7));
      return others.map((node) => ({ ...fault, node }));
    }
    default:
      return [];
  }
}

// Generates the changes of the cluster in a run; some runs have none. A new member usually gets the next free
// name, such as node4, and sometimes a name that was used before. Any node may leave or be replaced.

type MembershipKind = MembershipFault['kind'];
type Mix = Readonly<Partial<Record<FaultKind, number>>>;

interface MembershipOptions {
  readonly random: Random;
  /** Initial members. */
  readonly members: readonly NodeId[];
  readonly ticks: number;
  readonly replicationFactor: number;
}

const changeFrequency: Readonly<Record<MembershipKind, readonly [min: number, max: number]>> = {
  join: [4, 14],
  leave: [3, 12],
  replace: [3, 9],
  configure: [3, 9],
  revive: [6, 20],
};

const shareWithChanges = 0.5;
const shareOfKinds = 0.6;
/** Maximum number of new names. */
const newcomersMax = 4;
const replicationFactorMax = 5;
const firstId = 100_000;
const firstReturnId = 110_000;

function generateMembershipMix(random: Random): Mix {
  const mix: Partial<Record<MembershipKind, number>> = {};
  if (!random.chance(shareWithChanges)) return mix;
  for (const kind of membershipFaultKinds) {
    const stream = random.stream(kind);
    const [min, max] = changeFrequency[kind];
    if (stream.chance(shareOfKinds)) mix[kind] = stream.between(min, max);
  }
  return mix;
}

export function generateMembership(draw: MembershipOptions, mix: Mix): ScheduledFault[] {
  const newcomers = new Newcomers(draw.members);
  const planned: ScheduledFault[] = [];
  for (const [number, kind] of membershipFaultKinds.entries()) {
    const random = draw.random.stream(kind);
    let id = firstId + 1000 * number;
    for (const at of times(random, { rate: mix[kind] ?? 0, ticks: draw.ticks })) {
      const turn = random.chance(0.5) ? 0 : random.between(1, turnsMax);
      for (const fault of generateMembershipFaults(random, { kind, at, draw, newcomers })) {
        planned.push({ id: id++, turn, fault });
      }
    }
  }
  if (planned.length > 0) {
    const returns = generateReturns({ ...draw, random: draw.random.stream('return') });
    const churn = generateChurn({ ...draw, random: draw.random.stream('churn') });
    for (const [at, fault] of [...returns, ...churn].entries()) {
      planned.push({ id: firstReturnId + at, turn: 0, fault });
    }
  } else {
    // Generate only the scenario in which an outdated member starts an election while a replaced node is
    // still empty. Other membership changes would delay the replacement until that member has caught up.
    const election = generateStaleElection({ ...draw, random: draw.random.stream('votes') });
    planned.push(...election.map((fault, at) => ({ id: firstReturnId + at, turn: 0, fault })));
  }
  return planned.filter(({ fault }) => fault.at < draw.ticks);
}

function times(random: Random, { rate, ticks }: { rate: number; ticks: number }): number[] {
  if (rate === 0) return [];
  const gap = Math.floor(perTicks / rate);
  const found: number[] = [];
  for (let at = random.between(1, gap); at < ticks; at += random.between(1, 2 * gap)) {
    found.push(at);
  }
  return found;
}

interface FaultSite {
  readonly kind: MembershipKind;
  readonly at: number;
  readonly draw: MembershipOptions;
  readonly newcomers: Newcomers;
}

/** Sometimes two nodes join and another one leaves at the same time. */
function generateMembershipFaults(
  random: Random,
  place: FaultSite,
): readonly (MembershipFault | Isolate)[] {
  const { kind, newcomers } = place;
  const at = tick(place.at);
  const anyNode = (): NodeId => pick(random, newcomers.names);
  const join = (): MembershipFault => ({
    kind: 'join',
    at,
    node: newcomers.next(random),
    zone: pick(random, ['', '', 'a', 'b']),
  });
  const leave = (): MembershipFault => ({
    kind: 'leave',
    at,
    node: anyNode(),
    force: random.chance(0.3),
  });
  switch (kind) {
    case 'join':
      return random.chance(0.3) ? [join(), join(), leave()] : [join()];
    case 'leave':
      return random.chance(0.2) ? [leave(), leave()] : withIsolation(random, leave());
    case 'replace':
    case 'revive':
      return [{ kind, at, node: anyNode() }];
    case 'configure':
      return generateSettingsChanges(random, place);
  }
}

/** Sometimes adds a fault that isolates the leaving node, so it may hold writes that no other node has. */
function withIsolation(
  random: Random,
  leave: MembershipFault,
): readonly (MembershipFault | Isolate)[] {
  if (leave.kind !== 'leave' || !random.chance(0.4)) return [leave];
  const at = tick(leave.at + random.between(0, 40));
  const lasts = random.between(20, 500);
  return [leave, { kind: 'isolate', at, node: leave.node, breaks: random.chance(0.4), for: lasts }];
}

/** The settings may change again before the first change has been carried out. */
function generateSettingsChanges(random: Random, { at }: FaultSite): readonly MembershipFault[] {
  const first: MembershipFault = { kind: 'configure', at: tick(at), ...generateSettings(random) };
  if (!random.chance(0.4)) return [first];
  const later = tick(at + random.between(5, 80));
  return [first, { kind: 'configure', at: later, ...generateSettings(random) }];
}

function generateSettings(random: Random) {
  const isOfCopies = random.chance(0.8);
  return {
    replicationFactor: isOfCopies ? random.between(1, replicationFactorMax) : null,
    deadNodeTimeoutMs: isOfCopies ? null : random.between(600, 6000),
  };
}

class Newcomers {
  readonly #known: NodeId[];
  readonly #most: number;

  constructor(members: readonly NodeId[]) {
    this.#known = [...members];
    this.#most = members.length + newcomersMax;
  }

  get names(): readonly NodeId[] {
    return this.#known;
  }

  /** Returns the name for a joining node: usually a new one, sometimes one that is or was in use. */
  next(random: Random): NodeId {
    const isKnown = random.chance(0.15) || this.#known.length >= this.#most;
    if (isKnown) return pick(random, this.#known);
    const name = nodeId(`node${this.#known.length + 1}`);
    this.#known.push(name);
    return name;
  }
}

/** The smallest cluster that keeps a majority with one node gone and one paused. */
const membersMin = 5;
const shareOfReturns = 0.8;
const returnsMax = 3;
const asleepTicksMax = 700;
/**
 * When to try to rejoin, in ticks after the request to leave. Joins are refused until the old member is
 * gone.
 */
const joinsAfter = [150, 225, 300, 375, 450];

/**
 * A member leaves and joins again under the same name with a new disk, while another node is paused
 * and isolated. When that node resumes, it reaches only one of the others at first. It may still
 * lead groups in whose configuration the name stands for the old disk, and must not count the new
 * one (docs/internals/decisions/008). Faults that are generated independently almost never lead there.
 */
function generateReturns(draw: {
  readonly random: Random;
  /** Initial members. */
  readonly members: readonly NodeId[];
  readonly ticks: number;
}): readonly Fault[] {
  const { random, members, ticks } = draw;
  if (members.length < membersMin || !random.chance(shareOfReturns)) return [];
  const times = Array.from({ length: random.between(1, returnsMax) }, () => {
    return tick(random.between(1, Math.max(1, ticks - asleepTicksMax)));
  });
  return times.flatMap((at) => generateReturn(random, members, at));
}

function generateReturn(random: Random, members: readonly NodeId[], at: Tick): readonly Fault[] {
  const [node, sleeper, witness, ...others] = shuffled(random, members);
  if (node === undefined || sleeper === undefined || witness === undefined) return [];
  const asleep = { at, for: random.between(400, asleepTicksMax) };
  const silence = { kind: 'flaky', at, share: 1, for: asleep.for + 100 } as const;
  const between = { from: others, to: [sleeper], oneWay: false };
  return [
    { kind: 'leave', at, node, force: true },
    ...joinsAfter.map((after) => ({ kind: 'join', at: tick(at + after), node, zone: '' }) as const),
    { kind: 'pause', node: sleeper, ...asleep },
    { kind: 'isolate', node: sleeper, breaks: true, ...asleep },
    { ...silence, ...between },
  ];
}

const shareOfChurns = 0.4;

/**
 * Lowers and raises the replication factor repeatedly, so that replicas leave their groups and come back as
 * voters. Meanwhile, snapshots get lost, frames arrive late, and writes at `one` are reordered.
 */
function generateChurn(draw: {
  readonly random: Random;
  readonly members: readonly NodeId[];
  readonly ticks: number;
}): readonly Fault[] {
  const { random, members, ticks } = draw;
  if (!random.chance(shareOfChurns)) return [];
  const faults: Fault[] = [];
  const begin = random.between(1, Math.max(1, Math.floor(ticks / 2)));
  let at = begin;
  for (let change = 0; change < 8 && at < ticks; change++) {
    const replicationFactor = change % 2 === 0 ? random.between(1, 2) : members.length;
    const settings = { replicationFactor, deadNodeTimeoutMs: null };
    faults.push({ kind: 'configure', at: tick(at), ...settings });
    at += random.between(60, 250);
  }
  const from = shuffled(random, members).slice(Math.floor(members.length / 2));
  const links = { from, to: [], oneWay: false };
  for (const message of ['install-snapshot', 'propose-merge'] as const) {
    const start = random.between(begin, Math.max(begin, at - 100));
    faults.push({ kind: 'drop', at: tick(start), for: random.between(50, 300), message, ...links });
  }
  const late = { share: 0.3, windowMs: 300, ...links };
  return [...faults, { kind: 'reorder', at: tick(begin), for: at - begin, ...late }];
}

const shareOfStaleElections = 0.4;
/** Time to give every node a replica of every group. */
const spreadTicks = 300;
const staleTicks = 1200;
/** When to try to rejoin, in ticks after the stale member last heard from a leader. */
const rejoinsAfter = [150, 250, 350, 450, 550, 650];
const silencesAfter = [550, 800, 1050];
const silenceTicks = 150;

/**
 * A stale member campaigns while a replaced node is still empty (docs/internals/decisions/007 and 008).
 * One node hears no leader, so it keeps its old configurations, and may itself be removed in the
 * meantime. Another node leaves, joins again with a new disk, and gets no snapshot. From time to time it
 * hears no leader either, so that no lease keeps it from voting.
 */
function generateStaleElection({ random, members, ticks }: MembershipOptions): readonly Fault[] {
  if (members.length < membersMin || !random.chance(shareOfStaleElections)) return [];
  const [node, stale] = shuffled(random, members);
  if (node === undefined || stale === undefined) return [];
  const begin = spreadTicks + random.between(1, Math.max(1, ticks - staleTicks - spreadTicks));
  const after = (delay: number) => tick(begin + delay);
  const drop = (on: NodeId, delay: number, lasts: number, ...messages: MessageKind[]) => {
    const link = { from: [on], to: [], oneWay: false, at: after(delay), for: lasts };
    return messages.map((message): Fault => ({ kind: 'drop', message, ...link }));
  };
  const sometimes = (...faults: Fault[]) => (random.chance(0.5) ? faults : []);
  const everywhere = { replicationFactor: members.length, deadNodeTimeoutMs: null };
  return [
    // Put a replica on every node first. Otherwise the replacement would stall whenever the stale member
    // has to take over a replica.
    { kind: 'configure', at: after(-spreadTicks), ...everywhere },
    // Restart the stale member. It then leads no group, and starts elections even in idle groups.
    { kind: 'kill', at: after(0), node: stale, for: 10 },
    ...drop(stale, 0, staleTicks, 'append', 'heartbeat', 'install-snapshot', 'not-a-member'),
    ...sometimes({ kind: 'leave', at: after(random.between(20, 600)), node: stale, force: true }),
    { kind: 'leave', at: after(20), node, force: true },
    // Sometimes drop the messages that tell a node that it was removed or that hand over a leadership. The
    // leaving node then keeps its replicas for a while, and may find no successor where it leads.
    ...sometimes(...drop(node, 0, random.between(100, 400), 'not-a-member', 'timeout-now')),
    ...rejoinsAfter.map((delay): Fault => ({ kind: 'join', at: after(delay), node, zone: '' })),
    ...drop(node, 0, staleTicks, 'install-snapshot'),
    ...silencesAfter.flatMap((delay) => drop(node, delay, silenceTicks, 'append', 'heartbeat')),
  ];
}

const shareOfDivergences = 0.25;
const divergentWrites = 30;
const laterWrites = 12;
const failoverTicks = 70;
const divergenceId = 120_000;

/**
 * The first leader is cut off while it accepts many writes. Its successor gets fewer. If that one compacts
 * its log, the first gets a snapshot that ends before its own log, whose entries it must discard.
 * `client` must have no other operations, which would delay these.
 */
export function generateDivergence(
  random: Random,
  { ticks, client }: { readonly ticks: number; readonly client: number },
): Pick<Plan, 'faults' | 'operations'> {
  const at = tick(random.between(50, 150));
  if (at + failoverTicks >= ticks || !random.chance(shareOfDivergences))
    return { faults: [], operations: [] };
  const node = nodeId('node1');
  const fault = {
    kind: 'isolate',
    node,
    breaks: false,
    at,
    for: random.between(120, 250),
  } as const;
  const write = (_: unknown, number: number): PlannedOperation => ({
    id: divergenceId + number,
    client,
    kind: 'write',
    key: 'r9',
    value: `v${divergenceId + number}`,
    consistency: 'quorum',
    ...(number < divergentWrites
      ? { at, via: node, timeoutTicks: 2 }
      : { at: tick(at + failoverTicks), via: 'leader', timeoutTicks: 100 }),
  });
  return {
    faults: [{ id: divergenceId, turn: 0, fault }],
    operations: Array.from({ length: divergentWrites + laterWrites }, write),
  };
}
