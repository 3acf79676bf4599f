// A lesson on a live cluster. One lesson is open at a time. Its cluster outlives the command that asks the
// questions, so that the learner can solve the task with ordinary commands, which use that cluster meanwhile.
//
//   runLiveLesson ─► questions ─► task ─► checkTask ─► solved ─► closeLesson
//                     └── Ctrl-C, or any error ─────────────────▲

import { type Cluster, readCluster } from '../../cluster/cluster.ts';
import { makeHome } from '../../cluster/lifecycle/create.ts';
import {
  destroyCluster,
  reapOnExit,
  startTemporaryCluster,
  temporaryName,
} from '../../cluster/lifecycle/temporary-cluster.ts';
import { lockAtOnce } from '../../cluster/lock-files.ts';
import { liveProcess } from '../../cluster/processes/node-process.ts';
import { assertNotInterrupted, type WaitLimit } from '../../cluster/wait-until.ts';
import { advice, type Command, DsysError, dsys } from '../../foundation/errors.ts';
import {
  clusterNames,
  clusterPaths,
  selectedInstead,
  useCluster,
  usedCluster,
} from '../../foundation/home/home.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { fillPlaceholders } from '../../verification/scenarios/bindings.ts';
import { recordPassage } from '../inspection/timelines.ts';
import { withLiveStore } from '../runs/live-system.ts';
import { type Lesson, readLesson } from './lesson.ts';
import {
  type Answer,
  attemptAt,
  type OpenLesson,
  progressFile,
  readProgress,
  saveAttempt,
  saveOpen,
} from './progress.ts';
import { type Learner, missingOfTask, teach } from './teach.ts';

interface LessonOptions {
  readonly seed: string;
  /** Also ask the questions that were answered before. */
  readonly again: boolean;
  readonly limit: WaitLimit;
  /** Called when the cluster runs. */
  readonly learnerAt: (cluster: Cluster) => Promise<Learner>;
  readonly note: (text: string) => void;
}

/** A whole day, so that a node that is down during a long break is still a member afterwards. */
const deadNodeTimeout = 24 * 3_600_000;

/**
 * Asks the questions and prepares the task. If it rejects, the cluster is removed but the answers are kept.
 */
export async function runLiveLesson(lesson: Lesson, options: LessonOptions): Promise<void> {
  const paths = clusterPaths(temporaryName('lesson'));
  makeHome(paths);
  const unlock = lockLessons();
  const reaper = reapOnExit(paths);
  try {
    const closed = await closeLesson();
    if (closed !== null && closed.lesson !== lesson.id)
      options.note(`removed the cluster of lesson ${closed.lesson}; its task can be solved later`);
    const open = { lesson: lesson.id, cluster: paths.name, former: usedCluster(), names: null };
    await saveOpen(open);
    await saveOpen({ ...open, names: await askQuestions(lesson, paths.name, options) });
  } catch (cause) {
    await closeLesson();
    throw resumable(cause, lesson);
  } finally {
    reaper.dismiss();
    unlock();
  }
}

async function askQuestions(
  lesson: Lesson,
  name: string,
  { seed, again, limit, learnerAt }: LessonOptions,
): Promise<OpenLesson['names']> {
  const { nodes, consensus, conflicts } = lesson;
  const settings =
    consensus === 'pbft'
      ? { nodes, consensus }
      : { nodes, conflicts, deadNodeTimeout, ...lesson.regions };
  await startTemporaryCluster(name, settings, { seed, limit, isTemporary: true });
  useCluster(name);
  const cluster = readCluster(clusterPaths(name));
  const { answers: before, finishedAt } = attemptAt(lesson.id);
  const answers: Answer[] = again || finishedAt !== null ? [] : [...before];
  const learner = await learnerAt(cluster);
  const recorded: Learner = {
    proceed: () => learner.proceed(),
    emit(passage) {
      assertNotInterrupted(limit);
      recordPassage(cluster.paths, passage);
      return learner.emit(passage);
    },
    async choose(question, at) {
      const choice = await learner.choose(question, at);
      if (choice === null) return null;
      const answer = question.choices[choice - 1] ?? '';
      const right = choice === lesson.questions[at]?.right;
      answers.push({ question: question.text, choice, answer, right });
      await saveAttempt(lesson.id, { answers, finishedAt });
      return choice;
    },
  };
  const how = { signal: limit.signal, leavesFaults: true };
  return withLiveStore(cluster, (system) => teach(lesson, system, recorded, answers.length), how);
}

function resumable(cause: unknown, { id }: Lesson): unknown {
  if (!(cause instanceof DsysError)) return cause;
  if (['config-invalid', 'port-busy', 'start-failed'].includes(cause.code)) return cause;
  return cause.with({
    ...(cause.code === 'interrupted' && { message: 'removed the cluster of the lesson' }),
    hint: advice`continue where you left off: ${dsys`learn ${id}`}`,
  });
}

/** Takes the lock that allows only one lesson at a time. Returns the unlock function. */
function lockLessons(): () => void {
  const unlock = lockAtOnce(`${progressFile()}.lock`);
  if (unlock !== null) return unlock;
  throw new DsysError({
    code: 'still-running',
    message: 'a lesson is asking its questions in another terminal',
    hint: 'finish it there, or end it with Ctrl-C',
  });
}

/**
 * Removes the cluster of the open lesson and reselects the previous one. Returns null if no lesson is open.
 */
export async function closeLesson(): Promise<OpenLesson | null> {
  const { open } = readProgress();
  if (open === null) return null;
  await destroyCluster(clusterPaths(open.cluster));
  if (open.former !== null && usedCluster() === null) useCluster(open.former);
  await saveOpen(null);
  return open;
}

export interface OpenTask {
  readonly lesson: Lesson;
  readonly cluster: Cluster;
  readonly names: NonNullable<OpenLesson['names']>;
  readonly text: string;
  readonly tools: readonly Command[];
  readonly solution: readonly Command[];
}

/** Returns the task of the open lesson. Rejects if no lesson has reached its task, or its cluster is gone. */
export async function openTask(): Promise<OpenTask> {
  const { open } = readProgress();
  if (open === null) throw noTask('no lesson is open', dsys`learn`);
  const { names, cluster: name } = open;
  const resume = dsys`learn ${open.lesson}`;
  if (!clusterNames().includes(name)) throw noTask('the cluster of the lesson is gone', resume);
  if (names === null) throw noTask('the lesson has not reached its task yet', resume);
  const lesson = await readLesson(open.lesson);
  // Add --name if needed, or `dsys kill leader` would hit the cluster that DSYS_CLUSTER or ./dsys.yaml
  // selects.
  const selection = (await selectedInstead(name)) === null ? [] : ['--name', name];
  const complete = ({ dsys: [verb = '', ...words] }: Command): Command => ({
    dsys: [verb, ...selection, ...words.map((word) => fillPlaceholders(word, names))],
  });
  return {
    lesson,
    cluster: readCluster(clusterPaths(name)),
    names,
    text: fillPlaceholders(lesson.task.text, names),
    tools: lesson.task.tools.map(complete),
    solution: lesson.task.solution.map(complete),
  };
}

/** Returns what is still missing from the task. If nothing is, finishes the lesson and returns null. */
export async function checkTask({ lesson, cluster, names }: OpenTask): Promise<string | null> {
  if (cluster.nodes.every((node) => liveProcess(cluster.paths, node) === null))
    throw noneRuns(lesson, cluster);
  const missing = await withLiveStore(cluster, (system) => missingOfTask(lesson, system, names));
  if (missing !== null) return missing;
  const finishedAt = new Date(wallMs()).toISOString();
  await saveAttempt(lesson.id, { ...attemptAt(lesson.id), finishedAt });
  await closeLesson();
  return null;
}

function noTask(why: string, command: Command): DsysError {
  return new DsysError({
    code: 'cluster-not-found',
    message: `there is no task: ${why}`,
    hint: advice`go on with ${command}`,
  });
}

function noneRuns({ id }: Lesson, { paths }: Cluster): DsysError {
  return new DsysError({
    code: 'not-running',
    message: 'no node of the lesson is running',
    hint: [
      advice`start them: ${dsys`start all --name ${paths.name}`}; `,
      advice`or begin the task again: ${dsys`learn ${id}`}`,
    ],
  });
}
