// Takes a learner through a lesson on a live or simulated system under test. The cluster proves an answer
// only after the learner has chosen one.

import { DsysError } from '../../foundation/errors.ts';
import type { PassageListener, QuestionPassage } from '../../timeline/passage.ts';
import type { Names } from '../../verification/scenarios/bindings.ts';
import { Player } from '../../verification/scenarios/player.ts';
import { findKey } from '../../verification/scenarios/scenario.ts';
import type { StoreUnderTest } from '../../verification/system-under-test.ts';
import type { Lesson, Question } from './lesson.ts';

export interface Learner {
  readonly emit: PassageListener;
  /**
   * Asks question number `at`, from 0. Returns the chosen number, from 1, or null if the learner only
   * watches.
   */
  choose(question: QuestionPassage, at: number): Promise<number | null>;
  /** Resolves when the learner has read an explanation. */
  proceed(): Promise<void>;
}

/** Creates a learner that gives predefined answers, or only watches. */
export function scriptedLearner(emit: PassageListener, answers: readonly number[] = []): Learner {
  return { emit, choose: async (_, at) => answers[at] ?? null, proceed: async () => undefined };
}

/** A generous retry time, because laptops in a classroom can be slow. */
const retryForMs = 20_000;
/** A short timeout, so that checking an unsolved task does not take long. */
const checkTimeoutMs = 3000;
const unseen: PassageListener = () => undefined;

/**
 * Asks the questions and prepares the task. The first `answered` questions are rerun only to restore the
 * cluster's state. Returns the names that the steps have assigned.
 */
export async function teach(
  lesson: Lesson,
  system: StoreUnderTest,
  learner: Learner,
  answered = 0,
): Promise<Names> {
  const player = new Player(system, { retryForMs });
  try {
    await learner.emit({ kind: 'title', of: 'lesson', text: lesson.name, about: lesson.about });
    if (answered > 0) await learner.emit({ kind: 'prose', text: resumption });
    for (const [at, question] of lesson.questions.entries()) {
      if (at >= answered) await ask(question, at, player, learner);
      else await player.play([...question.before, ...question.proof], onlySteps(learner));
    }
    await expectUntouched(player);
    await player.play(lesson.task.before, unseen);
    return player.bindings.names;
  } finally {
    await player.close();
  }
}

/** The verbs that change nothing. */
const observations = ['get', 'vector', 'replicas', 'conflicts', 'wait', 'say'];
const resumption = 'Welcome back. A new cluster repeats what has happened so far:';

async function ask(
  question: Question,
  at: number,
  player: Player,
  learner: Learner,
): Promise<void> {
  const { bindings } = player;
  const emit = withoutChores(learner);
  await expectUntouched(player);
  await player.play(question.before, emit);
  const choices = question.choices.map((choice) => bindings.fill(choice));
  const asked: QuestionPassage = {
    kind: 'question',
    text: bindings.fill(question.ask),
    choices,
    key: findKey(question.proof),
    hidesReplicas: question.proof.every(({ verb }) => observations.includes(verb)),
  };
  await emit(asked);
  const chosen = await learner.choose(asked, at);
  if (chosen !== null) await emit({ kind: 'answer', text: choices[chosen - 1] ?? '' });
  await expectUntouched(player);
  await player.play(question.proof, emit);
  await emit({
    kind: 'verdict',
    text: choices[question.right - 1] ?? '',
    isRight: chosen === null ? null : chosen === question.right,
    why: bindings.fill(question.why),
    read: question.read,
  });
  await learner.proceed();
}

/** Hides `choose` and `wait` steps, which teach nothing unless the lesson explains them. */
function withoutChores({ emit }: Learner): PassageListener {
  return (passage) => {
    const isChore = passage.kind === 'step' && ['choose', 'wait'].includes(passage.verb);
    return isChore && passage.why === '' ? undefined : emit(passage);
  };
}

function onlySteps(learner: Learner): PassageListener {
  const emit = withoutChores(learner);
  return (passage) => (passage.kind === 'step' ? emit({ ...passage, why: '' }) : undefined);
}

/** Throws if nodes were stopped or paused while the lesson was waiting for the learner. */
async function expectUntouched(player: Player): Promise<void> {
  const missing = await player.missingNodes();
  if (missing.length === 0) return;
  throw new DsysError({
    code: 'not-running',
    message: `the lesson needs ${missing.join(', ')}, which something else has ended or paused`,
    details: { missing },
  });
}

/** Returns what is still missing from the task, or null if it is solved. */
export async function missingOfTask(
  { task }: Lesson,
  system: StoreUnderTest,
  names: Names,
): Promise<string | null> {
  const player = new Player(system, { retryForMs: checkTimeoutMs, names });
  for (const step of task.check) {
    try {
      await player.play([step], unseen);
    } catch (cause) {
      if (!(cause instanceof DsysError)) throw cause;
      return player.bindings.fill(step.options.why ?? cause.message);
    }
  }
  return null;
}
