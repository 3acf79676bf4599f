// The non-interactive parts of `dsys learn`: listing lessons, and checking, solving or ending a task.

import { advice, DsysError, dsys, exitCodes } from '../../../foundation/errors.ts';
import { formatAdvice, formatAdviceForProgram } from '../../../foundation/invocation.ts';
import { templateNames } from '../../../foundation/package.ts';
import { recordPassage } from '../../../harness/inspection/timelines.ts';
import { readLesson } from '../../../harness/lessons/lesson.ts';
import {
  checkTask,
  closeLesson,
  type OpenTask,
  openTask,
} from '../../../harness/lessons/live-lesson.ts';
import { type Attempt, attemptAt, readProgress } from '../../../harness/lessons/progress.ts';
import type { CheckedPassage, Passage, TaskPassage } from '../../../timeline/passage.ts';
import { findKey } from '../../../verification/scenarios/scenario.ts';
import { columns } from '../../terminal/columns.ts';
import { passagePrinter } from '../../terminal/passage-view.ts';
import { oneLine, paletteFor } from '../../terminal/text.ts';
import type { CommandResult } from '../output.ts';

interface Listed extends Attempt {
  /** The lesson's number, or null if it is the user's own file. */
  readonly number: number | null;
  readonly name: string;
  readonly title: string;
  readonly state: 'new' | 'begun' | 'task' | 'finished';
}

export async function presentLessons(): Promise<CommandResult> {
  const names = [...new Set([...templateNames('lesson'), ...Object.keys(readProgress().lessons)])];
  const lessons = await Promise.all(names.map(listed));
  const next = nextLesson();
  const table = () =>
    columns(lessons, [
      { title: '', align: 'right', cell: ({ number }) => String(number ?? '') },
      { title: 'LESSON', cell: ({ name }) => oneLine(name) },
      { title: 'ABOUT', cell: ({ title }) => title, dropOrder: 1 },
      { title: 'STATE', cell: stateText },
    ]);
  return {
    json: { lessons, next },
    text: async () => [...(await table()), '', ...waysOn(lessons, next)],
    names,
  };
}

async function listed(name: string): Promise<Listed> {
  const number = templateNames('lesson').indexOf(name) + 1 || null;
  const title = number === null ? '' : (await readLesson(name)).name;
  const attempt = attemptAt(name);
  const { open } = readProgress();
  const facts = { number, name, title, ...attempt };
  if (open?.lesson === name && open.names !== null) return { ...facts, state: 'task' };
  if (attempt.finishedAt !== null) return { ...facts, state: 'finished' };
  return { ...facts, state: attempt.answers.length > 0 ? 'begun' : 'new' };
}

function stateText({ state, answers }: Listed): string {
  const score = `, ${answers.filter(({ right }) => right).length}/${answers.length} right`;
  const finished = `finished${answers.length === 0 ? '' : score}`;
  return { new: '', begun: 'begun', task: 'task is open', finished }[state];
}

function waysOn(lessons: readonly Listed[], next: string | null): readonly string[] {
  if (lessons.some(({ state }) => state === 'task'))
    return [
      formatAdvice(advice`check your task     ${dsys`learn --check`}`),
      formatAdvice(advice`leave it for later  ${dsys`learn --quit`}`),
    ];
  if (next === null) return [formatAdvice(advice`break a cluster of your own: ${dsys`up`}`)];
  return [
    formatAdvice(advice`next lesson     ${dsys`learn ${next}`}`),
    formatAdvice(advice`in the browser  ${dsys`learn ${next} --ui --open`}`),
  ];
}

/** Returns the first unfinished lesson after this one, or null if all are finished. */
export function nextLesson(after = ''): string | null {
  const names = templateNames('lesson');
  const inOrder = [...names.slice(names.indexOf(after) + 1), ...names];
  return inOrder.find((name) => attemptAt(name).finishedAt === null) ?? null;
}

export function taskPassage({ lesson, text, tools }: OpenTask): TaskPassage {
  return {
    kind: 'task',
    text,
    tools: tools.map(formatAdvice),
    check: formatAdvice(dsys`learn --check`),
    key: findKey(lesson.task.check),
  };
}

export function solvedPassage(lesson: string, isInBrowser = false): CheckedPassage {
  const next = nextLesson(lesson);
  const way =
    next === null ? 'That was the last lesson. Now break your own cluster' : 'The next lesson';
  const learn = (name: string) =>
    isInBrowser ? dsys`learn ${name} --ui --open` : dsys`learn ${name}`;
  const command = formatAdvice(next === null ? dsys`up` : learn(next));
  return { kind: 'checked', isSolved: true, text: `The cluster is removed. ${way}:`, command };
}

/**
 * Shows the intended solution, so that the learner can compare it with their own. The task's check looks only
 * at the cluster's final state, so it also passes careless solutions.
 */
export function solutionPassages({ solution }: OpenTask): readonly Passage[] {
  return [
    { kind: 'prose', text: 'Only the result was checked. Compare with the intended solution:' },
    ...solution.map(
      (command): Passage => ({
        kind: 'step',
        verb: 'solution',
        text: formatAdvice(command),
        why: '',
      }),
    ),
  ];
}

export async function presentCheck(word: string | undefined): Promise<CommandResult> {
  const task = await taskOf(word);
  const { id } = task.lesson;
  const missing = await checkTask(task);
  const json = { lesson: id, solved: missing === null, missing, ...attemptAt(id) };
  if (missing === null) {
    const text = () => printed([solvedPassage(id), ...solutionPassages(task)]);
    const solution = task.solution.map(formatAdviceForProgram);
    return { json: { ...json, next: nextLesson(id), solution }, text, names: [id] };
  }
  const text = `${missing} If you are stuck:`;
  const command = formatAdvice(dsys`learn --solution`);
  const checked = { kind: 'checked', isSolved: false, text, command } as const;
  recordPassage(task.cluster.paths, checked);
  const lines = () => printed([taskPassage(task), checked]);
  return { json, text: lines, names: [], exitCode: exitCodes.failed };
}

export async function presentSolution(word: string | undefined): Promise<CommandResult> {
  const { lesson, solution } = await taskOf(word);
  const lines = solution.map((command) => oneLine(formatAdvice(command)));
  return {
    json: { lesson: lesson.id, solution: solution.map(formatAdviceForProgram) },
    text: () => [
      ...['One solution:', ...lines.map((line) => `  ${line}`)],
      ...['To begin again with a new cluster:', `  ${formatAdvice(dsys`learn ${lesson.id}`)}`],
    ],
    names: lines,
  };
}

export async function presentQuit(): Promise<CommandResult> {
  const lesson = (await closeLesson())?.lesson ?? null;
  const line =
    lesson === null
      ? 'no lesson is open'
      : advice`removed the cluster; go on later: ${dsys`learn ${lesson}`}`;
  return {
    json: { lesson },
    text: () => [formatAdvice(line)],
    names: lesson === null ? [] : [lesson],
  };
}

/** Returns the open task. If `word` names a lesson, it must be the open one. */
async function taskOf(word: string | undefined): Promise<OpenTask> {
  const meant = word === undefined ? null : (await readLesson(word)).id;
  const task = await openTask();
  if (meant === null || meant === task.lesson.id) return task;
  throw new DsysError({
    code: 'cluster-not-found',
    message: `the open task is that of ${task.lesson.id}, not of ${meant}`,
    hint: advice`begin the other lesson: ${dsys`learn ${meant}`}`,
  });
}

function printed(passages: readonly Passage[]): readonly string[] {
  const lines: string[] = [];
  const print = passagePrinter((line) => lines.push(line), paletteFor(process.stdout));
  for (const passage of passages) print(passage);
  return lines;
}
