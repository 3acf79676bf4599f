// How well the commands of the Raft course tell right programs from wrong ones: they must fail a program
// without Raft and typical bugs, and pass a correct Raft whose design is not that of the solutions.

import { appendFileSync, cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { Course, stages } from '../docs/raft-course.ts';
import { electionBugs, type StudentBug, studentBugs } from '../docs/student-bugs.ts';
import { Lab } from './lab.ts';

const lab = await Lab.open();
afterAll(() => lab.close());
const course = await Course.open(lab, 'js');
const inHome = (path: string) => join(lab.home, path);

cpSync(new URL('../docs/other-raft.mjs', import.meta.url), inHome('other-raft.mjs'));

// It publishes all that the invariants ask for, so that it fails for what it does.
cpSync(inHome('raft-course/js/stage1.mjs'), inHome('no-raft.mjs'));
appendFileSync(
  inHome('no-raft.mjs'),
  `import { node, publish } from './node.mjs';
  const store = new OneNode();
  let commit = 0;
  for (const type of ['generate', 'read', 'write', 'cas'])
    on(type, (request) => {
      if (node.id !== 'n1') return reply(request, { type: 'error', code: 11 });
      commit += 1;
      reply(request, type === 'generate' ? { type: 'generate_ok', id: commit } : store.execute(request.body));
      publish({ role: 'leader', term: 1, commit, data: Object.fromEntries(store.values) });
    });`,
);

it.each(stages.slice(1))('a program without Raft fails stage $number', async (stage) => {
  const { verdict } = await course.test(stage.checks.at(-1) ?? '', 'node no-raft.mjs');
  expect(['invalid', 'unknown']).toContain(verdict);
});

it.each(stages)('a Raft of another design passes stage $number', async (stage) => {
  expect(await course.testStage(stage, 'node other-raft.mjs')).toEqual({ verdict: 'valid' });
});

let programs = 0;

function patchedProgram(bug: StudentBug): string {
  const directory = `bug-${programs++}`;
  cpSync(inHome('raft-course/js'), inHome(directory), { recursive: true });
  for (const [stage, before, after] of bug.patches) {
    const file = inHome(`${directory}/stage${stage}.mjs`);
    const parts = readFileSync(file, 'utf8').split(before);
    expect(parts, before).toHaveLength(2);
    writeFileSync(file, parts.join(after));
  }
  return `node ${directory}/main.mjs ${bug.stage}`;
}

/** Whether a real run meets a bug depends on which node wins an election. */
const runsMax = 8;
/** It needs a follower that misses a commit but still reaches the leader, which real runs rarely have. */
const isRare = ({ name }: StudentBug) => name === 'a follower does not wait for the read index';

it.each(studentBugs.filter((bug) => !isRare(bug)))('stage $stage finds: $name', async (bug) => {
  const program = patchedProgram(bug);
  const stage = stages.find(({ number }) => number === bug.stage) ?? expect.unreachable();
  let result = await course.testStage(stage, program);
  for (let runs = 1; runs < runsMax && result.verdict === 'valid'; runs++)
    result = await course.testStage(stage, program);
  // A patch that only crashes the program would prove nothing.
  expect(result.why).not.toContain('ended (');
  expect(result.verdict).not.toBe('valid');
});

it.each(electionBugs)('every run of stage 2 finds: $name', async (bug) => {
  const program = patchedProgram(bug);
  const flags = stages[1]?.checks.find((each) => each.includes('--elections'));
  for (const mode of ['', ...[1, 2, 3].map((seed) => `--simulate --faults none --seed ${seed}`)])
    expect(await course.test(`${flags} ${mode}`, program)).toEqual({
      verdict: 'invalid',
      why: expect.stringMatching(bug.why),
    });
});

it('one leader that steps down does not pass the check of elections', async () => {
  const onlyOnce = `if (response?.term > this.term && this.role === 'leader') {
    if (this.wasDeposed) return null;
    this.wasDeposed = true;
  }
  if (response !== null) this`;
  const program = patchedProgram({
    name: 'a leader steps down only once for a response',
    stage: 2,
    patches: [[2, 'if (response !== null) this', onlyOnce]],
  });
  for (const seed of [1, 2, 3]) {
    const flags = `unique-ids --nodes 5 --duration 1s --elections --simulate --faults none --seed ${seed}`;
    expect(await course.test(flags, program)).toEqual({
      verdict: 'invalid',
      why: expect.stringContaining('was still the leader of term'),
    });
  }
});

it('the check of elections says if no leader lived to get a response with a higher term', async () => {
  const ask = 'const response = await rpc(peer, { ...body, term });';
  const resigning = `const resign = setTimeout(() => {
    if (this.role !== 'leader' || this.term !== term) return;
    this.become('follower', null);
    this.resetElectionTimer();
  }, 100);
  ${ask}
  clearTimeout(resign);`;
  const program = patchedProgram({ name: 'resigns', stage: 2, patches: [[2, ask, resigning]] });
  const flags = 'unique-ids --duration 1s --elections --simulate --faults none --seed 1 --seeds 1';
  const warningsOf = async (command: string) =>
    JSON.parse((await course.shell(`dsys test ${flags} --json -- ${command}`)).stdout).evidence
      .warnings;
  expect(await warningsOf(program)).toContainEqual(expect.stringMatching(/^not tried: a response/));
  expect(await warningsOf(course.solution(2))).toEqual([]);
});

it('a program without Raft does not pass the check of elections', async () => {
  const flags = 'unique-ids --duration 1s --elections --simulate --faults none --seed 1';
  expect(await course.test(flags, 'node no-raft.mjs')).toEqual({
    verdict: 'unknown',
    why: expect.stringContaining('the elections were not checked'),
  });
});

it.each(studentBugs.filter(isRare))('the simulator finds: $name', async (bug) => {
  const flags = 'lin-kv --nodes 3 --simulate --seed 1 --seeds 100';
  expect(await course.test(flags, patchedProgram(bug))).toMatchObject({ verdict: 'invalid' });
});
