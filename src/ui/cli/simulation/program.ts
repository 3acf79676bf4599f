// A user's program in the simulator: the result of `dsys test --simulate`.

import { advice, dsys } from '../../../foundation/errors.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import { count } from '../../../foundation/phrases.ts';
import { wrapWords } from '../../../foundation/wrapping.ts';
import { explainedTimeline } from '../../../harness/explain/checked-timeline.ts';
import {
  recordPlan,
  searchTestRuns,
  type TestSearchResult,
} from '../../../harness/maelstrom/simulated/search.ts';
import type { WantedTest } from '../../../harness/maelstrom/simulated/time-scales.ts';
import { type TestPlan, testableFaults, testResult } from '../../../harness/maelstrom/test-run.ts';
import { historyOf } from '../../../harness/runs/stored/history-file.ts';
import type { Run } from '../../../harness/runs/stored/runs.ts';
import {
  formatProgramReplay,
  type RecordedResult,
  saveReplay,
} from '../../../simulation/search/replay-file.ts';
import { baselineSeed } from '../../../simulation/search/target.ts';
import type { FailureReport } from '../../../verification/artifacts/artifacts.ts';
import {
  type Detail,
  describeUntestedFaults,
  evidenceLines,
  missedAllFaults,
} from '../../../verification/checkers/evidence.ts';
import { wrapResult } from '../../terminal/columns.ts';
import { RunProgress } from '../../terminal/phases.ts';
import { verdictText } from '../../terminal/text.ts';
import type { ReportingOutput } from '../artifacts.ts';
import { interruptible } from '../interrupt.ts';
import type { CommandResult } from '../output.ts';
import { checkLines, presentResult, reportOfTestRun } from '../runs/test-run.ts';
import { type PageFlags, withPage } from '../viewer.ts';
import { seedsFrom } from './request.ts';

export async function presentSearch(
  wanted: WantedTest,
  total: number,
  flags: PageFlags,
  output: ReportingOutput,
): Promise<CommandResult> {
  const phases = await output.phases();
  const { found, run } = await interruptible(async (signal) => {
    const search = (size: number): Promise<TestSearchResult> => {
      const seeds = seedsFrom(wanted.test.seed, size);
      const progress = new RunProgress(size, { phases, note: (line) => output.note(line) });
      return searchTestRuns(wanted, seeds, signal, {
        onSeed({ verdict }) {
          if (verdict === 'invalid') phases.begin('a run failed; looking for a simpler one');
          else progress.advance(null);
        },
        onSlowRun(seed, messages) {
          const run =
            seed === baselineSeed && !seeds.includes(seed)
              ? 'the baseline without faults'
              : `seed ${seed}`;
          progress.remark(`${run} is still running, with ${messages} messages so far`);
        },
      }).finally(() => progress.end());
    };
    const found = await searchUntilTested(search, total);
    return { found, ...(await recordPlan(found.plan, signal, null)) };
  });
  if (found.run.verdict !== 'valid')
    await output.keep((title) => reportOfFinding(title, found, run));
  return withPage(presentFinding(wanted.test, found, run), () => eventsOf(run), flags, output);
}

/** A search with fewer seeds than this can miss a kind of fault by chance. */
const seedsEnough = 100;

/**
 * Each seed has only some of the faults. So a search without a failure is repeated with twice the seeds until
 * each kind has taken effect in a valid run, and has no verdict if that does not happen.
 */
async function searchUntilTested(
  search: (seeds: number) => Promise<TestSearchResult>,
  seeds: number,
): Promise<TestSearchResult> {
  const found = await search(seeds);
  const { verdict, checkedRun } = found.run;
  const { faults } = found.evidence;
  const remedy = 'use more --seeds, or leave them out of --faults';
  const testable = faults && testableFaults(faults, checkedRun);
  // A single seed repeats one run, which needs only some fault.
  const why =
    seeds > 1 || missedAllFaults(testable) ? describeUntestedFaults(testable, remedy) : null;
  if (verdict !== 'valid' || why === null) return found;
  if (seeds > 1 && seeds < seedsEnough) return searchUntilTested(search, 2 * seeds);
  const unknown = { verdict: 'unknown', why } as const;
  const checked = { ...checkedRun.checked, ...unknown };
  const run = { ...found.run, ...unknown, story: [], checkedRun: { ...checkedRun, checked } };
  return { ...found, run };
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
  // Take warnings about the program's output, such as an extra field, from this one run. They are
  // the same for most seeds.
  const warnings = checkedRun.findings.warnings ?? [];
  const evidence = { ...found.evidence, run: run.name, warnings };
  const failures =
    verdict === 'invalid'
      ? [{ seed: plan.seed, story, replay: saveReplay(formatProgramReplay(found, null), 'json') }]
      : [];
  const next = [
    ...failures.map(({ replay }) => advice`  repeat it      ${dsys`replay ${replay}`}`),
    ...(verdict === 'valid' ? [] : [advice`  the cause      ${dsys`explain ${run.name}`}`]),
  ];
  const { nodes, clients, latency, rate } = plan.test;
  const pace = `${count(clients, 'client')}, ${rate} operations per second, latency ${latency.meanMs} ms`;
  const open = undecided > 0 ? `, ${undecided} without a verdict` : '';
  const text = (detail: Detail) => [
    `WORKLOAD  ${wanted.workload}, ${count(nodes, 'node')}, simulated`,
    `FAULTS    ${wanted.faults.join(', ').replace('partition', 'split') || 'none'}`,
    ...checkLines(wanted),
    `SEEDS     ${seeds} from ${wanted.seed}${open}, trace ${traceHash}`,
    `LOGS      ${run.directory}`,
    '',
    verdict === 'valid'
      ? `${verdictText(verdict)}  in ${count(seeds - undecided, 'run')}`
      : `${verdictText(verdict)}  seed ${plan.seed}: ${pace}`,
    ...(verdict === 'valid' ? [] : storyLines(story, why)),
    // For a failure, show the evidence of that one run, as `dsys explain` and the page do.
    ...evidenceLines(verdict === 'valid' ? evidence : checkedRun.checked.evidence, detail).map(
      (line) => wrapWords(line, { indent: '    ' }),
    ),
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

export function eventsOf(run: Run): RecordedResult['events'] {
  return explainedTimeline(historyOf(run));
}

export function storyLines(story: readonly string[], why: string): readonly string[] {
  return [
    ...story.map((line) => wrapWords(line, { indent: ' '.repeat(18) })),
    ...(why === '' ? [] : [wrapResult(why)]),
  ];
}
