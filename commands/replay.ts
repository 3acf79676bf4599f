// `dsys replay FILE`: repeats a simulated run. Exit code 0 if it passes, 1 if it fails.

import { readGivenFile, writeGivenFile } from '../src/foundation/atomic-files.ts';
import { DsysError } from '../src/foundation/errors.ts';
import { refuseStrayInJson } from '../src/foundation/input/text-file.ts';
import { TimelineObserver } from '../src/simulation/cluster/observers/timeline.ts';
import type { Plan } from '../src/simulation/cluster/plans/plan.ts';
import {
  type ExpectedFailure,
  parseReplayFile,
} from '../src/simulation/cluster/plans/plan-file.ts';
import { isAlike } from '../src/simulation/cluster/plans/shrink-plan.ts';
import { summaryOf } from '../src/simulation/cluster/run-totals.ts';
import { awaitDebugger, parseCase } from '../src/simulation/search/replay-file.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { numberFlag } from '../src/ui/cli/flags.ts';
import type { Shown } from '../src/ui/cli/output.ts';
import { type ExplainedRun, runWithEventLog } from '../src/ui/cli/simulation/explain.ts';
import { replayCase, shownCase } from '../src/ui/cli/simulation/program.ts';
import { runPlan } from '../src/ui/cli/simulation/run.ts';
import { pageFlag, viewerFlags, withPage } from '../src/ui/cli/viewer.ts';
import { failureLines, planLines, timeLine } from '../src/ui/terminal/simulation-view.ts';
import { paletteFor } from '../src/ui/terminal/text.ts';

export default class Replay extends DsysCommand<typeof Replay> {
  static override summary = 'repeat a failed simulation exactly, from its replay file';
  static override description =
    'The file of a failed program runs that program or its test again. COMMAND replaces the ' +
    'command in the file.';
  static override usage = 'replay FILE [FLAGS] [-- COMMAND...]';
  static override group = 'results';
  static override args = {
    file: Args.string({
      name: 'FILE',
      required: true,
      ignoreStdin: true,
      description: 'file that a simulation wrote for a failed seed',
    }),
    command: Args.string({
      name: 'COMMAND',
      multiple: true,
      ignoreStdin: true,
      description: 'runs your test or program',
    }),
  };
  static override flags = {
    trace: Flags.string({ description: 'write every step to this file', helpValue: 'FILE' }),
    ui: Flags.boolean({ description: 'show the run as a page, until Ctrl-C' }),
    ...viewerFlags(['ui']),
    html: pageFlag(),
    inspect: Flags.boolean({ description: 'wait for a debugger before the run begins' }),
    'inspect-port': numberFlag({
      description: 'port for the debugger (default 9229; 0: a free one)',
      min: 0,
      max: 65_535,
    })({ dependsOn: ['inspect'] }),
  };
  static override completions = { command: 'files' } as const;
  static override examples = [
    '<%= config.bin %> replay sim-2.json',
    '<%= config.bin %> replay sim-2.json --ui',
  ];

  async execute({ args, flags, output }: Input<typeof Replay>): Promise<Shown> {
    const { file, command = [] } = args;
    const text = readGivenFile(file, 'the file of a failed seed');
    refuseStrayInJson(text, file);
    const port = flags.inspect ? (flags['inspect-port'] ?? 9229) : null;
    const saved = parseCase(text, file);
    if (saved !== null) {
      const run = await replayCase(saved, [command].flat(), port);
      if (flags.trace !== undefined) writeGivenFile(flags.trace, `${run.trace}\n`);
      return withPage(shownCase(file, saved, run), () => run.events, flags, output);
    }
    const { plan, failure: before, story: about } = parseReplayFile(text, file);
    const message = `${file} takes no command`;
    if (command.length > 0) throw new DsysError({ code: 'usage', message, hint: 'leave it out' });
    if (port !== null) awaitDebugger(port);
    const startedAt = performance.now();
    const run = await runWithEventLog(plan, { trace: flags.trace ?? null });
    const elapsedMs = performance.now() - startedAt;
    const shown = shownReplay({ file, about, before, plan, run, elapsedMs });
    return withPage(shown, () => eventsOf(plan), flags, output);
  }
}

async function eventsOf(plan: Plan): Promise<TimelineObserver['events']> {
  const timeline = new TimelineObserver(plan);
  await runPlan(plan, { observers: [timeline] });
  return timeline.events;
}

interface ReplayResult {
  readonly file: string;
  /** Description in the file. */
  readonly about: string;
  /** The failure at the time when the file was written. */
  readonly before: ExpectedFailure | null;
  readonly plan: Plan;
  readonly run: ExplainedRun;
  readonly elapsedMs: number;
}

type Verdict = 'passes' | 'fails' | 'fails-as-before' | 'fails-otherwise';

function shownReplay(result: ReplayResult): Shown {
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
