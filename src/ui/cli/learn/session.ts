// `dsys learn LESSON`: runs a lesson for a learner at a terminal or in the browser, or for a script.

import type { Cluster } from '../../../cluster/cluster.ts';
import { assertNotInterrupted, waitUntil } from '../../../cluster/wait-until.ts';
import { advice, dsys, usageError } from '../../../foundation/errors.ts';
import { formatAdvice, formatAdviceForProgram } from '../../../foundation/invocation.ts';
import { count } from '../../../foundation/phrases.ts';
import {
  followTimeline,
  recordPassage,
  TimelineCollector,
  timelineMs,
} from '../../../harness/inspection/timelines.ts';
import { type Lesson, readLesson } from '../../../harness/lessons/lesson.ts';
import {
  closeLesson,
  type OpenTask,
  openTask,
  runLiveLesson,
} from '../../../harness/lessons/live-lesson.ts';
import { attemptAt, readProgress } from '../../../harness/lessons/progress.ts';
import { type Learner, scriptedLearner } from '../../../harness/lessons/teach.ts';
import type { TimelineEvent } from '../../../timeline/event.ts';
import type { PassageListener, QuestionPassage } from '../../../timeline/passage.ts';
import { ReplicaSampler } from '../../../timeline/replica-sampler.ts';
import type { CommandLine } from '../../http-api/endpoints.ts';
import { Gateway } from '../../http-api/gateway.ts';
import { passagePrinter } from '../../terminal/passage-view.ts';
import { askText, canAsk } from '../../terminal/prompts.ts';
import { paletteFor } from '../../terminal/text.ts';
import type { Viewer, ViewerSource } from '../../viewer/server.ts';
import type { CommandFactory } from '../command.ts';
import { interruptible, untilAborted } from '../interrupt.ts';
import { type CommandResult, noOutput, type Output } from '../output.ts';
import { pageLines, showViewer, type ViewerFlags, writePage } from '../viewer.ts';
import {
  nextLesson,
  presentCheck,
  solutionPassages,
  solvedPassage,
  taskPassage,
} from './course.ts';

interface SittingFlags extends ViewerFlags {
  readonly again: boolean;
  readonly answers: string | undefined;
  readonly seed: string | undefined;
  readonly html: string | undefined;
}

/** A fixed seed, so that every learner sees the same run. */
const seedDefault = '1';
const timeoutMs = 60_000;

export async function learnInTerminal(
  word: string,
  flags: SittingFlags,
  output: Output,
): Promise<CommandResult> {
  const lesson = await readLesson(word);
  const { seed = seedDefault, html } = flags;
  const script = flags.answers === undefined ? null : answersIn(flags.answers, lesson);
  const print = printerOf(output, script === null && canAsk());
  await using collector = new TimelineCollector();
  const emit: PassageListener = (passage) => {
    print(passage);
    return collector.catchUp();
  };
  await interruptible((signal) => {
    const learnerAt = async (cluster: Cluster): Promise<Learner> => {
      if (html !== undefined) await collector.begin(cluster);
      if (script !== null) return scriptedLearner(emit, script);
      return canAsk() ? person(emit, signal) : piped(emit, lesson, signal);
    };
    const again = flags.again || html !== undefined || script !== null;
    const note = (text: string): void => output.note(text);
    return runLiveLesson(lesson, { seed, again, limit: { timeoutMs, signal }, learnerAt, note });
    // An open pipe would keep the process alive.
  }).finally(() => process.stdin.destroy());
  const task = await openTask();
  const { paths } = task.cluster;
  recordPassage(paths, taskPassage(task));
  print(taskPassage(task));
  if (html !== undefined) await writePage(html, lesson.name, collector.events);
  const { answers } = attemptAt(lesson.id);
  const todo = { text: task.text, tools: task.tools.map(formatAdviceForProgram) };
  return {
    json: {
      lesson: lesson.id,
      title: lesson.name,
      seed,
      cluster: paths.name,
      answers,
      task: todo,
      html,
    },
    text: () => [
      `Until then, commands work on the cluster of the lesson, ${paths.name}.`,
      formatAdvice(advice`To remove it without solving the task: ${dsys`learn --quit`}`),
      ...pageLines(html),
    ],
    names: [paths.name],
  };
}

/**
 * Creates the printer for passages. Interactive questions go to stderr, so they are visible even if stdout
 * is piped.
 */
function printerOf(output: Output, isAsked: boolean): ReturnType<typeof passagePrinter> {
  const stream = isAsked ? process.stderr : process.stdout;
  if (!isAsked && (output.json || output.quiet)) return () => undefined;
  return passagePrinter((line) => stream.write(`${line}\n`), paletteFor(stream));
}

function answersIn(text: string, lesson: Lesson): readonly number[] {
  return wordsIn(text).map((word, at) => choiceOf(word, at, lesson));
}

/**
 * Parses a script's answer to question `at`, counted from 0. Throws if it is invalid, because a script
 * cannot be asked again.
 */
function choiceOf(word: string, at: number, { questions }: Lesson): number {
  const question = questions[at];
  const problem = question
    ? problemOf(word, question)
    : `the lesson has ${count(questions.length, 'question')}`;
  if (problem === null) return Number(word);
  throw usageError(
    `answer ${at + 1}: ${problem}`,
    `give one number for each question: --answers ${questions.map(() => 1)}`,
  );
}

/** Creates a learner that reads each answer from stdin. After stdin ends, questions go unanswered. */
function piped(emit: PassageListener, lesson: Lesson, signal: AbortSignal): Learner {
  const words = wordsOfStdin();
  return {
    ...scriptedLearner(emit),
    async choose(_, at) {
      const next = await Promise.race([words.next(), untilAborted(signal)]);
      return next?.value === undefined ? null : choiceOf(next.value, at, lesson);
    },
  };
}

async function* wordsOfStdin(): AsyncGenerator<string, undefined> {
  for await (const text of process.stdin) yield* wordsIn(String(text));
}

function wordsIn(text: string): readonly string[] {
  return text.match(/[^\s,]+/g) ?? [];
}

function problemOf(word: string, { choices }: Pick<QuestionPassage, 'choices'>): string | null {
  if (choices[Number(word) - 1] !== undefined) return null;
  return `${JSON.stringify(word.slice(0, 20))} is not a choice; use 1 to ${choices.length}`;
}

function person(emit: PassageListener, signal: AbortSignal): Learner {
  return {
    emit,
    async choose(question) {
      const message = `Your answer (1 to ${question.choices.length}):`;
      return Number(await askText(message, signal, (word) => problemOf(word, question)));
    },
    proceed: async () => void (await askText('Enter: go on', signal)),
  };
}

/** Serves the page until Ctrl-C, which also removes the cluster. The next lesson has the same address. */
export async function learnInBrowser(
  word: string,
  flags: SittingFlags,
  output: Output,
  createCommand: CommandFactory,
): Promise<CommandResult> {
  const first = await readLesson(word);
  const { seed = seedDefault, again } = flags;
  return interruptible(async (signal) => {
    let viewer = null as Viewer | null;
    let page = null as LessonPage | null;
    const take = async (lesson: Lesson): Promise<string | null> => {
      const learnerAt = async (cluster: Cluster): Promise<Learner> => {
        const previous = page;
        page = new LessonPage(
          lesson,
          cluster,
          new Gateway(cluster.paths.name, createCommand),
          signal,
        );
        viewer?.replace(page);
        viewer ??= await showViewer(page, flags, output);
        await previous?.close();
        return page;
      };
      const note = (text: string): void => output.note(text);
      await runLiveLesson(lesson, { seed, again, limit: { timeoutMs, signal }, learnerAt, note });
      const task = await openTask();
      const next = (await page?.showTask(task)) ?? null;
      if (readProgress().open?.cluster === task.cluster.paths.name) await closeLesson();
      return next;
    };
    try {
      for (let next = await take(first); next !== null;) next = await take(await readLesson(next));
      return noOutput;
    } finally {
      await viewer?.close();
      await page?.close();
    }
  });
}

/** The page reads the lesson from the timeline of the cluster, and sends back what the learner clicks. */
class LessonPage implements Learner, ViewerSource {
  readonly #lesson: Lesson;
  readonly #cluster: Cluster;
  readonly #signal: AbortSignal;
  readonly #gateway: Gateway;
  readonly #sampler = new ReplicaSampler();
  readonly #closing = new AbortController();
  /** Aborts when the learner asks for the next lesson. */
  readonly #leaving = new AbortController();
  #clicked: unknown = null;
  #task: OpenTask | null = null;
  /** Set when the task is solved, unless this was the last lesson. */
  #next: string | null = null;

  constructor(lesson: Lesson, cluster: Cluster, gateway: Gateway, signal: AbortSignal) {
    this.#lesson = lesson;
    this.#gateway = gateway;
    this.#cluster = cluster;
    this.#signal = signal;
  }

  async *events(signal: AbortSignal): AsyncIterable<readonly TimelineEvent[]> {
    const { id } = this.#lesson;
    const before = attemptAt(id).finishedAt;
    yield* followTimeline(this.#cluster, signal, { sampler: this.#sampler });
    // Yield the final passages here. The cluster's timeline cannot carry them, because solving the task
    // removes the cluster.
    if (attemptAt(id).finishedAt === before || this.#task === null) return;
    this.#next = nextLesson(id);
    const passages = [solvedPassage(id, true), ...solutionPassages(this.#task)];
    yield passages.map((passage) => ({ t: timelineMs(), kind: 'passage', passage }));
    // The page offers the next lesson as long as the timeline is open.
    if (this.#next !== null) await untilAborted(signal);
  }

  /** Shows the task. Resolves to the lesson that the learner continues with, or null after Ctrl-C. */
  async showTask(task: OpenTask): Promise<string | null> {
    this.#task = task;
    recordPassage(task.cluster.paths, taskPassage(task));
    await untilAborted(this.#signal, this.#leaving.signal);
    return this.#signal.aborted ? null : this.#next;
  }

  /** Called when the viewer no longer shows this lesson. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#gateway.close();
  }

  readonly select = (key: string): void => this.#sampler.select(key);

  readonly run = (line: CommandLine) => this.#gateway.run(line);

  readonly reply = async (clicked: unknown): Promise<void> => {
    if (clicked === 'check') await presentCheck(this.#lesson.id);
    else if (clicked === 'next') await this.#leave();
    else this.#clicked = clicked;
  };

  /** Resolves when the next lesson is served, so that the page can load it. */
  async #leave(): Promise<void> {
    if (this.#next === null) return;
    this.#leaving.abort();
    await untilAborted(this.#closing.signal);
  }

  /** Discards the last click, because a click applies only to the latest passage. */
  readonly emit = (): void => {
    this.#clicked = null;
  };

  async choose({ choices }: QuestionPassage): Promise<number> {
    return Number(await this.#click(choices.map((_, at) => at + 1)));
  }

  async proceed(): Promise<void> {
    await this.#click(['proceed']);
  }

  async #click(buttons: readonly unknown[]): Promise<unknown> {
    const limit = { timeoutMs: Number.POSITIVE_INFINITY, signal: this.#signal };
    const ask = () => (buttons.includes(this.#clicked) ? this.#clicked : null);
    const clicked = await waitUntil({ ...limit, ask, everyMs: 50 });
    assertNotInterrupted(limit);
    return clicked;
  }
}
