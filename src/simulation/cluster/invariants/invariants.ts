// All invariants that are checked during a run. They only observe, and end the run with a
// Violation.
//
//   simulator ─► Watch ─► Commits, Disks, Configurations   what the cluster as a whole has done
//                    └──► invariants                       ─► Violation
//
// A new invariant names its source, and has a mutant (test/mutants) or a fabricated observation that
// violates it.

import type { GroupId } from '../../../core/model/ids.ts';
import type { Plan } from '../plans/plan.ts';
import { AllThenOne } from './all-then-one.ts';
import { Commits } from './commits.ts';
import { ConfigurationChanges, ConfigurationRules, VoterDisks } from './configurations.ts';
import { Disks } from './disks.ts';
import { DurableBeforeSent, RecoveryAfterCrash } from './durability.ts';
import { GrantedVotes, VoteRequests } from './election-messages.ts';
import {
  CheckQuorum,
  ElectedByVoters,
  ElectionSafety,
  OneVotePerTerm,
  UndisruptedLeader,
} from './elections.ts';
import { StateEquality, TombstonePurges, Watermarks } from './equal-states.ts';
import {
  CommitsInOwnTerm,
  LeaderAppendOnly,
  LeaderCompleteness,
  LogMatching,
  MonotonicIndexes,
  ProposedOnce,
} from './log-rules.ts';
import {
  AddressBooks,
  ForeignFrames,
  ReleaseReports,
  Removals,
  RemovalsAreFinal,
  ReplacedDisks,
  ReplicaDrops,
} from './member-rules.ts';
import { checkMerges, MergedOnce, SiblingOverflows } from './merge-rules.ts';
import { type Invariant, Observations } from './observations.ts';
import { ZonesAreSpread } from './placement-rules.ts';
import { checkRangeDeletes } from './range-deletes.ts';
import { References } from './reference.ts';
import { Acknowledgments, LeaderMessages } from './replication-messages.ts';
import { ChangesAreWritten, LogTakesEffect, TermsAreAdopted } from './required-steps.ts';
import {
  AcknowledgedChanges,
  AcknowledgedReplicas,
  AppliedEverywhere,
  ConfirmedReads,
  ExactlyOnce,
  FrameSize,
  FreshReads,
  ReadYourWrites,
  RequestLimit,
} from './responses.ts';
import {
  checkExpirations,
  checkLeasedKeys,
  checkLockedKeys,
  checkLogTime,
  checkMarks,
  EqualChanges,
  LockHolders,
  TransactionOutcomes,
} from './transaction-rules.ts';

/** The invariants of one run, and those that the checks at the end use. */
export interface Invariants {
  readonly watch: Observations;
  readonly commits: Commits;
  readonly states: StateEquality;
  readonly exactlyOnce: ExactlyOnce;
  readonly mergedOnce: MergedOnce;
  readonly removals: Removals;
  readonly books: AddressBooks;
  readonly references: References;
  readonly holders: LockHolders;
  readonly outcomes: TransactionOutcomes;
  readonly overflows: SiblingOverflows;
}

type OtherObservers = (configurations: ConfigurationRules) => readonly Invariant[];

const entryChecks = [
  checkLockedKeys,
  checkRangeDeletes,
  checkMarks,
  checkExpirations,
  checkLeasedKeys,
  checkLogTime,
];

/** Creates the invariants of a run. The observers in `others` are called after them. */
export function createInvariants(plan: Plan, others: OtherObservers): Invariants {
  const { partitions } = plan;
  const commits = new Commits();
  const disks = new Disks();
  const configurations = new ConfigurationRules(commits);
  const voterDisks = new VoterDisks(configurations, disks);
  const removals = new Removals(configurations, partitions);
  const books = new AddressBooks();
  const references = new References(commits, configurations, plan.limits, plan.conflicts);
  const states = new StateEquality(partitions, references);
  const exactlyOnce = new ExactlyOnce(commits, references);
  const mergedOnce = new MergedOnce(disks, commits, references);
  const holders = new LockHolders(references);
  const outcomes = new TransactionOutcomes(references);
  const overflows = new SiblingOverflows(references, plan.limits.siblingsMax);
  checkMerges(references, mergedOnce, plan.conflicts);
  for (const check of entryChecks) check(references);
  // The order matters. For example, RecoveryAfterCrash compares a recovered disk with the state that `disks`
  // has tracked, so it must run before `disks` replaces that state.
  const invariants: readonly Invariant[] = [
    new RecoveryAfterCrash(disks),
    disks,
    new ElectionSafety(),
    new OneVotePerTerm(),
    new DurableBeforeSent({ disks, commits, configurations, voterDisks }),
    new LeaderCompleteness(commits),
    new CommitsInOwnTerm(),
    configurations,
    commits,
    new ConfigurationChanges(commits, configurations, disks),
    voterDisks,
    new ElectedByVoters({ configurations, voterDisks, removals }),
    removals,
    new ReplacedDisks(partitions),
    new ReleaseReports(configurations),
    new LeaderAppendOnly(),
    new LogMatching(),
    new MonotonicIndexes(),
    new ProposedOnce(),
    new CheckQuorum(),
    new UndisruptedLeader(),
    states,
    exactlyOnce,
    mergedOnce,
    overflows,
    outcomes,
    holders,
    new EqualChanges(references),
    new TombstonePurges(commits, configurations),
    new Watermarks(),
    new FreshReads(),
    new ConfirmedReads(),
    new ReplicaDrops(configurations),
    new AcknowledgedChanges(commits),
    ...levelRules(plan, disks, configurations, references),
    ...hostRules(plan),
    ...protocolRules(commits, configurations),
    new RemovalsAreFinal(),
    new ZonesAreSpread(plan.featureLevel),
    books,
    ...others(configurations),
  ];
  const committed = (group: GroupId): number => commits.of(group).last;
  const watch = new Observations({ partitions, committed, invariants });
  const all = { commits, states, exactlyOnce, mergedOnce, removals, books, references, holders };
  return { watch, ...all, outcomes, overflows };
}

/** Creates the invariants on which steps a replica must take and which messages it may send. */
function protocolRules(commits: Commits, configurations: ConfigurationRules): readonly Invariant[] {
  return [
    new ChangesAreWritten(),
    new TermsAreAdopted(),
    new LogTakesEffect(),
    new VoteRequests(configurations),
    new GrantedVotes(configurations),
    new LeaderMessages(commits, configurations),
    new Acknowledgments(),
  ];
}

/** Creates the invariants on what the levels `all` and `one` promise. */
function levelRules(
  plan: Plan,
  disks: Disks,
  configurations: ConfigurationRules,
  references: References,
): readonly Invariant[] {
  return [
    new AppliedEverywhere(),
    new AcknowledgedReplicas(disks),
    new ReadYourWrites(disks),
    new AllThenOne(configurations, references, plan.conflicts),
  ];
}

/** Creates the invariants on the frames and requests that a node handles. */
function hostRules(plan: Plan): readonly Invariant[] {
  return [new ForeignFrames(), new FrameSize(), new RequestLimit(plan.limits)];
}
