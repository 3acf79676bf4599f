// What `dsys run --faults` prints without a workload: events as they happen, and the application's verdict.

import type { Cluster } from '../../../cluster/cluster.ts';
import { keepLogs } from '../../../cluster/processes/kept-logs.ts';
import { assertNotInterrupted } from '../../../cluster/wait-until.ts';
import { assertNever } from '../../../core/model/assert.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { describeEffect } from '../../../foundation/faults/description.ts';
import { monotonicMs } from '../../../foundation/real-time.ts';
import { formatDuration } from '../../../foundation/units.ts';
import { partsOfCluster } from '../../../harness/explain/failure-reports.ts';
import {
  type ApplicationResult,
  checkApplication,
  type FaultPlan,
  type FaultRunEvent,
  injectUntilAborted,
} from '../../../harness/runs/applications/fault-run.ts';
import { countsText } from '../../../verification/checkers/evidence.ts';
import { wrapResult } from '../../terminal/columns.ts';
import { verdictText } from '../../terminal/text.ts';
import type { ReportingOutput } from '../artifacts.ts';
import { type CommandResult, type Output, verdictCodes } from '../output.ts';

interface FaultOutput<Kind extends Output> {
  readonly output: Kind;
  readonly signal: AbortSignal;
}

/** Injects faults until the signal aborts. If one fails, the faults stop, but the servers keep running. */
export async function showFaults(
  cluster: Cluster,
  plan: FaultPlan,
  { output, signal }: FaultOutput<Output>,
): Promise<void> {
  try {
    await injectUntilAborted(cluster, plan, { signal, onEvent: createPrinter(plan, output) });
  } catch (cause) {
    // After the abort, the cluster may already be deleted.
    if (signal.aborted) return;
    if (!(cause instanceof DsysError)) throw cause;
    process.stderr.write(`warning: the random faults have stopped: ${cause.message}\n`);
  }
}

export async function testApplication(
  cluster: Cluster,
  plan: FaultPlan,
  { output, signal }: FaultOutput<ReportingOutput>,
): Promise<CommandResult> {
  const onEvent = createPrinter(plan, output);
  const result = await checkApplication(cluster, plan, { signal, onEvent });
  assertNotInterrupted({ signal });
  const { verdict, why, faults, ...facts } = result;
  const logs = verdict === 'valid' ? null : keepLogs(cluster);
  if (verdict !== 'valid')
    await output.keep((title) => ({
      title,
      verdict,
      lines: [why ?? ''],
      ...partsOfCluster(cluster),
    }));
  const anomalies = verdict === 'invalid' ? [{ name: 'application-down', why }] : [];
  return {
    json: { verdict, why, anomalies, faults: faults.injected, ...facts, seed: plan.seed, logs },
    text: () => resultLines(result, logs),
    names: [verdict],
    exitCode: verdictCodes[verdict],
  };
}

function resultLines(result: ApplicationResult, logs: string | null): readonly string[] {
  const { verdict, why, outcomes, faults, failovers, longestOutageMs, warnings } = result;
  const survived = `the application works again; its longest outage was ${formatDuration(longestOutageMs)}`;
  const streak = verdict === 'valid' ? `; the last ${result.finalSuccesses} were ok` : '';
  return [
    `REQUESTS  ${outcomes.ok} ok, ${outcomes.fail} failed${streak}`,
    `FAULTS    ${countsText(faults.injected) || 'none'}`,
    ...(failovers === undefined ? [] : [`FAILOVERS ${failovers}`]),
    ...(logs === null ? [] : [`LOGS      ${logs}`]),
    '',
    verdictText(verdict),
    wrapResult(why ?? survived),
    ...(verdict === 'valid'
      ? [`failures rarer than 1 in ${result.missedOneIn} requests can go unnoticed`]
      : []),
    ...warnings.map((warning) => wrapResult(`warning: ${warning}`)),
  ];
}

function createPrinter({ seed }: FaultPlan, output: Output): (event: FaultRunEvent) => void {
  let beganMs = monotonicMs();
  return (event) => {
    if (event.kind === 'begin') {
      beganMs = monotonicMs();
      output.note(`Random faults, seed ${seed}:`);
    } else {
      const time = formatDuration(monotonicMs() - beganMs);
      output.note(`${time.padStart(9)}  ${describeEvent(event)}`);
    }
  };
}

function describeEvent(event: Exclude<FaultRunEvent, { kind: 'begin' }>): string {
  switch (event.kind) {
    case 'action':
      return `${event.action} ${event.node}`;
    case 'fault-start':
      return describeEffect(event.effect);
    case 'fault-end':
      return `heal ${describeEffect(event.effect)}`;
    case 'leader':
      return `  ${event.node} became the leader`;
    case 'down':
      return `  ${event.node} is down: ${event.reason}`;
    case 'up':
      return `  ${event.node} works again after ${formatDuration(event.outageMs)}`;
    default:
      return assertNever(event);
  }
}
