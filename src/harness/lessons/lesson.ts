// A lesson as data: questions about a cluster, and a task. Both consist of the steps of scenarios.
//
// A file does not say which choice is right. Each choice names a result that the steps of the proof could
// have, and the right one is the result that they expect. The steps are checked whenever they run, so a
// lesson cannot teach a wrong answer.

import { type ConflictRules, conflictPolicies } from '../../core/model/control-row.ts';
import { type Command, commandIn } from '../../foundation/errors.ts';
import { readYaml, type YamlValue } from '../../foundation/home/yaml.ts';
import { readTemplate, templateNames } from '../../foundation/package.ts';
import { roles } from '../../verification/scenarios/bindings.ts';
import {
  headingKeys,
  headingOf,
  proseKeys,
  type ScenarioHeader,
  type Step,
  StepReader,
} from '../../verification/scenarios/scenario.ts';

export interface Lesson extends ScenarioHeader {
  /** The name of a lesson of dsys, or the absolute path of a file. */
  readonly id: string;
  readonly conflicts: ConflictRules;
  readonly questions: readonly Question[];
  readonly task: Task;
}

export interface Question {
  /** The steps that run before the question is asked. */
  readonly before: readonly Step[];
  readonly ask: string;
  readonly choices: readonly string[];
  /** The number of the right choice, from 1. */
  readonly right: number;
  readonly proof: readonly Step[];
  readonly why: string;
  readonly read: string;
}

interface Task {
  /** The steps that prepare the cluster. The learner does not see them. */
  readonly before: readonly Step[];
  readonly text: string;
  readonly tools: readonly Command[];
  readonly solution: readonly Command[];
  /**
   * The steps that check the task. The `why` of the first one that fails tells the learner what is missing.
   */
  readonly check: readonly Step[];
}

/** Reads a lesson, given its name, its number or a path. */
export function readLesson(word: string): Promise<Lesson> {
  const numbered = /^\d+$/.test(word) ? templateNames('lesson')[Number(word) - 1] : undefined;
  const { id, text, file } = readTemplate('lesson', numbered ?? word);
  return parseLesson(text, file, id);
}

/** Throws `config-invalid` with the line, what is wrong there, and what was probably meant. */
export async function parseLesson(text: string, file: string, id = file): Promise<Lesson> {
  const root = await readYaml(text, file, {
    hint: 'see templates/lessons for examples',
    proseKeys: [...proseKeys, 'ask', 'choices', 'read', 'do'],
  });
  root.expectKeys([...headingKeys, 'conflicts', 'questions', 'task'], 'a lesson with `questions`');
  const heading = headingOf(root, file);
  const nodes = Array.from({ length: heading.nodes }, (_, at) => `node${at + 1}`);
  const zones = heading.regions?.zones.map((zone) => `zone=${zone}`) ?? [];
  const reader = new StepReader([...roles, 'all', ...nodes, ...zones]);
  const policy = root.maybe('conflicts')?.oneOf(conflictPolicies);
  const questions = root.at('questions').items('a list of questions');
  return {
    ...heading,
    id,
    conflicts: policy === undefined ? {} : { '': policy },
    questions: questions.map((question) => questionOf(question, reader)),
    task: taskOf(root.at('task'), reader),
  };
}

function questionOf(found: YamlValue, reader: StepReader): Question {
  found.expectKeys(['before', 'ask', 'choices', 'proof', 'why', 'read'], 'a question with `ask`');
  const before = stepsBefore(found, reader);
  const ask = reader.prose(found.at('ask'));
  const choices = choicesOf(found.at('choices'), reader);
  const proof = claims(found.at('proof'), reader);
  const proved = proof.flatMap(({ options }) => options.expect?.[0] ?? []).join(', ');
  if (!choices.has(proved))
    found.at('choices').fail('no choice is what the proof expects', `add \`- ${proved}: TEXT\``);
  return {
    before,
    ask,
    choices: [...choices.values()],
    right: [...choices.keys()].indexOf(proved) + 1,
    proof,
    why: reader.prose(found.at('why')),
    read: found.maybe('read')?.text() ?? '',
  };
}

/** Reads the choices of a question: their texts, keyed by the result of the proof that each predicts. */
function choicesOf(list: YamlValue, reader: StepReader): ReadonlyMap<string, string> {
  const example = 'such as `- ok: The write is accepted.`';
  const choices = new Map<string, string>();
  for (const choice of list.items(`a list of choices, ${example}`)) {
    const [finding = '', ...others] = choice.keys(`a choice ${example}`);
    if (others.length > 0) choice.fail('two choices in one item', 'begin each with `- `');
    // YAML turns the key `null` into an empty one.
    if (choices.has(finding || 'null')) choice.fail(`there is another choice for "${finding}"`);
    choices.set(finding || 'null', reader.prose(choice.at(finding)));
  }
  return choices.size > 1 ? choices : list.fail('a question needs at least two choices');
}

function taskOf(found: YamlValue, reader: StepReader): Task {
  found.expectKeys(['before', 'do', 'tools', 'solution', 'check'], 'a task with `do` and `check`');
  const commands = (key: string): readonly Command[] =>
    found
      .at(key)
      .items('a list of commands, such as `- dsys status`')
      .map((line) => commandIn(reader.prose(line)) ?? line.fail('a command begins with "dsys"'));
  return {
    before: stepsBefore(found, reader),
    text: reader.prose(found.at('do')),
    tools: commands('tools'),
    solution: commands('solution'),
    check: claims(found.at('check'), reader),
  };
}

function stepsBefore(found: YamlValue, reader: StepReader): readonly Step[] {
  const list = found.maybe('before');
  return list === null ? [] : reader.steps(list);
}

function claims(list: YamlValue, reader: StepReader): readonly Step[] {
  const steps = reader.steps(list);
  if (steps.some(({ options }) => options.expect !== undefined)) return steps;
  return list.fail('these steps expect nothing, so they prove nothing', 'add `expect` to one');
}
