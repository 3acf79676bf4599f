// `dsys play SCENARIO`: runs a scenario on the running cluster, or on one of its own, and says what each
// step shows. Exit code 1 if an expectation is not met, 2 if it has tested too little.

import { type Cluster, kindOf } from '../src/cluster/cluster.ts';
import { withTemporaryCluster } from '../src/cluster/lifecycle/temporary-cluster.ts';
import { assertNotInterrupted } from '../src/cluster/wait-until.ts';
import { advice, DsysError, dsys, usageError } from '../src/foundation/errors.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { templateNames } from '../src/foundation/package.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { partsOfCluster } from '../src/harness/explain/failure-reports.ts';
import { TimelineCollector } from '../src/harness/inspection/timelines.ts';
import { expectPlayable, withLiveSystem } from '../src/harness/runs/live-system.ts';
import type { PassageListener } from '../src/timeline/passage.ts';
import { type VerdictFacts, withVerdict } from '../src/timeline/verdict.ts';
import { type ReportingOutput, withArtifacts } from '../src/ui/cli/artifacts.ts';
import { openForWriting } from '../src/ui/cli/cluster/attached.ts';
import { Args, DsysCommand, Flags, type FlagsOf, type Input } from '../src/ui/cli/command.ts';
import { artifactsFlag, clusterFlag, confirmLoadFlag, verboseFlag } from '../src/ui/cli/flags.ts';
import { withProgress } from '../src/ui/cli/interrupt.ts';
import { type CommandResult, verdictCodes } from '../src/ui/cli/output.ts';
import { pageFlag, pageLines, writePage } from '../src/ui/cli/viewer.ts';
import { columns } from '../src/ui/terminal/columns.ts';
import { passagePrinter } from '../src/ui/terminal/passage-view.ts';
import { askText, canAsk, confirmOrRefuse } from '../src/ui/terminal/prompts.ts';
import { paletteFor } from '../src/ui/terminal/text.ts';
import type { FailureReport } from '../src/verification/artifacts/artifacts.ts';
import {
  describeUntestedFaults,
  type Evidence,
  evidenceLines,
  remedyForOwnFaults,
} from '../src/verification/checkers/evidence.ts';
import { playScenario } from '../src/verification/scenarios/player.ts';
import { readScenario, type Scenario } from '../src/verification/scenarios/scenario.ts';

const startMsMax = 60_000;

export default class Play extends DsysCommand<typeof Play> {
  static override summary = 'run a scripted scenario of faults and expected results';
  static override group = 'prove';
  static override args = {
    scenario: Args.string({
      name: 'SCENARIO',
      ignoreStdin: true,
      description: 'a YAML file, or the name of a scenario (default: list them)',
    }),
  };
  static override flags = {
    ...clusterFlag,
    step: Flags.boolean({ description: 'wait for Enter after each step' }),
    fresh: Flags.boolean({
      description: 'play on a new cluster, and remove it afterwards',
      exclusive: ['name'],
    }),
    html: pageFlag(),
    ...confirmLoadFlag,
    ...artifactsFlag,
    ...verboseFlag,
  };
  static override completions = { scenario: 'scenarios' } as const;
  static override examples = [
    '<%= config.bin %> play lost-leader',
    '<%= config.bin %> play split-and-merge --fresh --step',
  ];

  async execute({ args, flags, output }: Input<typeof Play>): Promise<CommandResult> {
    if (args.scenario === undefined) return presentNames(templateNames('scenario'));
    if (flags.step && !canAsk()) throw noTerminal();
    const scenario = await readScenario(args.scenario);
    const next = nextTo(args.scenario);
    return withArtifacts({ title: `play ${scenario.name}`, flags, output }, async (output) => {
      const startedAt = performance.now();
      const played = await play(scenario, flags, output);
      const elapsedMs = Math.round(performance.now() - startedAt);
      return shown(scenario, played, { elapsedMs, html: flags.html, next });
    });
  }
}

interface Played {
  /** The texts of the steps that were run. */
  readonly steps: readonly string[];
  readonly evidence: Evidence;
}

function shown(
  { name }: Scenario,
  { steps, evidence }: Played,
  { elapsedMs, html, next }: { elapsedMs: number; html: string | undefined; next: string },
): CommandResult {
  const { verdict, why } = verdictOfEvidence(evidence);
  const passed = verdict === 'valid';
  const word = passed ? 'PASSED' : 'UNKNOWN';
  return {
    json: { scenario: name, passed, verdict, why, steps, elapsedMs, html, evidence },
    text: (detail) => [
      `${word.padEnd(7)} ${name}: ${steps.length} steps in ${formatDuration(elapsedMs)}`,
      ...[...(why === undefined ? [] : [why]), ...evidenceLines(evidence, detail)].map(
        (line) => `        ${line}`,
      ),
      ...pageLines(html),
      formatAdvice(advice`TRY     ${dsys`play ${next} --fresh`}`),
    ],
    names: [],
    exitCode: verdictCodes[verdict],
  };
}

/** Runs the scenario. The page is written even if it fails. */
async function play(
  scenario: Scenario,
  flags: FlagsOf<typeof Play>,
  output: ReportingOutput,
): Promise<Played> {
  const existing = flags.fresh ? null : await openForWriting(flags.name, output);
  if (existing !== null && kindOf(existing) === 'attached' && !flags.yes)
    await confirmOrRefuse(
      `overwrite the keys that the scenario uses in the attached cluster ${existing.paths.name}?`,
      dsys`play SCENARIO --name ${existing.paths.name} --yes`,
    );
  const steps: string[] = [];
  const print = passagePrinter((line) => output.note(line), paletteFor(process.stderr));
  await using collector = new TimelineCollector();
  const evidence = await withProgress(output, startMsMax, async (limit, progress) => {
    const emit: PassageListener = async (passage) => {
      assertNotInterrupted(limit);
      print(passage);
      await collector.catchUp(passage);
      if (passage.kind !== 'step') return;
      steps.push(passage.text);
      if (flags.step) await askText('Enter: next step', limit.signal);
    };
    const playOn = async (cluster: Cluster): Promise<Evidence> => {
      await expectPlayable(cluster, scenario.steps);
      if (flags.html !== undefined || output.keepsArtifacts) await collector.begin(cluster);
      const playing = withLiveSystem(
        cluster,
        (system) => playScenario(scenario, system, emit, { isFresh: flags.fresh }),
        limit,
      );
      const verdict = await playing.then(verdictOfEvidence, verdictOfError);
      const events = () => withVerdict(collector.events, verdict);
      const parts = () => ({ events, ...partsOfCluster(cluster) });
      await playing.then(
        (evidence) => keepIdle(evidence, parts, output),
        (cause) => output.keepError(cause, parts),
      );
      if (flags.html !== undefined)
        await writePage(flags.html, scenario.name, events(), parts().configuration);
      return playing;
    };
    if (existing !== null) return playOn(existing);
    const wanted = {
      nodes: scenario.nodes,
      consensus: scenario.consensus ?? 'raft',
      ...scenario.regions,
    };
    return withTemporaryCluster('play', wanted, { limit, progress }, playOn);
  });
  return { steps, evidence };
}

async function keepIdle(
  evidence: Evidence,
  parts: () => Partial<FailureReport>,
  output: ReportingOutput,
): Promise<void> {
  const { why } = verdictOfEvidence(evidence);
  if (why === undefined) return;
  const lines = [why, ...evidenceLines(evidence)];
  await output.keep((title) => ({ title, verdict: 'unknown', lines, ...parts() }));
}

function verdictOfEvidence(evidence: Evidence): VerdictFacts {
  const lines = evidenceLines(evidence);
  const why =
    evidence.checked === 0
      ? 'no step expects anything, so nothing was checked; add a step with `expect`, or a `wait`'
      : describeUntestedFaults(evidence.faults, remedyForOwnFaults);
  return {
    ...(why === null ? { verdict: 'valid' } : { verdict: 'unknown', why }),
    evidence: lines,
  };
}

/** Converts an error to a verdict. Only an unmet expectation says something about the cluster. */
function verdictOfError(cause: unknown): VerdictFacts {
  const isUnmet = cause instanceof DsysError && cause.code === 'not-as-expected';
  return { verdict: isUnmet ? 'invalid' : 'unknown', why: String(Object(cause).message) };
}

/** The scenario after this one in the list. */
function nextTo(word: string): string {
  const names = templateNames('scenario');
  return names[(names.indexOf(word) + 1) % names.length] ?? 'lost-leader';
}

function noTerminal(): DsysError {
  return usageError('--step waits for Enter, but this is not a terminal', 'leave out --step');
}

function presentNames(names: readonly string[]): CommandResult {
  const text = async (): Promise<readonly string[]> => {
    // Scripts get the bare names.
    if (!process.stdout.isTTY) return names;
    const rows = await Promise.all(
      names.map(async (name) => ({ ...(await readScenario(name)), name })),
    );
    const table = await columns(rows, [
      { title: 'SCENARIO', cell: ({ name }) => name },
      { title: 'WHAT IT SHOWS', cell: ({ about }) => about, wraps: true },
    ]);
    return [...table, '', formatAdvice(advice`play one: ${dsys`play lost-leader --fresh --step`}`)];
  };
  return { json: { scenarios: names }, text, names };
}
