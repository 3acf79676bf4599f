// `dsys sim --scenario` and `--lesson`: the steps of a file instead of random faults.

import type { PassageListener } from '../../../database/timeline/passage.ts';
import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { simulatorWith } from '../../../lab/cluster/processes/known-bugs.ts';
import { readLesson } from '../../../lab/lessons/lesson.ts';
import { scriptedLearner, teach } from '../../../lab/lessons/teach.ts';
import type { Outcome } from '../../../simulation/cluster/outcome.ts';
import {
  type Script,
  scriptOf,
  simulateScript,
} from '../../../simulation/cluster/simulated-system.ts';
import { readScenario } from '../../../verification/scenarios/scenario.ts';
import { passagePrinter } from '../../terminal/passage-view.ts';
import { paletteFor } from '../../terminal/text.ts';
import type { Output, Shown } from '../output.ts';

export interface GivenScript extends Script {
  readonly kind: 'scenario' | 'lesson';
  /** The name or path. */
  readonly word: string;
  /** A deliberate one, and the simulator that has it. */
  readonly bug?: {
    readonly name: string;
    readonly simulate: (seed: string, emit: PassageListener) => Promise<Outcome>;
  };
}

/** null: none is given. */
export async function readScript(flags: {
  readonly scenario: string | undefined;
  readonly lesson: string | undefined;
  readonly bug: string | undefined;
}): Promise<GivenScript | null> {
  const { scenario, lesson: word, bug: name } = flags;
  if (scenario !== undefined) {
    const steps = await readScenario(scenario);
    const bug = name && { name, simulate: simulatorWith(name).bind(null, steps) };
    return { ...scriptOf(steps), kind: 'scenario', word: scenario, ...(bug && { bug }) };
  }
  if (word === undefined) return null;
  const lesson = await readLesson(word);
  const play: Script['play'] = (system, emit) => teach(lesson, system, scriptedLearner(emit));
  return { ...lesson, play, kind: 'lesson', word };
}

/** Once for each seed. */
export async function shownScript(
  script: GivenScript,
  seeds: readonly string[],
  output: Output,
): Promise<Shown> {
  const { kind, name, word, bug } = script;
  const words = bug === undefined ? word : [word, '--bug', bug.name];
  const note = (line: string): void => (seeds.length === 1 ? output.note(line) : undefined);
  const emit = passagePrinter(note, paletteFor(process.stderr));
  for (const seed of seeds) {
    const { failure, traceHash } = await (bug?.simulate(seed, emit) ??
      simulateScript(script, seed, emit));
    if (failure !== null)
      throw new DsysError({
        code: 'not-as-expected',
        message: `${name}, seed ${seed}: ${failure.message}`,
        hint: advice`repeat it: ${dsys`sim --seed ${seed} --${kind} ${words}`}`,
        details: { seed },
      });
    note(`trace ${traceHash}`);
  }
  const many = seeds.length === 1 ? `seed ${seeds[0]}` : `${seeds.length} seeds from ${seeds[0]}`;
  return {
    json: { [kind]: name, seeds: seeds.length, failures: [] },
    text: () => [`PASSED  ${name}: ${many}`],
    names: [],
  };
}
