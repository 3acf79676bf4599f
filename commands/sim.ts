// `dsys sim`: runs simulated clusters, one per seed, and checks all guarantees. Exit code 0 if they
// hold, 1 if one is violated.

import { expectDirectory } from '../src/cluster/lifecycle/up-plan.ts';
import { adviceText } from '../src/foundation/errors.ts';
import { count } from '../src/foundation/phrases.ts';
import { generateAnyPlan, memberModes } from '../src/simulation/cluster/plans/generate-plan.ts';
import { nodesRange } from '../src/simulation/cluster/plans/plan-file.ts';
import {
  summaryOf,
  type Totals,
  totalsOf,
  uncoveredEvents,
} from '../src/simulation/cluster/run-totals.ts';
import { type ReportingOutput, withArtifacts } from '../src/ui/cli/artifacts.ts';
import { DsysCommand, Flags, type FlagsOf, type Input } from '../src/ui/cli/command.ts';
import { artifactsFlag, numberFlag, timeFlag } from '../src/ui/cli/flags.ts';
import { type CommandResult, noOutput } from '../src/ui/cli/output.ts';
import { type ExplainedFailure, explainFailures } from '../src/ui/cli/simulation/explain.ts';
import { keepFailedSeeds, reportOfPlan } from '../src/ui/cli/simulation/failure-reports.ts';
import {
  generatorOf,
  parseSimulatedTime,
  requestOf,
  type SimRequest,
} from '../src/ui/cli/simulation/request.ts';
import { serveWorker, simulateSeeds } from '../src/ui/cli/simulation/run.ts';
import {
  type GivenScript,
  presentScript,
  readScript,
  reportOfScript,
} from '../src/ui/cli/simulation/script.ts';
import {
  outcomeText,
  timelineOfPlan,
  timelineOfScript,
} from '../src/ui/cli/simulation/timeline.ts';
import {
  finishedSource,
  pageFlag,
  pageLines,
  serveViewer,
  viewerFlags,
  writePage,
} from '../src/ui/cli/viewer.ts';
import {
  coverageLines,
  failureLines,
  formatCount,
  timeLine,
} from '../src/ui/terminal/simulation-view.ts';
import { paletteFor } from '../src/ui/terminal/text.ts';

export default class Sim extends DsysCommand<typeof Sim> {
  static override summary = 'search for bugs in dsys itself, in deterministic simulation';
  static override group = 'prove';
  static override flags = {
    seed: Flags.string({ description: 'first seed (default: a random one, which is printed)' }),
    seeds: numberFlag({ description: 'number of seeds (default 1)', min: 1, max: 1_000_000 })(),
    nodes: numberFlag({ description: 'nodes per cluster (default 3 or 5)', ...nodesRange })(),
    duration: timeFlag({
      description: 'how long the faults last, in simulated time (default 30s)',
      parse: async (text) => parseSimulatedTime(text),
    }),
    members: Flags.option({ options: memberModes })({
      description: 'fixed: no node joins, leaves or is replaced',
      default: 'drawn' as const,
    }),
    consensus: Flags.option({ options: ['raft', 'pbft'] as const })({
      description: 'how the nodes agree; with pbft, some of them lie',
      default: 'raft' as const,
    }),
    scenario: Flags.string({
      description: 'play this scenario instead of random faults; see dsys play',
      helpValue: 'FILE',
    }),
    bug: Flags.string({
      description: 'play the scenario on nodes with this bug of dsys up, without invariants',
      helpValue: 'NAME',
      dependsOn: ['scenario'],
      exclusive: ['ui', 'html'],
    }),
    lesson: Flags.string({
      description: 'play this lesson without its task; see dsys learn',
      helpValue: 'FILE',
      exclusive: ['scenario'],
    }),
    trace: Flags.string({
      description: 'write every step to this file; for one seed',
      helpValue: 'FILE',
    }),
    workers: numberFlag({
      description: 'number of processes (default: one per core)',
      min: 1,
      max: 256,
    })(),
    shrink: numberFlag({
      description: 'number of runs to simplify a failure; 0 for none',
      min: 0,
      max: 100_000,
    })({ default: 300 }),
    out: Flags.string({
      description: 'directory for the plans of failed seeds',
      helpValue: 'DIR',
      default: '.',
    }),
    ui: Flags.boolean({
      description: 'show the run of one seed as a page, until Ctrl-C',
      exclusive: ['seeds', 'trace'],
    }),
    ...viewerFlags(['ui']),
    html: pageFlag({ exclusive: ['ui', 'seeds', 'trace'] }),
    ...artifactsFlag,
    'as-worker': Flags.boolean({ hidden: true, description: 'seeds on stdin, reports on stdout' }),
  };
  static override completions = { scenario: 'scenarios', lesson: 'lessons' } as const;
  static override examples = [
    '<%= config.bin %> sim --seeds 20',
    '<%= config.bin %> sim --seed 7 --ui',
    '<%= config.bin %> sim --scenario lost-leader --seed 7 --html page.html',
  ];

  async execute({ flags, output }: Input<typeof Sim>): Promise<CommandResult> {
    if (flags['as-worker']) {
      await serveWorker(generatorOf(flags), output);
      return noOutput;
    }
    const request = requestOf(flags);
    const script = await readScript(flags);
    const title = script === null ? 'sim' : `sim ${script.name}`;
    return withArtifacts({ title, flags, output }, (output) =>
      simulate(request, script, flags, output),
    );
  }
}

async function simulate(
  request: SimRequest,
  script: GivenScript | null,
  flags: FlagsOf<typeof Sim>,
  output: ReportingOutput,
): Promise<CommandResult> {
  if (flags.ui || flags.html !== undefined) return showRun(request, script, flags, output);
  if (script !== null) return presentScript(script, request.seeds, output);
  expectDirectory(request.out, '--out');
  const startedAt = performance.now();
  const reports = await simulateSeeds(request, output);
  const elapsedMs = performance.now() - startedAt;
  const totals = totalsOf(reports);
  const failures = await explainFailures(totals.failed, request, output);
  await keepFailedSeeds(failures, request, output);
  return presentSim({ request, totals, elapsedMs, failures });
}

/**
 * The fewest seeds for which missing coverage is meaningful. With fewer, many events are missing by chance.
 */
const coverageSeedsMin = 100;

interface SimResult {
  readonly request: SimRequest;
  readonly totals: Totals;
  readonly elapsedMs: number;
  readonly failures: readonly ExplainedFailure[];
}

function presentSim(result: SimResult): CommandResult {
  const { request, totals, elapsedMs, failures } = result;
  const { seeds, ticks, simulatedMs, traceHash, coverage } = totals;
  return {
    json: {
      seeds,
      firstSeed: request.seeds[0],
      failures: failures.map(failureJson),
      ticks,
      traceHash,
      simulatedMs,
      elapsedMs: Math.round(elapsedMs),
      coverage,
      uncovered: uncoveredEvents(coverage),
      ...generatedPlanOf(request),
    },
    text: () => textOf(result),
    names: failures.map(({ seed }) => seed),
    exitCode: failures.length === 0 ? 0 : 1,
  };
}

/** The plan, if there is only one seed. */
function generatedPlanOf({ seeds: [seed = '', ...others], generator }: SimRequest): object {
  return others.length > 0 ? {} : { plan: summaryOf(generateAnyPlan(seed, generator)) };
}

function failureJson({
  commands,
  sizes,
  shrunk: _words,
  plan: _plan,
  ...facts
}: ExplainedFailure): object {
  return { ...facts, shrunk: sizes, command: adviceText(commands[0] ?? '') };
}

function textOf({ totals, elapsedMs, failures, request }: SimResult): readonly string[] {
  const palette = paletteFor(process.stdout);
  const { ticks, simulatedMs, traceHash, coverage } = totals;
  const uncovered = uncoveredEvents(coverage);
  const hole = `! ${count(uncovered.length, 'expected event')} never happened`;
  const coverageShown = [
    ...coverageLines({ coverage, uncovered }, palette),
    ...(uncovered.length === 0 ? [] : [palette.yellow(hole)]),
    '',
  ];
  return [
    ...failures.flatMap((failure) => [...failureLines(failure, palette), '']),
    ...(request.seeds.length < coverageSeedsMin ? [] : coverageShown),
    verdictLine(failures.length, request, palette),
    timeLine({ ticks, simulatedMs, elapsedMs }),
    `trace ${traceHash}`,
  ];
}

function verdictLine(
  failures: number,
  { seeds }: SimRequest,
  { bold, green, red }: ReturnType<typeof paletteFor>,
): string {
  const [first] = seeds;
  const which =
    seeds.length === 1 ? `seed ${first}` : `${formatCount(seeds.length)} seeds from ${first}`;
  if (failures === 0) return `${bold(green('PASSED'))}  ${which}: all guarantees hold`;
  return `${bold(red('FAILED'))}  ${which}: ${failures} failed`;
}

/** Shows a simulated run as a page, or writes it to a file. */
async function showRun(
  { seeds: [seed = ''], generator }: SimRequest,
  script: GivenScript | null,
  flags: FlagsOf<typeof Sim>,
  output: ReportingOutput,
): Promise<CommandResult> {
  output.note(`simulating seed ${seed}`);
  const { outcome, events } = await (script === null
    ? timelineOfPlan(generateAnyPlan(seed, generator))
    : timelineOfScript(script, seed));
  const { failure, ticks, traceHash } = outcome;
  const text = outcomeText(outcome);
  if (failure !== null)
    await output.keep((title) =>
      script === null
        ? reportOfPlan(generateAnyPlan(seed, generator), failure, [])
        : reportOfScript(title, script, seed, failure),
    );
  const { html } = flags;
  if (html === undefined) return serveViewer(finishedSource(events), flags, output);
  await writePage(html, `${script?.name ?? 'dsys'}, seed ${seed}`, events);
  const failures = failure === null ? [] : [{ seed, ...failure, story: [text] }];
  return {
    json: { seeds: 1, firstSeed: seed, failures, ticks, traceHash, html },
    text: () => [
      `${failure === null ? 'PASSED' : 'FAILED'}  seed ${seed}: ${text}`,
      ...pageLines(html),
    ],
    names: [html],
    exitCode: failures.length,
  };
}
