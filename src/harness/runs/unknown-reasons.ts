// Why a run on a user's servers proves too little, with a workload or with an application. A run with a doubt
// is never valid.

import {
  describeUntestedFaults,
  type FaultEvidence,
  missedAllFaults,
} from '../../verification/checkers/evidence.ts';
import type { FaultCounts } from '../../verification/faults/inject-fault.ts';
import {
  isAcknowledged,
  isAcknowledgedWrite,
  type Period,
  reads,
} from '../../verification/workloads/acknowledgments.ts';
import type { Recorded } from '../../verification/workloads/recorder.ts';
import type { Failovers } from './failovers.ts';
import type { ClientError } from './workloads/server-clients.ts';

interface RunFacts {
  /** What has kept the run from going as planned, the likeliest cause first. */
  readonly problems?: readonly Doubt[];
  readonly faults: FaultEvidence;
  /** Describes traffic that has bypassed the faults. */
  readonly bypass: string | null;
  readonly failovers: Failovers;
  readonly workload?: WorkloadFacts;
  readonly application?: ApplicationFacts;
}

interface WorkloadFacts {
  readonly operations: readonly Recorded[];
  /** When the clients ran. The writes before and after that are only probes of dsys. */
  readonly period: Period;
  /** The time of the last power cut, or null. */
  readonly lastCutAt: number | null;
  /** The errors of the clients, the most frequent first. */
  readonly errors: readonly ClientError[];
  /** Describes a function of the adapter that never succeeded, and so was not tested. */
  readonly failingFunction?: string | undefined;
  /** Why the power cuts could not have lost anything. */
  readonly powerCutDoubt: string | null;
}

interface ApplicationFacts {
  /** The faults at its servers, and then those at the application itself. */
  readonly phases: readonly FaultCounts[];
  readonly isDisturbed: boolean;
  /** Cuts it off from its servers. Resolves to null if its check then fails, as it should. */
  readonly tryWithoutServers: () => Promise<string | null>;
}

type Doubt = string | false | null | undefined;

/** Only the first reason that applies is reported, so a cause comes before its effects. */
const reasons: readonly ((run: RunFacts) => Doubt | Promise<Doubt>)[] = [
  ({ problems }) => problems?.find(Boolean),
  ({ workload }) => workload && tooFewOperations(workload),
  ({ workload }) => workload?.failingFunction,
  ({ application, faults }) => application && missedPhase(application, faults),
  ({ bypass }) => bypass,
  ({ workload }) => workload?.powerCutDoubt,
  ({ faults }) => describeUntestedFaults(faults),
  ({ failovers }) =>
    failovers.isMissing &&
    "no other node became the leader, so no failover was tested; raise the adapter's failoverMs",
  ({ application }) => application?.tryWithoutServers(),
  ({ application }) =>
    application?.isDisturbed === false &&
    `the faults${application.phases.length > 1 ? ' at its servers' : ''} did not disturb the application`,
];

export async function findDoubt(run: RunFacts): Promise<string | null> {
  for (const reason of reasons) {
    const doubt = await reason(run);
    if (doubt) return doubt;
  }
  return null;
}

function tooFewOperations(workload: WorkloadFacts): Doubt {
  const { operations, period, lastCutAt, errors } = workload;
  const writes = operations
    .filter(isAcknowledgedWrite)
    .filter(({ call }) => call >= period.from && call <= period.until);
  const done = operations.filter(isAcknowledged);
  const unknown = operations.filter(({ outcome }) => outcome === 'unknown');
  const lack = [
    done.length === 0 && 'no operation succeeded',
    writes.length === 0 && 'no write succeeded',
    lastCutAt !== null &&
      !writes.some(({ call }) => call < lastCutAt) &&
      'no write succeeded before a power cut',
    !done.some(reads) && 'no read succeeded',
  ].find(Boolean);
  if (lack) return withError(lack, errors[0]);
  if (unknown.length <= done.length) return null;
  return withError(
    'more operations have an unknown outcome than succeeded ' +
      "(the adapter's hadNoEffect can name errors that certainly had no effect)",
    errors.find(({ outcome }) => outcome === 'unknown'),
  );
}

function withError(doubt: string, error: ClientError | undefined): string {
  return error === undefined ? doubt : `${doubt}; the most frequent error: ${error.message}`;
}

function missedPhase({ phases }: ApplicationFacts, faults: FaultEvidence): Doubt {
  if (!phases.some((counts) => missedAllFaults({ ...faults, ...counts }))) return null;
  return (
    describeUntestedFaults(faults) ??
    'the faults did not hit both the servers and the application; use a longer --duration'
  );
}
