// A user's program in the simulator: `dsys test --simulate`, and `dsys replay` for its failures and those of
// `dsys/sim`.

import { advice, dsys } from '../../../foundation/errors.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import type { SimulatedTestPlan } from '../../../lab/maelstrom/simulated/generate-faults.ts';
import { scriptIn } from '../../../lab/maelstrom/simulated/script.ts';
import {
  recordPlan,
  searchTestRuns,
  type TestSearchResult,
} from '../../../lab/maelstrom/simulated/search.ts';
import type { WantedTest } from '../../../lab/maelstrom/simulated/time-scales.ts';
import { type TestPlan, testResult } from '../../../lab/maelstrom/test-run.ts';
import { historyOf } from '../../../lab/runs/history-file.ts';
import { recordedTimeline } from '../../../lab/runs/run-timeline.ts';
import type { Run } from '../../../lab/runs/runs.ts';
import { replayInTest } from '../../../simulation/api/test-runner.ts';
import {
  formatProgramReplay,
  type ProgramReplay,
  type RecordedResult,
  relocated,
  saveReplay,
} from '../../../simulation/search/replay-file.ts';
import { hashOf, withoutNumbers } from '../../../simulation/search/search.ts';
import { encodePlan } from '../../../simulation/search/stored-plan.ts';
import type { FailureReport } from '../../../verification/artifacts/artifacts.ts';
import { evidenceLines } from '../../../verification/checkers/evidence.ts';
import { terminalWidth, wrapWords } from '../../terminal/columns.ts';
import { RunProgress } from '../../terminal/phases.ts';
import { count, oneLine, verdictText } from '../../terminal/text.ts';
import type { ReportingOutput } from '../artifacts.ts';
import { interruptible } from '../interrupt.ts';
import { type CommandResult, verdictCodes } from '../output.ts';
import { presentResult, reportOfTestRun } from '../test-run.ts';
import { type PageFlags, withPage } from '../viewer.ts';
import { seedsFrom } from './request.ts';

export async function presentSearch(
  wanted: WantedTest,
  total: number,
  flags: PageFlags,
  output: ReportingOutput,
): Promise<CommandResult> {
  const seeds = seedsFrom(wanted.test.seed, total);
  const phases = await output.phases();
  const progress = new RunProgress(total, { phases, note: (line) => output.note(line) });
  const { found, run } = await interruptible(async (signal) => {
    const found = await searchTestRuns(wanted, seeds, signal, {
      onSeed({ verdict }) {
        if (verdict === 'invalid') phases.begin('a run has failed; looking for a simpler one');
        else progress.advance(null);
      },
      onSlowRun: (seed, messages) =>
        progress.remark(`seed ${seed} is still running, with ${messages} messages so far`),
    });
    return { found, ...(await recordPlan(found.plan, signal, null)) };
  }).finally(() => progress.end());
  if (found.run.verdict !== 'valid')
    await output.keep((title) => reportOfFinding(title, found, run));
  return withPage(presentFinding(wanted.test, found, run), () => eventsOf(run), flags, output);
}

function reportOfFinding(title: string, found: TestSearchResult, run: Run): FailureReport {
  const { checkedRun, story } = found.run;
  const report = reportOfTestRun(title, testResult(checkedRun, run));
  return {
    ...report,
    lines: [...report.lines, `seed ${found.plan.seed}:`, ...story],
    replay: { format: 'json', text: formatProgramReplay(found, null) },
  };
}

function presentFinding(wanted: TestPlan, found: TestSearchResult, run: Run): CommandResult {
  const { plan, seeds, undecided, traceHash } = found;
  const { verdict, why, story, checkedRun } = found.run;
  const { json, failure, ...live } = presentResult(
    plan.test,
    testResult(checkedRun, run),
    undefined,
  );
  const evidence = { ...found.evidence, run: run.name };
  const failures =
    verdict === 'invalid'
      ? [{ seed: plan.seed, story, replay: saveReplay(formatProgramReplay(found, null), 'json') }]
      : [];
  const next = failures.flatMap(({ replay }) => [
    advice`  repeat it      ${dsys`replay ${replay}`}`,
    advice`  the cause      ${dsys`explain ${run.name}`}`,
  ]);
  const { nodes, clients, latency, rate } = plan.test;
  const pace = `${count(clients, 'client')}, ${rate} operations per second, latency ${latency.meanMs} ms`;
  const open = undecided > 0 ? `, ${undecided} without a verdict` : '';
  const text = () => [
    `WORKLOAD  ${wanted.workload}, ${count(nodes, 'node')}, simulated`,
    `FAULTS    ${wanted.faults.join(', ').replace('partition', 'split') || 'none'}`,
    `SEEDS     ${seeds} from ${wanted.seed}${open}, trace ${traceHash}`,
    `LOGS      ${run.directory}`,
    '',
    verdict === 'valid'
      ? `${verdictText(verdict)}  in ${count(seeds - undecided, 'run')}`
      : `${verdictText(verdict)}  seed ${plan.seed}: ${pace}`,
    ...(verdict === 'valid' ? [] : storyLines(story, why)),
    ...evidenceLines(evidence).map((line) => wrapped(line, 4)),
    ...[...next, advice`  every message  ${dsys`ui ${run.name} --open`}`].map(formatAdvice),
  ];
  return {
    ...live,
    json: { ...json, firstSeed: wanted.seed, seeds, undecided, traceHash, failures, evidence },
    text,
    ...(failure && {
      failure: failure.with({
        message: [`seed ${plan.seed}:`, ...story.slice(0, -1), failure.message].join('\n'),
        hint: advice`${failure.advice}; repeat it: ${dsys`replay ${failures[0]?.replay ?? ''}`}`,
      }),
    }),
  };
}

/**
 * `command`: runs the test that has called `simulate`; empty: as it was run before. `port`: for a
 * debugger.
 */
export async function replayProgram(
  saved: ProgramReplay,
  command: readonly string[],
  port: number | null,
): Promise<RecordedResult> {
  const { plan, directory } = saved;
  const locate = (word: string): string => relocated(word, saved);
  const caller = saved.caller && { ...saved.caller, args: saved.caller.args.map(locate) };
  return interruptible(async (signal) => {
    if (caller !== null)
      return replayInTest({ caller, plan: encodePlan(plan), port }, { command, directory, signal });
    const { test } = plan as SimulatedTestPlan;
    const words = command.length > 0 ? command : ['node', ...test.command.map(locate)];
    const { run, played } = await recordPlan(
      { ...(plan as SimulatedTestPlan), test: { ...test, command: scriptIn(words) } },
      signal,
      port,
    );
    return { ...played, events: eventsOf(run) };
  });
}

export function presentProgramReplay(
  file: string,
  before: ProgramReplay,
  run: RecordedResult,
): CommandResult {
  const { why, story, evidence } = run;
  const { seed } = before.plan;
  const traceHash = hashOf(run);
  const failing = failsAsBefore(before, run) ? 'fails-as-before' : 'fails-otherwise';
  const verdict = ({ valid: 'passes', invalid: failing, unknown: 'undecided' } as const)[
    run.verdict
  ];
  const words = {
    passes: 'no longer fails',
    'fails-as-before': 'still fails in the same way',
    'fails-otherwise': 'fails differently',
    undecided: 'proves nothing',
  };
  const failure = run.verdict === 'valid' ? null : { seed, message: why, story };
  const isSame = traceHash === before.traceHash;
  return {
    json: { file, seed, verdict, failure, before: { message: before.why }, traceHash, evidence },
    text: () => [
      ...storyLines(story, before.caller === null ? why : ''),
      '',
      `${verdictText(run.verdict)}  seed ${seed} ${words[verdict]}`,
      ...evidenceLines(evidence).map((line) => wrapped(line, 4)),
      `trace ${traceHash}, ${isSame ? 'as before' : 'which is another one: try all seeds again'}`,
    ],
    names: [verdict],
    exitCode: verdictCodes[run.verdict],
  };
}

/**
 * The symptom of a failed assertion is its location, which changes when the program is edited or moved; its
 * message does not. Older files may have the symptom `invalid` or `error`, so only their message can tell.
 */
function failsAsBefore(before: ProgramReplay, run: RecordedResult): boolean {
  if (run.symptom === before.symptom || run.why === before.why) return true;
  const isGeneric = before.symptom === 'invalid' || before.symptom === 'error';
  return isGeneric && withoutNumbers(run.why) === withoutNumbers(before.why);
}

function eventsOf(run: Run): RecordedResult['events'] {
  return recordedTimeline(historyOf(run)).events;
}

function wrapped(line: string, indent: number): string {
  return wrapWords(line.split(' '), { width: terminalWidth(), indent: ' '.repeat(indent) });
}

function storyLines(story: readonly string[], why: string): readonly string[] {
  return [
    ...story.map((line) => wrapped(line, 18)),
    ...(why === '' ? [] : [wrapped(oneLine(why), 4)]),
  ];
}
