// Plays every lesson in the simulator, with right and with wrong answers.
// test/commands/learn.slow.process.test.ts plays them on live clusters, and solves their tasks.

import { describe, expect, it } from 'vitest';
import { readTemplate, templateNames } from '../../../src/foundation/package.ts';
import { type Lesson, parseLesson, readLesson } from '../../../src/harness/lessons/lesson.ts';
import { missingOfTask, scriptedLearner, teach } from '../../../src/harness/lessons/teach.ts';
import { type Script, simulateScript } from '../../../src/simulation/cluster/simulated-system.ts';
import type { Passage } from '../../../src/timeline/passage.ts';

async function take(lesson: Lesson, seed: string, answers: readonly number[], answered = 0) {
  const passages: Passage[] = [];
  let missing: string | null = null;
  const play: Script['play'] = async (system, emit) => {
    const names = await teach(lesson, system, scriptedLearner(emit, answers), answered);
    missing = await missingOfTask(lesson, system, names);
  };
  const { failure } = await simulateScript({ ...lesson, play }, seed, (each) => {
    passages.push(each);
  });
  const verdicts = passages.flatMap((each) => (each.kind === 'verdict' ? [each.isRight] : []));
  return { failure, passages, verdicts, missing };
}

describe.each(templateNames('lesson'))('the lesson %s', (name) => {
  it.each([
    ['right', '1'],
    ['wrong', '2'],
  ])('proves %s answers to be so, and leaves a task that is not solved', async (kind, seed) => {
    const lesson = await readLesson(name);
    const isRight = kind === 'right';
    const answers = lesson.questions.map(({ right }) => (isRight ? right : (right % 2) + 1));
    const { failure, verdicts, missing, passages } = await take(lesson, seed, answers);
    expect(failure).toBeNull();
    expect(verdicts).toEqual(answers.map(() => isRight));
    expect(missing).toMatch(/\.$/);
    expect(JSON.stringify([passages, missing])).not.toMatch(/\{[a-z]+\}/);
  });
});

it('a lesson that lies ends before its verdict', async () => {
  const lie = readTemplate('lesson', 'lost-leader').text.replace('expect: paid', 'expect: null');
  const { failure, verdicts } = await take(await parseLesson(lie, 'lie.yaml'), '1', [1]);
  expect(failure?.message).toMatch(/^line \d+: get invoice:7 .* expected null, found paid$/);
  expect(verdicts).toEqual([]);
});

it('a lesson that goes on repeats the steps, and proves an answer only after it is given', async () => {
  const { passages } = await take(await readLesson('first-cluster'), '1', [1, 1], 1);
  expect(passages.map(({ kind }) => kind).join(' ')).toBe(
    'title prose step step prose step question answer step verdict',
  );
});
