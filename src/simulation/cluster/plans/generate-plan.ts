// Generates a plan from a seed: the size of the cluster, its limits, network and disks, the faults, and
// the operations of the clients. Each part has its own random stream, so a change in one does not
// affect the others.

import { liarsMax } from '../../../core/model/configuration.ts';
import { featureLevelOfThisBuild, features } from '../../../core/model/control-row.ts';
import { tick } from '../../../core/model/ids.ts';
import { pick, type Random, seededRandom } from '../../../core/model/random.ts';
import type { PbftBounds } from '../../../core/pbft/contract.ts';
import { corruptions } from '../../../foundation/faults/fault.ts';
import { membershipFaultKinds } from '../../../foundation/faults/kinds.ts';
import { memberNames, namesOf } from '../machines/initial-cluster.ts';
import { generateBounds, withLargeSiblings } from './generate-bounds.ts';
import { generateLasting, withEnoughThroughput } from './generate-lasting.ts';
import { classOf, generateOperations, withRangeDeletes } from './generate-operations.ts';
import { generateResizing, generateZones } from './generate-zones.ts';
import type {
  Clocks,
  DiskDelay,
  NetworkConditions,
  Pace,
  Plan,
  PlannedOperation,
  ScheduledFault,
} from './plan.ts';
import {
  diskLosses,
  generateDivergence,
  generateFaults,
  generateMembership,
  generateMix,
  inOrder,
} from './swarm-faults.ts';

export interface GeneratorOptions {
  /** Default: Raft. */
  readonly consensus?: 'pbft';
  /** Default: 3 or 5, at random. */
  readonly nodes?: number;
  readonly ticks?: number;
  /** With `fixed`, no node joins, leaves or is replaced. The rest of the plan is unaffected. */
  readonly members?: MemberMode;
}

export type MemberMode = 'drawn' | 'fixed';
export const memberModes: readonly MemberMode[] = ['drawn', 'fixed'];

/** Clock errors of most runs. */
export const smallClockErrors: Clocks = { offMsMax: 25_000, clientsOffMs: [] };

/** Ten minutes, so that no node is declared lost in a run without membership changes. */
export const deadNodeTimeoutMs = 600_000;
/** Half a minute of virtual time, which is enough for dozens of faults. */
const ticksUsual = 3000;
/** Some runs have the limits of a real cluster. A few also have its partitions, which makes ticks costly. */
const realLimitsPercent = 10;
const realPartitionsPercent = 2;
const realPartitions = 64;
const ticksWithAllPartitions = 500;

export function generatePlan(seed: string, options: GeneratorOptions = {}): Plan {
  const random = seededRandom(`${seed}/plan`);
  const shape = random.stream('shape');
  // Draw the number of nodes even if `options.nodes` is given. Skipping the draw would shift the random
  // stream, and so change the rest of the plan.
  const drawn = shape.chance(0.5) ? 3 : 5;
  const nodes = options.nodes ?? drawn;
  const settings = random.stream('real').below(100);
  const hasAllPartitions = settings < realPartitionsPercent;
  const ticks = options.ticks ?? (hasAllPartitions ? ticksWithAllPartitions : ticksUsual);
  const replicationFactor = nodes >= 5 && shape.chance(0.4) ? 5 : Math.min(3, nodes);
  const members = memberNames(nodes);
  const mix = generateMix(random.stream('mix'));
  const membership =
    options.members === 'fixed'
      ? []
      : generateChanges(random, { members, ticks, replicationFactor }, mix);
  const zones = options.consensus ? {} : generateZones(random.stream('zones'));
  const isElastic = membership.length > 0;
  const limits = settings < realLimitsPercent ? {} : generateBounds(random.stream('bounds'));
  const lasting = generateLasting(random.stream('lasting'), options.members !== 'fixed', zones);
  const simple = generateOperations({ random: random.stream('operations'), members, ticks });
  const operations = options.consensus ? simple : withRangeDeletes(random.stream('ranges'), simple);
  const client = 1 + operations.reduce((most, each) => Math.max(most, each.client), 0);
  const divergence = generateDivergence(random.stream('divergence'), { ticks, client });
  const clocks = generateClocks(random.stream('clocks'));
  const faults = generateFaults(
    {
      random: random.stream('faults'),
      members: namesOf({ nodes, faults: membership }),
      ticks,
      disksLostMax: Math.floor((replicationFactor - 1) / 2),
    },
    mix,
  );
  return {
    schema: 1,
    seed,
    nodes,
    ticks,
    partitions: hasAllPartitions ? realPartitions : shape.between(1, 4),
    replicationFactor,
    resolver: 'lww',
    leaders: random.stream('leaders').chance(0.7) ? 'together' : 'spread',
    ...zones,
    ...generateSettings(random.stream('temper'), isElastic),
    limits: withEnoughThroughput(limits, lasting, zones),
    network: generateNetwork(random.stream('network')),
    disk: generateDisk(random.stream('disk')),
    pace: generatePace(random.stream('pace')),
    clocks,
    mix,
    faults: inOrder([
      ...(clocks === smallClockErrors ? faults : faults.map(withLargeClockError)),
      ...membership,
      ...divergence.faults,
    ]),
    operations: [...withLargeSiblings(operations, limits), ...divergence.operations].sort(
      (a, b) => a.at - b.at,
    ),
    ...generateSnapshots(random.stream('snapshots')),
    lasting,
  };
}

/** Only runs that change single members also change several at once. */
function generateChanges(
  random: Random,
  shape: Omit<Parameters<typeof generateMembership>[0], 'random'>,
  mix: Plan['mix'],
): readonly ScheduledFault[] {
  const single = generateMembership({ random: random.stream('membership'), ...shape }, mix);
  const isMixed = membershipFaultKinds.some((kind) => kind in mix);
  return isMixed ? [...single, ...generateResizing(random.stream('resizing'), shape)] : single;
}

/** Most runs have no snapshots, because their holds make concurrent writes less frequent. */
function generateSnapshots(random: Random): Pick<Plan, 'snapshotMs'> {
  return random.chance(0.2) ? { snapshotMs: random.between(10, 1000) } : {};
}

/** Generates the dead-node timeout and the initial feature level. */
function generateSettings(
  random: Random,
  isElastic: boolean,
): Pick<Plan, 'deadNodeTimeoutMs' | 'featureLevel'> {
  const isShort = random.chance(0.4);
  const shortMs = random.between(600, 6000);
  const isOld = random.chance(0.2);
  return {
    deadNodeTimeoutMs: isElastic && isShort ? shortMs : deadNodeTimeoutMs,
    featureLevel: isElastic && isOld ? features.baseline : featureLevelOfThisBuild,
  };
}

function generateNetwork(random: Random): NetworkConditions {
  const delayMin = random.chance(0.6) ? 0 : random.between(0, 2);
  const some = (share: number, percent: number) =>
    random.chance(share) ? random.between(1, percent) / 100 : 0;
  return {
    delayMin,
    delayMax: delayMin + random.between(0, random.chance(0.7) ? 2 : 6),
    loss: some(0.4, 5),
    dup: some(0.4, 10),
    reorder: some(0.4, 20),
    ...(random.chance(0.2) && { heldFrames: random.between(10, 400) }),
  };
}

function generateDisk(random: Random): DiskDelay {
  const usual = random.chance(0.6) ? 0 : random.between(0, 1);
  const spread = random.between(0, 3);
  // Make the disks slow in some runs, so that more writes are in progress when a fault happens. Keep the
  // delay small: if two writes took longer than an election timeout, no leader could stay in office.
  const extra = random.chance(0.15) ? random.between(2, 4) : 0;
  return { delayMin: usual + extra, delayMax: usual + spread + 2 * extra };
}

function generatePace(random: Random): Pace {
  return { lazy: random.chance(0.5) ? 0 : random.between(5, 60) / 100 };
}

const hourMs = 3_600_000;
const farMs = 6 * hourMs;
/** A clock offset so large that nodes refuse the client's writes with `clock-ahead`. */
const refusedMs = 60 * 24 * hourMs;
/** The largest number of clients that generate-operations.ts uses. */
const clientsMax = 8;

/** In some runs the clocks of nodes and clients are wrong by hours. */
function generateClocks(random: Random): Clocks {
  if (!random.chance(0.3)) return smallClockErrors;
  const generateOffset = () => (random.chance(0.4) ? random.between(-farMs, farMs) : 0);
  const clientsOffMs = Array.from({ length: clientsMax }, generateOffset);
  if (random.chance(0.2)) clientsOffMs[0] = refusedMs;
  return { offMsMax: farMs, clientsOffMs };
}

/** Makes the clock errors 1000 times larger. */
function withLargeClockError(planned: ScheduledFault): ScheduledFault {
  const { fault } = planned;
  if (fault.kind !== 'skew' && fault.kind !== 'clock-jump') return planned;
  return { ...planned, fault: { ...fault, ms: 1000 * fault.ms } };
}

/** Generates the plan of a Raft or a PBFT cluster. */
export function generateAnyPlan(seed: string, options: GeneratorOptions = {}): Plan {
  return options.consensus === 'pbft'
    ? generatePbftPlan(seed, options)
    : generatePlan(seed, options);
}

/** Generates the plan of a PBFT cluster: up to f of its 3f + 1 nodes lie while other faults happen. */
function generatePbftPlan(seed: string, options: GeneratorOptions = {}): Plan {
  const random = seededRandom(`${seed}/pbft`);
  const nodes = options.nodes ?? (random.chance(0.7) ? 4 : 7);
  const { snapshotMs: _, ...plan } = generatePlan(seed, {
    ...options,
    consensus: 'pbft',
    nodes,
    members: 'fixed',
  });
  const faultyMax = liarsMax(nodes);
  // A lost disk counts as one of the f faulty nodes, so liars and lost disks share that budget.
  const liars = random.chance(0.7) ? faultyMax : random.between(0, faultyMax);
  let disksLost = 0;
  const faults = plan.faults.filter(({ fault: { kind } }) => {
    if (!diskLosses.includes(kind)) return true;
    disksLost += 1;
    return disksLost <= faultyMax - liars;
  });
  return {
    ...plan,
    partitions: 1,
    replicationFactor: memberNames(nodes).length,
    pbft: generatePbftBounds(random.stream('bounds')),
    faults: inOrder([...faults, ...generateLies(random.stream('lies'), plan, liars)]),
    operations: plan.operations.filter(isSupported).map(atQuorum),
  };
}

/** The same nodes lie throughout the run, because a node that has lied once can no longer count as honest. */
function generateLies(random: Random, { nodes, ticks }: Plan, liars: number): ScheduledFault[] {
  const names = [...memberNames(nodes)];
  const faults: ScheduledFault[] = [];
  for (let i = 0; i < liars; i++) {
    // The first node starts as the primary, whose lies are the most dangerous, so it is chosen more often.
    const [node] = names.splice(random.chance(0.4) ? 0 : random.below(names.length), 1);
    for (let at = random.between(1, 500); node && at < ticks; at += random.between(50, 1500)) {
      const how = random.chance(0.4) ? 'equivocate' : pick(random, corruptions);
      const fault = { kind: 'corrupt', node, how, at: tick(at), for: random.between(20, 1500) };
      faults.push({ id: 1_000_000 + faults.length, turn: 0, fault } as ScheduledFault);
    }
  }
  return faults;
}

/** Small limits make checkpoints and copies of the state frequent. */
function generatePbftBounds(random: Random): PbftBounds {
  return {
    batchRequestsMax: random.between(1, 8),
    batchBytesMax: random.between(200, 20_000),
    waitingMax: random.between(4, 40),
    batchesInFlightMax: random.between(1, 4),
    checkpointBatches: random.between(2, 16),
    patienceTicks: random.between(20, 60),
    repeatTicks: random.between(5, 15),
  };
}

function isSupported({ kind, key }: PlannedOperation): boolean {
  if (kind === 'transaction' || kind === 'guarded' || kind === 'watch') return false;
  return kind === 'scan' || ['register', 'list', 'counter', 'mixed'].includes(classOf(key));
}

function atQuorum(operation: PlannedOperation): PlannedOperation {
  return { ...operation, via: 'leader', consistency: 'quorum' };
}
