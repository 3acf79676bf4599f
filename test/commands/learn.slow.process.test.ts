// Takes every lesson on a live cluster as a learner would, and then makes the mistakes that learners make.

import { readdirSync } from 'node:fs';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { exitCodes } from '../../src/foundation/errors.ts';
import { templateNames } from '../../src/foundation/package.ts';
import { readLesson } from '../../src/harness/lessons/lesson.ts';
import { eventually, Lab } from './lab.ts';

let lab: Lab;

beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

const leftBehind = () => [
  ...lab.commands(),
  ...readdirSync(lab.home).filter((name) => name.startsWith('lesson-')),
];

/** Like a person, it types a command again if a busy machine made it time out. */
async function type(command: string): Promise<string> {
  const late: readonly number[] = [exitCodes.unknown, exitCodes.unavailable];
  const { code, stdout } = await lab.shell(command);
  return late.includes(code) ? type(command) : stdout.trim();
}

it.each(templateNames('lesson'))(
  '%s runs from its first question to its solved task',
  async (name) => {
    const { questions } = await readLesson(name);
    const answers = questions.map(({ right }, at) => (at === 0 ? right : (right % 2) + 1));
    const { json } = await lab.json(['learn', name, '--answers', answers.join(',')]);
    expect(json.at('error')).toBeUndefined();
    expect(json.at('answers')).toMatchObject(
      answers.map((choice, at) => ({ choice, right: at === 0 })),
    );
    const early = await lab.json(['learn', '--check']);
    expect([early.code, early.json.at('solved')]).toEqual([1, false]);
    const solution = (await lab.json(['learn', '--solution'])).json.at('solution') as string[];
    let printed = '';
    for (const command of solution) printed = await type(command.replace(':TOKEN', `:${printed}`));
    await eventually(async () => (await lab.run(['learn', '--check'])).code === 0);
    expect(leftBehind()).toEqual([]);
    const listed = (await lab.json(['learn'])).json.at('lessons');
    expect(listed).toContainEqual(expect.objectContaining({ name, state: 'finished' }));
  },
);

/** The first lesson on a terminal. */
function sit() {
  const terminal = lab.startOnTerminal(['learn', 'first-cluster']);
  let screen = '';
  terminal.stdout.on('data', (text) => {
    screen += text;
  });
  const see = (text: RegExp) => eventually(() => text.test(screen));
  return {
    terminal,
    see,
    shown: () => screen,
    press: (keys: string) => terminal.stdin.write(keys),
  };
}

it('asks again after a typo, leaves nothing after Ctrl-C, and goes on where it was left', async () => {
  const { terminal, see, shown, press } = sit();
  await see(/Your answer/);
  const other = await lab.json(['learn', 'majority']);
  expect([other.code, other.json.at('error', 'code')]).toEqual([5, 'still-running']);
  press('7\r');
  await see(/"7" is not a choice; use 1 to 3/);
  expect(shown()).not.toContain('✔ Your answer');
  press('2\r');
  await see(/Right\..*Enter: go on/s);
  press('\u0003');
  expect((await terminal).exitCode).toBe(130);
  await eventually(() => leftBehind().length === 0);
  const { stdout } = await lab.run(['learn', 'first-cluster']);
  expect(stdout).toContain('Does the cluster accept it?');
  expect(stdout).not.toContain('What does it get?');
});

it('says how to go on if its cluster is killed from outside', async () => {
  const { terminal, see, press } = sit();
  await see(/Your answer/);
  expect((await lab.run(['kill', 'all'])).code).toBe(0);
  press('2\r');
  const { exitCode, stdout } = await terminal;
  expect([exitCode, stdout]).toEqual([3, expect.stringContaining('dsys learn first-cluster')]);
  await eventually(() => leftBehind().length === 0);
});

it('leaves nothing if it is killed itself', async () => {
  const learning = lab.start(['learn', 'first-cluster', '--ui', '--json']);
  await learning.iterable()[Symbol.asyncIterator]().next();
  expect(leftBehind()).not.toEqual([]);
  learning.kill('SIGKILL');
  await eventually(() => leftBehind().length === 0);
  expect((await lab.run(['learn', '--check'])).stderr).toContain('dsys learn first-cluster');
});

it('spares the cluster of the user, and gives it back', async () => {
  await lab.up('--nodes', '1', '--name', 'mine');
  const selected = async () => (await lab.json(['status'])).json.at('cluster', 'name');
  const { stdout } = await lab.shell('yes 1 | DSYS_CLUSTER=mine dsys learn first-cluster');
  expect(stdout).toContain(`dsys start --name ${await selected()} NODE`);
  expect(await selected()).toMatch(/^lesson-/);
  expect((await lab.run(['learn', 'lying-node'])).stderr).toContain(
    'removed the cluster of lesson',
  );
  expect((await lab.json(['ls'])).json.at('clusters')).toHaveLength(2);
  await lab.run(['learn', '--quit']);
  expect((await lab.json(['ls'])).json.at('clusters')).toMatchObject([
    { name: 'mine', used: true },
  ]);
});

it.each(['4,1', 'yes', '1,1,1'])(
  'refuses the answers %s before it starts anything',
  async (given) => {
    expect((await lab.run(['learn', 'first-cluster', '--answers', given])).code).toBe(64);
    expect(readdirSync(lab.home)).toEqual([]);
  },
);

it('takes answers that are separated by spaces', async () => {
  const { stderr } = await lab.run(['learn', 'first-cluster', '--answers', '1 9']);
  expect(stderr).toContain('answer 2: "9" is not a choice');
});
