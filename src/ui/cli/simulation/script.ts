// `dsys sim --scenario` and `--lesson`: the steps of a file instead of random faults.

import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { readTemplate } from '../../../foundation/package.ts';
import { wrapWords } from '../../../foundation/wrapping.ts';
import { readLesson } from '../../../harness/lessons/lesson.ts';
import { scriptedLearner, teach } from '../../../harness/lessons/teach.ts';
import { simulatorWith } from '../../../simulation/cluster/known-bugs.ts';
import type { Failure, Outcome } from '../../../simulation/cluster/outcome.ts';
import {
  type Script,
  scriptOf,
  simulateScript,
} from '../../../simulation/cluster/simulated-system.ts';
import { runSeeds } from '../../../simulation/search/run-seeds.ts';
import type { PassageListener } from '../../../timeline/passage.ts';
import { type FailureReport, reportOfError } from '../../../verification/artifacts/artifacts.ts';
import {
  parseScenario,
  readScenario,
  type Scenario,
} from '../../../verification/scenarios/scenario.ts';
import { passagePrinter } from '../../terminal/passage-view.ts';
import { paletteFor } from '../../terminal/text.ts';
import type { ReportingOutput } from '../artifacts.ts';
import type { CommandResult } from '../output.ts';
import { timelineOfScript } from './timeline.ts';

export interface GivenScript extends Script {
  readonly kind: 'scenario' | 'lesson';
  /** The name or path of the scenario or lesson, as the user gave it. */
  readonly word: string;
  /** A deliberate bug, with a simulator that has it built in. */
  readonly bug?: {
    readonly name: string;
    readonly simulate: (seed: string, emit: PassageListener) => Promise<Outcome>;
  };
}

/** Reads the scenario or lesson that the flags name. Returns null if they name none. */
export async function readScript(flags: {
  readonly scenario: string | undefined;
  readonly lesson: string | undefined;
  readonly bug: string | undefined;
}): Promise<GivenScript | null> {
  const { scenario, lesson: word, bug: name } = flags;
  if (scenario !== undefined) return scenarioScript(await readScenario(scenario), scenario, name);
  if (word === undefined) return null;
  const lesson = await readLesson(word);
  const play: Script['play'] = (system, emit) => teach(lesson, system, scriptedLearner(emit));
  return { ...lesson, play, kind: 'lesson', word };
}

function scenarioScript(scenario: Scenario, word: string, name: string | undefined): GivenScript {
  const bug = name && { name, simulate: simulatorWith(name).bind(null, scenario) };
  return { ...scriptOf(scenario), kind: 'scenario', word, ...(bug && { bug }) };
}

function simulateOnce(script: GivenScript, seed: string, emit: PassageListener): Promise<Outcome> {
  return script.bug?.simulate(seed, emit) ?? simulateScript(script, seed, emit);
}

/** `dsys replay` of a scenario, with the seed and the bug that the file names. */
export async function replayScenario(
  file: string,
  scenario: Scenario,
  output: ReportingOutput,
): Promise<CommandResult> {
  const { seed = '1', bug } = scenario.replay ?? {};
  const emit = passagePrinter((line) => output.note(line), paletteFor(process.stderr));
  const script = scenarioScript(scenario, file, bug);
  const { failure, ticks, traceHash } = await simulateOnce(script, seed, emit);
  if (failure !== null) await output.keep((title) => reportOfScript(title, script, seed, failure));
  const verdict = failure === null ? 'passes' : 'fails';
  const failed = failure && { seed, ...failure, story: [failure.message] };
  const result =
    failure === null ? `PASSED  seed ${seed} passes` : `FAILED  seed ${seed}: ${failure.message}`;
  return {
    json: { file, seed, verdict, failure: failed, before: null, ticks, traceHash },
    text: () => [wrapWords(result, { indent: '  ' }), `trace ${traceHash}`],
    names: [verdict],
    exitCode: failure === null ? 0 : 1,
  };
}

/** Runs the script once for each seed, and formats the result. */
export async function presentScript(
  script: GivenScript,
  seeds: readonly string[],
  output: ReportingOutput,
): Promise<CommandResult> {
  const { kind, name } = script;
  const note = (line: string): void => (seeds.length === 1 ? output.note(line) : undefined);
  const emit = passagePrinter(note, paletteFor(process.stderr));
  const outcomes = runSeeds(seeds, (seed) => simulateOnce(script, seed, emit));
  for await (const { seed, failure, traceHash } of outcomes) {
    if (failure !== null) {
      await output.keep((title) => reportOfScript(title, script, seed, failure));
      throw errorOf(script, seed, failure);
    }
    note(`trace ${traceHash}`);
  }
  const many = seeds.length === 1 ? `seed ${seeds[0]}` : `${seeds.length} seeds from ${seeds[0]}`;
  return {
    json: { [kind]: name, seeds: seeds.length, failures: [] },
    text: () => [`PASSED  ${name}: ${many}`],
    names: [],
  };
}

function errorOf(
  { kind, name, word, bug }: GivenScript,
  seed: string,
  failure: Failure,
): DsysError {
  const words = bug === undefined ? word : [word, '--bug', bug.name];
  return new DsysError({
    code: 'not-as-expected',
    message: `${name}, seed ${seed}: ${failure.message}`,
    hint: advice`repeat it: ${dsys`sim --seed ${seed} --${kind} ${words}`}`,
    details: { seed },
  });
}

/**
 * Creates the failure report of a script. With a deliberate bug it has no timeline, because that simulator
 * records none.
 */
export async function reportOfScript(
  title: string,
  script: GivenScript,
  seed: string,
  failure: Failure,
): Promise<FailureReport> {
  const text = script.kind === 'scenario' ? await replayOf(script, seed) : null;
  const events = async () => (await timelineOfScript(script, seed)).events;
  return {
    ...reportOfError(title, errorOf(script, seed, failure)),
    ...(script.bug === undefined && { events }),
    ...(text !== null && { replay: { format: 'yaml', text } }),
  };
}

/**
 * Returns the scenario's text with its seed and bug added. Null if they cannot be appended, as with a JSON
 * file.
 */
async function replayOf({ word, bug }: GivenScript, seed: string): Promise<string | null> {
  const steps = readTemplate('scenario', word).text.replace(/^replay:.*(\r?\n[ \t].*)*/m, '');
  const fields = [`seed: ${seed}`, ...(bug === undefined ? [] : [`bug: ${bug.name}`])];
  const text = `${steps.trimEnd()}\nreplay: { ${fields.join(', ')} }\n`;
  return parseScenario(text, word).then(
    () => text,
    () => null,
  );
}
