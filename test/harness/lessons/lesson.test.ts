// Tests the files of lessons: which choice is right, and what a file with an error is told.

import { expect, it } from 'vitest';
import { templateNames } from '../../../src/foundation/package.ts';
import { parseLesson, readLesson } from '../../../src/harness/lessons/lesson.ts';

const text = `name: Mine
questions:
  - before:
      - { kill: follower, as: dead }
    ask: Without {dead}, what is read?
    choices:
      - 1.10: A number.
      - null: Nothing.
    proof:
      - { get: a, expect: null }
    why: Nobody has written it.
task:
  do: Start it.
  tools: [dsys status]
  solution: ['dsys start {dead}']
  check:
    - { role: dead, expect: follower }
`;

it('the right choice is what the proof expects', async () => {
  const rightOf = async (file: string) => (await parseLesson(file, 'a.yaml')).questions[0]?.right;
  expect(await rightOf(text)).toBe(2);
  expect(await rightOf(text.replace('expect: null', 'expect: 1.10'))).toBe(1);
});

it('a file that was saved on Windows is the same lesson', async () => {
  const saved = `\uFEFF${text.replaceAll('\n', '\r\n')}`;
  expect(await parseLesson(saved, 'a.yaml')).toEqual(await parseLesson(text, 'a.yaml'));
});

it.each([
  ['questions:', 'questons:', 'line 2: unknown word "questons"', 'did you mean questions?'],
  ['kill: follower', 'kill: folower', 'line 4: unknown word "folower"', 'did you mean follower?'],
  ['Without {dead}', 'Without {daed}', 'line 5: unknown word "daed"', 'did you mean dead?'],
  ['expect: null', 'expect: 2', 'line 6: no choice is what the proof expects', '`- 2: TEXT`'],
  ['      - 1.10: A number.\n', '', 'line 6: a question needs at least two', ''],
  ['- 1.10: A number.', '- A number.', 'line 7: expected a choice such as', ''],
  ['- 1.10:', '- null:', 'line 8: there is another choice', ''],
  [', expect: null', '', 'line 9: these steps expect nothing', 'add `expect`'],
  ['    why: Nobody has written it.\n', '', 'line 3: `why` is missing', 'templates/lessons'],
  ['[dsys status]', '[status]', 'line 14: a command begins with "dsys"', ''],
  ['role: dead', 'role: node7', 'line 17: unknown word "node7"', 'node1'],
])('%j as %j is refused with its line', async (right, wrong, message, hint) => {
  await expect(parseLesson(text.replace(right, wrong), 'mine.yaml')).rejects.toMatchObject({
    code: 'config-invalid',
    message: expect.stringContaining(`mine.yaml, ${message}`),
    hint: expect.stringContaining(hint),
  });
});

it('a lesson is found by its name or number', async () => {
  expect((await readLesson('3')).id).toBe('lost-leader');
  expect(() => readLesson('lost-leder')).toThrow('there is no lesson or file lost-leder');
});

it.each(templateNames('lesson'))(
  '%s names its papers, and says what a task lacks',
  async (name) => {
    const { questions, task } = await readLesson(name);
    expect(questions.filter(({ read }) => read === '')).toEqual([]);
    expect(task.check.filter(({ options }) => options.why === undefined)).toEqual([]);
  },
);
