// Runs the test of a program for `dsys test`, and formats its result.

import { type FileLine, Tail } from '../../../cluster/processes/tail.ts';
import { pause } from '../../../cluster/wait-until.ts';
import { advice, dsys } from '../../../foundation/errors.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import { count } from '../../../foundation/phrases.ts';
import { explainedTimeline } from '../../../harness/explain/checked-timeline.ts';
import { reportOfHistory } from '../../../harness/explain/failure-reports.ts';
import { turnKindsOf } from '../../../harness/maelstrom/fault-turns.ts';
import { nodeNames } from '../../../harness/maelstrom/program-system.ts';
import {
  createProtocolError,
  logOf,
  runTest,
  type TestPlan,
  type TestResult,
} from '../../../harness/maelstrom/test-run.ts';
import { historyOf } from '../../../harness/runs/stored/history-file.ts';
import type { Run } from '../../../harness/runs/stored/runs.ts';
import { writtenBy } from '../../../harness/runs/stored/verdicts.ts';
import { type FailureReport, reportOfError } from '../../../verification/artifacts/artifacts.ts';
import { countsText, type Detail } from '../../../verification/checkers/evidence.ts';
import { resultJson, resultLines } from '../../../verification/checkers/report.ts';
import { wrapResult } from '../../terminal/columns.ts';
import { oneLine, verdictText } from '../../terminal/text.ts';
import type { Viewer } from '../../viewer/server.ts';
import type { ReportingOutput } from '../artifacts.ts';
import { interruptible, untilAborted } from '../interrupt.ts';
import { printLines } from '../log-output.ts';
import { type CommandResult, noOutput, verdictCodes } from '../output.ts';
import { type PageFlags, pageLines, runningSource, showViewer, writePage } from '../viewer.ts';

const logEveryMs = 100;

export function presentTestRun(
  plan: TestPlan,
  flags: PageFlags & { readonly 'log-stderr': boolean },
  output: ReportingOutput,
): Promise<CommandResult> {
  return interruptible(async (signal) => {
    const progress = await output.phases();
    let viewer = null as Viewer | null;
    let endLogs = async (): Promise<void> => undefined;
    const onBegin = async (run: Run): Promise<void> => {
      if (flags['log-stderr']) endLogs = printLogs(plan, run);
      if (flags.ui) viewer = await showViewer(runningSource(run), flags, output);
    };
    try {
      const result = await runTest(plan, { signal, progress, onBegin }).finally(() => {
        progress.stop();
        return endLogs();
      });
      if (result.checked.verdict !== 'valid')
        await output.keep((title) => reportOfTestRun(title, result));
      const { html } = flags;
      const { name } = result.run;
      if (html !== undefined) await writePage(html, name, explainedTimeline(historyOf(result.run)));
      await output.finish(presentResult(plan, result, html));
      if (flags.ui) await untilAborted(signal);
      return noOutput;
    } finally {
      await viewer?.close();
    }
  });
}

/** Creates the failure report of a run that is not valid. The run's timeline already contains the verdict. */
export function reportOfTestRun(title: string, result: TestResult): FailureReport {
  const { run, checked, protocolViolation } = result;
  const history = historyOf(run);
  const report = reportOfHistory(title, history, checked);
  const { lines } =
    protocolViolation === null
      ? report
      : reportOfError(title, createProtocolError(protocolViolation, run));
  return { ...report, lines, events: () => explainedTimeline(history) };
}

/** Prints what the nodes log until the returned function is called. It falls behind if the reader is slow. */
function printLogs(plan: TestPlan, run: Run): () => Promise<void> {
  const logs = nodeNames(plan).map((name) => new Tail({ name, path: logOf(run, name) }));
  function* newLines(): Iterable<FileLine> {
    for (const log of logs)
      for (const { name, line } of log.newLines()) yield { name, line: oneLine(line) };
  }
  let isOver = false;
  const print = async (): Promise<void> => {
    for (let isLast = false; !isLast;) {
      await pause(logEveryMs);
      isLast = isOver;
      await printLines(newLines(), 'text', process.stderr);
    }
  };
  const printed = print();
  return () => {
    isOver = true;
    return printed;
  };
}

export function presentResult(
  plan: TestPlan,
  result: TestResult,
  html: string | undefined,
): CommandResult {
  const { checked, protocolViolation, run, operations, failed, messages, latencyMs, faults } =
    result;
  const { workload, seed } = plan;
  const messagesPerOperation = Math.round((100 * messages) / Math.max(1, operations)) / 100;
  const figures = { operations, failed, messages, messagesPerOperation, latencyMs, faults };
  // Unlike `operations`, this total includes the final reads, as the verdict does.
  const total = count(checked.evidence.operations, 'operation');
  const { median, max } = latencyMs;
  const until = result.isSpread ? ', until every read has an element' : '';
  const hasFaults = plan.faults.length + turnKindsOf(plan).length > 0;
  const text = (detail: Detail) => [
    `WORKLOAD  ${workload}, ${count(plan.nodes, 'node')}, ${count(plan.clients, 'client')}, seed ${seed}`,
    `RESULTS   ${total}, ${failed} with an error or without a response`,
    ...(hasFaults ? [`FAULTS    ${countsText(faults) || 'none'}`] : []),
    ...checkLines(plan),
    `MESSAGES  ${messages} between nodes, ${messagesPerOperation} per operation`,
    ...(median === null ? [] : [`LATENCY   median ${median} ms, at most ${max} ms${until}`]),
    `LOGS      ${run.directory}`,
    '',
    ...verdictLines(result, detail),
    ...pageLines(html),
  ];
  return {
    json: {
      workload,
      ...resultJson(checked),
      ...figures,
      seed,
      run: run.name,
      directory: run.directory,
      html,
    },
    text,
    names: [checked.verdict],
    exitCode: verdictCodes[checked.verdict],
    ...(protocolViolation !== null && { failure: createProtocolError(protocolViolation, run) }),
  };
}

/** What the test requires besides the model of its workload. */
export function checkLines({
  tolerate,
  recoverFrom,
  readAnywhere,
  elections,
  invariants = [],
}: TestPlan): readonly string[] {
  const checks = [
    ...(elections ? ["Raft's rules for elections"] : []),
    ...(readAnywhere ? ['every node serves reads'] : []),
    ...(tolerate === undefined ? [] : [`tolerates ${tolerate.join(', ')}`]),
    ...(recoverFrom === undefined ? [] : [`recovers from ${recoverFrom.join(', ')}`]),
    ...invariants.map(oneLine),
  ];
  return checks.length === 0 ? [] : [`CHECKS    ${checks.join('; ')}`];
}

function verdictLines({ checked, run }: TestResult, detail: Detail): readonly string[] {
  const { verdict, witness = [] } = checked;
  // Point to the last write in the witness, because a lost write explains more than the read that misses
  // it.
  const line = (witness.findLast((each) => writtenBy(each) !== null) ?? witness.at(-1))?.line;
  const subject = line === undefined ? run.name : `${run.name}:${line}`;
  const next = [
    advice`  every message  ${dsys`ui ${run.name} --open`}`,
    ...(verdict === 'valid' ? [] : [advice`  the cause      ${dsys`explain ${subject}`}`]),
  ];
  return [
    `${verdictText(verdict)}  run ${run.name}`,
    ...resultLines(checked, detail).map(wrapResult),
    ...next.map(formatAdvice),
  ];
}
