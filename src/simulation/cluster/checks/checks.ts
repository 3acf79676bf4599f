// Decides whether a run was correct: invariants that are checked all the time, and checks at the
// end.
//
//   during the run   invariants/, coverage
//   at the end       every group is where it should be, and its replicas are equal; every write at `one`
//                    is merged; failed writes had no effect; histories are linearizable

import type { Ready } from '../../../core/contract.ts';
import { type GroupId, groupId, logIndex } from '../../../core/model/ids.ts';
import { corruptions } from '../../../foundation/faults/fault.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';
import { checkConvergence, checkHistory } from '../../../verification/checkers/check.ts';
import { stepBudget } from '../../../verification/checkers/result.ts';
import type { ClientRecorder, Recorded } from '../clients/recorder.ts';
import type { Workload } from '../clients/workload.ts';
import { dotName, valueText } from '../invariants/commits.ts';
import { stateHashOf } from '../invariants/equal-states.ts';
import { createInvariants, type Invariants } from '../invariants/invariants.ts';
import type { Removals } from '../invariants/member-rules.ts';
import type { Acknowledged, MergedOnce } from '../invariants/merge-rules.ts';
import { type ReplicaView, replicasOf } from '../invariants/observations.ts';
import { JustifiedStatements, StoredBeforeSent } from '../invariants/pbft-messages.ts';
import { NewViewIsComplete, OneBatchPerPlace, PreparedIsKept } from '../invariants/pbft-rules.ts';
import type { ExactlyOnce } from '../invariants/responses.ts';
import { SnapshotInstants } from '../invariants/snapshots.ts';
import type { LockHolders } from '../invariants/transaction-rules.ts';
import {
  type Counts,
  CoverageCounter,
  ElectionCoverage,
  FaultCounter,
  MemberCoverage,
} from '../observers/coverage.ts';
import type { MachineView, Observer } from '../observers/observers.ts';
import { type Coverage, Violation } from '../outcome.ts';
import { bytesOf } from '../plans/generate-operations.ts';
import type { Plan } from '../plans/plan.ts';
import { checkCarts, checkCounters, checkKeys, checkWeakReads } from './histories.ts';
import { misplacementIn, reachableMachines } from './placement.ts';
import { checkScans, checkWatches } from './watches.ts';

/** How long a value may outlive its TTL when all clocks are correct. */
const expiryMsMax = 3000;

/** The state of the cluster during the recovery phase, as the checks see it. */
export interface CheckContext {
  /** Sorted by name. */
  readonly machines: readonly MachineView[];
  readonly workload: Pick<Workload, 'recorded' | 'history' | 'recorder'>;
}

export interface Checks {
  readonly observers: readonly Observer[];
  /** Present if the plan has snapshots. */
  readonly snapshots?: SnapshotInstants | undefined;
  /** Describes the work that the cluster has left, apart from client operations. Null if there is none. */
  openWork(context: CheckContext): string | null;
  /** A group whose replicas still have something to apply or merge. */
  firstLateGroup?(context: CheckContext): GroupId | undefined;
  /** The checks at the end. Throws a Violation. */
  checkEnd(context: CheckContext): void;
  coverage(): Coverage;
}

export function createChecks(plan: Plan): Checks {
  const { partitions } = plan;
  const coverage = new CoverageCounter();
  const invariants = createInvariants(plan, (configurations) => [
    coverage,
    new MemberCoverage(coverage.counts),
    new ElectionCoverage(coverage.counts, configurations),
  ]);
  const snapshots = plan.snapshotMs ? new SnapshotInstants(invariants.references) : undefined;
  return {
    observers: [invariants.watch],
    snapshots,
    openWork: ({ machines: all }) => {
      const machines = reachableMachines({ machines: all, partitions });
      const { books, references } = invariants;
      const [clock] = machines;
      return (
        openWorkOf(machines, partitions) ??
        misplacementIn({ machines, partitions, books }) ??
        (clock === undefined ? null : references.overdueAt(clock.wallMs - expiryMsMax))
      );
    },
    firstLateGroup: ({ machines }) =>
      [...byGroup(reachableMachines({ machines, partitions }), partitions)].find(
        ([group, held]) => openWorkIn(group, held) !== null,
      )?.[0],
    checkEnd(context) {
      checkAtEnd(context, { partitions, invariants });
      const { decided, undecided } = checkKeys(context.workload.history());
      coverage.counts.count('check keys linearizable', decided);
      coverage.counts.count('check keys undecided', undecided.length);
      const { recorder } = context.workload;
      const transactions = checkTransactions(recorder);
      coverage.counts.count('check transactions serializable', transactions.decided);
      coverage.counts.count('check transactions undecided', transactions.undecided);
      const changes = checkWatches(recorder, invariants.references);
      coverage.counts.count('check changes watched', changes);
      coverage.counts.count(
        'check scans with a cursor',
        checkScans(recorder, invariants.references),
      );
      checkHolds(recorder, invariants.holders);
      for (const flaw of recorder.flaws) throw flaw;
    },
    coverage() {
      countRetries(coverage.counts, invariants);
      if (snapshots) coverage.counts.set('check snapshots', snapshots.checked);
      return coverage.counts.toCoverage();
    },
  };
}

function checkAtEnd(
  { machines, workload }: CheckContext,
  { partitions, invariants }: { partitions: number; invariants: Invariants },
): void {
  const recorded = workload.recorded();
  const { states, exactlyOnce, mergedOnce, removals } = invariants;
  states.compareAll();
  const present = reachableMachines({ machines, partitions });
  checkReplicasEqual(present, partitions);
  checkLastReads(machines, recorded);
  checkMerged({ machines, present }, mergedOnce.acknowledged, removals);
  checkFailed(recorded, { partitions, exactlyOnce, mergedOnce });
  const mayLose = hasLostDisk(machines, removals);
  checkCounters(recorded, mayLose);
  if (!mayLose) checkCarts(recorded, invariants.overflows);
  checkWeakReads(recorded);
}

/** Did any node lose its disk? If so, its writes at level `one` that were not merged yet may be missing. */
function hasLostDisk(machines: readonly MachineView[], removals: Removals): boolean {
  return machines.some(
    ({ storageId, diskSurvived }) => !diskSurvived || removals.wasDeclaredLost(storageId),
  );
}

function countRetries(counts: Counts, { exactlyOnce, mergedOnce, outcomes }: Invariants): void {
  counts.set('rare transaction committed', outcomes.committed);
  counts.set('rare session retry', exactlyOnce.repeated);
  counts.set('rare dot proposed twice', mergedOnce.repeated);
}

// Checks at the end of a run what clients saw of transactions and locks.

/** Limits the checker's search. Each unit is a thousand steps. */
const questionsMax = 400;
const memoryBytesMax = 64 << 20;

/** Checks the transaction histories. Returns how many are valid, and how many could not be decided. */
function checkTransactions({ transactions }: Pick<ClientRecorder, 'transactions'>): {
  readonly decided: number;
  readonly undecided: number;
} {
  let decided = 0;
  let undecided = 0;
  for (const [model, unsorted] of transactions) {
    const operations = [...unsorted].sort((a, b) => a.call - b.call);
    const result = checkHistory(
      {
        kind: 'operations',
        format: 'dsys',
        operations,
        conventions: { initials: [null], nullReads: 'exact', failedCas: 'nothing' },
      },
      { model, allowNegative: true, budget: stepBudget(questionsMax, memoryBytesMax) },
    );
    if (!('verdict' in result)) throw new Error(`${model}: ${result.expected}, ${result.found}`);
    if (result.verdict === 'invalid') {
      const story = [result.why ?? '', ...(result.story ?? [])].join('; ');
      throw new Violation('serializability', `${model}: ${story}`);
    }
    if (result.verdict === 'valid') decided += 1;
    else undecided += 1;
  }
  return { decided, undecided };
}

/** Checks that no lease expired while its client still relied on it. */
function checkHolds({ holds }: Pick<ClientRecorder, 'holds'>, { expired }: LockHolders): void {
  for (const { lease, until } of holds) {
    const end = expired.get(logIndex(lease));
    if (end === undefined || (until !== null && until <= end)) continue;
    const facts = `the lease ${lease} expired at tick ${end}, but its client relied on it until ${until}`;
    throw new Violation('leases', facts);
  }
}

// Checks the state of the cluster at the end of a run: replicas are equal, and writes had the
// effects that their clients were told.

interface Held {
  readonly machine: MachineView;
  readonly replica: ReplicaView;
}

/** Describes what the replicas still have to apply or merge. Null if they have caught up. */
export function openWorkOf(machines: readonly MachineView[], partitions: number): string | null {
  for (const [group, held] of byGroup(machines, partitions)) {
    const why = openWorkIn(group, held);
    if (why !== null) return why;
  }
  return null;
}

/** Checks that the replicas of each group have the same state. */
function checkReplicasEqual(machines: readonly MachineView[], partitions: number): void {
  const replicas = [...byGroup(machines, partitions)].flatMap(([group, held]) =>
    held.map(({ machine, replica }) => ({
      node: machine.name,
      group,
      appliedIndex: replica.appliedIndex,
      hash: stateHashOf(replica),
    })),
  );
  const result = checkConvergence({ replicas, atTheEnd: true });
  if (result.verdict !== 'invalid') return;
  throw new Violation('convergence', result.why ?? 'the replicas differ');
}

function byGroup(
  machines: readonly MachineView[],
  partitions: number,
): ReadonlyMap<GroupId, readonly Held[]> {
  const groups = new Map<GroupId, Held[]>();
  for (let number = 0; number <= partitions; number++) groups.set(groupId(number), []);
  for (const machine of machines) {
    for (const replica of replicasOf(machine, partitions)) {
      groups.get(replica.group)?.push({ machine, replica });
    }
  }
  return groups;
}

function openWorkIn(group: GroupId, held: readonly Held[]): string | null {
  let first: { name: string; applied: number } | null = null;
  for (const { machine, replica } of held) {
    const { appliedIndex } = replica;
    const { lastIndex } = replica.raft.view();
    if (lastIndex > appliedIndex) {
      return `group ${group}: ${machine.name} has applied ${appliedIndex} of ${lastIndex} entries`;
    }
    if (replica.machine.kind === 'data' && replica.machine.journal.pendingCount > 0) {
      const { pendingCount } = replica.machine.journal;
      return `group ${group}: ${pendingCount} writes at \`one\` of ${machine.name} are not merged`;
    }
    if (replica.machine.kind === 'data') {
      const { locks, decided } = replica.machine.partition.transactions;
      const open = locks.table.count + decided.count;
      if (open > 0) return `group ${group}: ${open} transactions are open on ${machine.name}`;
    }
    first ??= { name: machine.name, applied: appliedIndex };
    if (first.applied === appliedIndex) continue;
    return `group ${group}: ${first.name} applied ${first.applied}, ${machine.name} ${appliedIndex}`;
  }
  return null;
}

/** Checks that the final reads succeeded. If all members are running, even reads at `all` must succeed. */
export function checkLastReads(
  machines: readonly MachineView[],
  recorded: readonly Recorded[],
): void {
  if (machines.some(({ state, isMember }) => isMember && state !== 'up')) return;
  const done = new Set(recorded.flatMap((each) => (each.outcome === 'ok' ? [each.planned] : [])));
  const failed = recorded.find(({ planned }) => planned < 0 && !done.has(planned));
  if (failed === undefined) return;
  const { key, consistency, failure } = failed;
  const why = `the last read of ${key} at ${consistency} failed (${failure}), although all members run`;
  throw new Violation('progress', why, { key });
}

/**
 * Every acknowledged write at `one` is merged on every replica, unless its disk was destroyed or
 * declared lost. A node that leaves normally hands over its writes first.
 */
function checkMerged(
  {
    machines,
    present,
  }: { readonly machines: readonly MachineView[]; readonly present: readonly MachineView[] },
  acknowledged: readonly Acknowledged[],
  removals: Pick<Removals, 'wasDeclaredLost'>,
): void {
  const survived = new Map(
    machines.map(({ storageId, diskSurvived }) => [storageId, diskSurvived]),
  );
  for (const { owner, storageId, group, dot, key } of acknowledged) {
    if (survived.get(storageId) !== true || removals.wasDeclaredLost(storageId)) continue;
    for (const { name, node } of present) {
      const machine = node?.replica(group)?.machine;
      if (machine?.kind !== 'data' || machine.partition.hasMerged(dot)) continue;
      throw new Violation(
        'durability',
        `group ${group}: ${owner} acknowledged ${dotName(dot)} of ${key} at \`one\`, ` +
          `but ${name} has not merged it at the end`,
        { group },
      );
    }
  }
}

/** Checks that no failed write is in a log or journal, unless it was rejected when its entry was applied. */
export function checkFailed(
  recorded: readonly Recorded[],
  the: { partitions: number; exactlyOnce: ExactlyOnce; mergedOnce: MergedOnce },
): void {
  for (const each of recorded) {
    const { f, key, session, outcome, failure, consistency, input } = each;
    if (outcome !== 'fail' || session === null || failure === null) continue;
    if (failure === 'not-a-number' || the.exactlyOnce.wasRefused(session)) continue;
    const group = groupOfKey(key, the.partitions);
    if (the.exactlyOnce.wasExpired(group, session)) continue;
    const index = the.exactlyOnce.indexOf(group, session);
    if (index !== undefined) {
      const facts = `${session} (${f} ${key}) failed (${failure}), but is at index ${index}`;
      throw new Violation('failed-without-effect', facts, { key });
    }
    if (consistency !== 'one' || f !== 'write') continue;
    if (!the.mergedOnce.wasAccepted(valueText(bytesOf(String(input))))) continue;
    const facts = `${session} (${f} ${key} at \`one\`) failed (${failure}), but is in a journal`;
    throw new Violation('failed-without-effect', facts, { key });
  }
}

// Decides whether a run of a PBFT cluster was correct: all honest nodes go through the same states, and the
// clients see one order. Nodes lie only in what they send (database/faults/byzantine.ts), so at the end,
// when nobody lies any more, even the liars must have the same state.

/** Events that must happen at least once in a few hundred runs. */
export const expectedPbftCoverage: readonly string[] = [
  ...['corrupt', 'kill', 'power-cut', 'partition', 'pause'].map((kind) => `fault ${kind}`),
  ...corruptions.map((how) => `lie ${how}`),
  ...['pre-prepare', 'prepare', 'commit', 'checkpoint', 'view-change', 'new-view', 'progress'],
  ...['ask-batch', 'batch', 'relay', 'ask-state', 'state'],
  'rare view change',
  'rare node between views',
  'rare snapshot-installed',
].map((name) => (name.includes(' ') ? name : `pbft ${name}`));

export function createPbftChecks(): Checks {
  const faults = new FaultCounter();
  const { counts } = faults;
  const states = new States(counts);
  return {
    observers: [
      faults,
      states,
      new OneBatchPerPlace(),
      new PreparedIsKept(),
      new NewViewIsComplete(),
      new JustifiedStatements(),
      new StoredBeforeSent(),
    ],
    openWork: ({ machines }) => openPbftWork(machines),
    checkEnd({ machines, workload }: CheckContext): void {
      const recorded = workload.recorded();
      checkLastReads(machines, recorded);
      checkCounters(recorded);
      const { decided, undecided } = checkKeys(workload.history());
      counts.count('check keys linearizable', decided);
      counts.count('check keys undecided', undecided.length);
    },
    coverage: () => counts.toCoverage(),
  };
}

/** Nodes that have executed the same batches, or the same number of commands, have the same state. */
class States implements Observer {
  readonly #counts: Counts;
  readonly #states = new Map<string, { readonly state: string; readonly node: string }>();
  readonly #last = new Map<string, { readonly executed: number; readonly view: number }>();

  constructor(counts: Counts) {
    this.#counts = counts;
  }

  onStart({ name }: MachineView): void {
    this.#last.delete(name);
  }

  onReady(machine: MachineView, { messages, events }: Ready): void {
    for (const { message } of messages)
      if (message.kind === 'pbft') this.#counts.count(`pbft ${message.message.kind}`);
    for (const { kind } of events) this.#counts.count(`rare ${kind}`);
    const { name, pbft } = machine;
    if (pbft === null) return;
    const last = this.#last.get(name);
    const { view, isChanging, executed } = pbft.view();
    if (last?.executed === executed && last.view === view) return;
    this.#last.set(name, { executed, view });
    if (last !== undefined && last.view !== view) this.#counts.count('rare view change');
    if (isChanging) this.#counts.count('rare node between views');
    const hash = pbft.partition.hash();
    const { applied } = pbft;
    this.#compare(name, `${executed} batches`, `${applied} ${hash}`);
    this.#compare(name, `${applied} commands`, hash);
  }

  #compare(node: string, after: string, state: string): void {
    const known = this.#states.get(after);
    if (known === undefined) this.#states.set(after, { state, node });
    else if (known.state !== state) {
      const facts = `after ${after}, the state of ${node} is not that of ${known.node}`;
      throw new Violation('state-machine-safety', facts);
    }
  }
}

/** Describes what the nodes still have to execute. Null if they have caught up. */
function openPbftWork(machines: readonly MachineView[]): string | null {
  const views = machines.flatMap(({ name, pbft }) => (pbft ? [{ name, ...pbft.view() }] : []));
  const most = Math.max(...views.map(({ executed }) => executed));
  const late = views.find(({ executed, waiting }) => executed < most || waiting > 0);
  if (late === undefined) return null;
  const { name, executed, waiting } = late;
  return `${name} has executed ${executed} of ${most} batches, and ${waiting} requests wait`;
}
