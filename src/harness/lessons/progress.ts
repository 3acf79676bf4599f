// What a learner has done, in lessons.json in DSYS_HOME: the answers, the finished lessons, and the one whose
// cluster runs.

import { join } from 'node:path';
import { jsonObjectIn, readTextIfAny, writeFileDurably } from '../../foundation/atomic-files.ts';
import { DsysError } from '../../foundation/errors.ts';
import { homeDirectory } from '../../foundation/home/home.ts';
import type { Names } from '../../verification/scenarios/bindings.ts';

export interface Answer {
  readonly question: string;
  /** The number of the choice, from 1. `answer` is its text. */
  readonly choice: number;
  readonly answer: string;
  readonly right: boolean;
}

export interface Attempt {
  /** The answers given so far, in the order of the questions. */
  readonly answers: readonly Answer[];
  /** When the task was solved, in ISO 8601. */
  readonly finishedAt: string | null;
}

export interface OpenLesson {
  readonly lesson: string;
  readonly cluster: string;
  /** The cluster that was selected before the lesson began. */
  readonly former: string | null;
  /** The nodes that the steps have given names to, or null if the task has not been reached yet. */
  readonly names: Names | null;
}

export interface Progress {
  /** The latest attempt at each lesson. */
  readonly lessons: Readonly<Record<string, Attempt>>;
  readonly open: OpenLesson | null;
}

const schema = 1;

export function progressFile(): string {
  return join(homeDirectory(), 'lessons.json');
}

export function readProgress(): Progress {
  const text = readTextIfAny(progressFile());
  if (text === null) return { lessons: {}, open: null };
  const found = jsonObjectIn(text);
  if (found?.schema === schema && isProgress(found)) return found;
  throw new DsysError({
    code: 'config-invalid',
    message: `${progressFile()} is damaged, or from a newer version of dsys`,
    hint: 'delete it to begin the lessons again',
  });
}

function isProgress(found: object): found is Progress {
  const { lessons, open } = found as Partial<Progress>;
  if (typeof lessons !== 'object' || lessons === null) return false;
  const hasAnswers = Object.values(lessons).every((attempt) => Array.isArray(attempt?.answers));
  return hasAnswers && (open === null || typeof open?.cluster === 'string');
}

export function attemptAt(lesson: string): Attempt {
  return readProgress().lessons[lesson] ?? { answers: [], finishedAt: null };
}

export function saveAttempt(lesson: string, attempt: Attempt): Promise<void> {
  return save({ lessons: { ...readProgress().lessons, [lesson]: attempt } });
}

export function saveOpen(open: OpenLesson | null): Promise<void> {
  return save({ open });
}

function save(changes: Partial<Progress>): Promise<void> {
  const text = JSON.stringify({ schema, ...readProgress(), ...changes }, null, 2);
  return writeFileDurably(progressFile(), `${text}\n`);
}
