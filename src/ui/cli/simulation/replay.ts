// `dsys replay`: repeats the run of a replay file of any kind, and says whether it still fails.

import { jsonObjectIn, readGivenFile, writeGivenFile } from '../../../foundation/atomic-files.ts';
import { advice, dsys, usageError } from '../../../foundation/errors.ts';
import { refuseStrayInJson } from '../../../foundation/input/text-file.ts';
import type { Plan } from '../../../simulation/cluster/plans/plan.ts';
import {
  type ExpectedFailure,
  type PlanFile,
  parsePlanFile,
} from '../../../simulation/cluster/plans/plan-file.ts';
import { isAlike } from '../../../simulation/cluster/plans/shrink-plan.ts';
import { summaryOf } from '../../../simulation/cluster/run-totals.ts';
import { awaitDebugger } from '../../../simulation/runtime/debugger.ts';
import { type ProgramReplay, parseProgramReplay } from '../../../simulation/search/replay-file.ts';
import { withTestName } from '../../../timeline/program-timeline.ts';
import { parseScenario, type Scenario } from '../../../verification/scenarios/scenario.ts';
import { failureLines, planLines, timeLine } from '../../terminal/simulation-view.ts';
import { paletteFor } from '../../terminal/text.ts';
import type { ReportingOutput } from '../artifacts.ts';
import type { CommandResult } from '../output.ts';
import { type PageFlags, withPage } from '../viewer.ts';
import { type ExplainedRun, runWithEventLog } from './explain.ts';
import { reportOfPlan } from './failure-reports.ts';
import { presentProgramReplay, replayProgram } from './program-replay.ts';
import { replayScenario } from './script.ts';
import { timelineOfPlan } from './timeline.ts';

/** The faults of a user's program, the plan of `dsys sim`, or the scenario of a failed `check()`. */
type ReplayFile =
  | ProgramReplay
  | (PlanFile & { readonly kind: 'cluster' })
  | { readonly kind: 'scenario'; readonly scenario: Scenario };

interface ReplayOptions {
  /** The command to run instead of the one in the replay file, when a program is replayed. */
  readonly command: readonly string[];
  /** The port on which to wait for a debugger, or null for none. */
  readonly port: number | null;
  readonly flags: PageFlags & { readonly trace: string | undefined };
}

export async function replay(
  file: string,
  { command, port, flags }: ReplayOptions,
  output: ReportingOutput,
): Promise<CommandResult> {
  const saved = await readReplayFile(file);
  if (saved.kind === 'program') {
    const run = await replayProgram(saved, command, port);
    const { verdict, why, story } = run;
    const trace = run.fullTrace ?? run.trace;
    if (flags.trace !== undefined) writeGivenFile(flags.trace, `${trace}\n`);
    const events = withTestName(run.events, saved.caller);
    if (verdict !== 'valid')
      await output.keep((title) => ({
        title,
        verdict,
        trace,
        lines: [why, ...story],
        events: () => events,
        replay: { format: 'json', text: readGivenFile(file, 'a replay file') },
      }));
    return withPage(
      presentProgramReplay(file, { before: saved, command }, run),
      () => events,
      flags,
      output,
    );
  }
  const message = `${file} takes no command`;
  if (command.length > 0) throw usageError(message, 'leave it out');
  if (saved.kind === 'scenario') refuseViews(file, saved.scenario, flags);
  if (port !== null) awaitDebugger(port);
  if (saved.kind === 'scenario') return replayScenario(file, saved.scenario, output);
  const { plan, failure: before, story: about } = saved;
  const startedAt = performance.now();
  const run = await runWithEventLog(plan, { trace: flags.trace ?? null });
  const elapsedMs = performance.now() - startedAt;
  const { failure, story } = run;
  if (failure !== null)
    await output.keep((title) => ({ ...reportOfPlan(plan, failure, story), title }));
  const shown = presentReplay({ file, about, before, plan, run, elapsedMs });
  return withPage(shown, async () => (await timelineOfPlan(plan)).events, flags, output);
}

/** Rejects with `config-invalid`, which names what is wrong in the file. */
async function readReplayFile(path: string): Promise<ReplayFile> {
  const text = readGivenFile(path, 'the file of a failed seed');
  if (/\.ya?ml$/i.test(path))
    return { kind: 'scenario', scenario: await parseScenario(text, path) };
  refuseStrayInJson(text, path);
  if (jsonObjectIn(text)?.caller !== undefined) return parseProgramReplay(text, path);
  return { kind: 'cluster', ...parsePlanFile(text, path) };
}

function refuseViews(file: string, { replay }: Scenario, flags: ReplayOptions['flags']): void {
  if (!flags.ui && flags.html === undefined && flags.trace === undefined) return;
  const watch = dsys`sim --ui --seed ${replay?.seed ?? 1} --scenario ${file}`;
  throw usageError(
    '--ui, --html and --trace do not work with the replay of a scenario',
    advice`watch it on nodes without a deliberate bug: ${watch}`,
  );
}

interface ReplayResult {
  readonly file: string;
  /** The description of the failure that the replay file contains. */
  readonly about: string;
  /** The failure at the time when the file was written. */
  readonly before: ExpectedFailure | null;
  readonly plan: Plan;
  readonly run: ExplainedRun;
  readonly elapsedMs: number;
}

type Verdict = 'passes' | 'fails' | 'fails-as-before' | 'fails-otherwise';

function presentReplay(result: ReplayResult): CommandResult {
  const { file, plan, before, run } = result;
  const { ticks, traceHash, failure, story } = run;
  const verdict = verdictOf(result);
  return {
    json: {
      file,
      seed: plan.seed,
      verdict,
      failure: failure && { seed: plan.seed, ...failure, story },
      before,
      ticks,
      traceHash,
    },
    text: () => textOf(result, verdict),
    names: [verdict],
    exitCode: failure === null ? 0 : 1,
  };
}

function verdictOf({ before, run: { failure } }: ReplayResult): Verdict {
  if (failure === null) return 'passes';
  if (before === null) return 'fails';
  return isAlike(before, failure) ? 'fails-as-before' : 'fails-otherwise';
}

function textOf(result: ReplayResult, verdict: Verdict): readonly string[] {
  const { plan, run, elapsedMs, about } = result;
  const { failure, story, ticks, simulatedMs, traceHash } = run;
  const palette = paletteFor(process.stdout);
  const facts = { seed: plan.seed, story, shrunk: null, commands: [] };
  return [
    ...planLines(summaryOf(plan), palette),
    ...(about === '' ? [] : [`${palette.bold('ABOUT')} ${about}`]),
    '',
    ...(failure === null ? [] : [...failureLines({ ...failure, ...facts }, palette), '']),
    verdictLine(result, verdict),
    timeLine({ ticks, simulatedMs, elapsedMs }),
    `trace ${traceHash}`,
  ];
}

function verdictLine({ before, file }: ReplayResult, verdict: Verdict): string {
  const { bold, green, red } = paletteFor(process.stdout);
  const then =
    before === null ? '' : `; it previously failed with ${before.kind}, ${before.invariant}`;
  const words = {
    passes: `${bold(green('PASSED'))}  ${file} passes${then}`,
    fails: `${bold(red('FAILED'))}  ${file} fails`,
    'fails-as-before': `${bold(red('FAILED'))}  ${file} still fails in the same way`,
    'fails-otherwise': `${bold(red('FAILED'))}  ${file} fails differently${then}`,
  };
  return words[verdict];
}
