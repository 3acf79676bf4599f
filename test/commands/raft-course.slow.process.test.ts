// The Raft course in JavaScript, with the commands of its page. test/peers/raft-course.test.ts does the
// same in Python.

import { afterAll, describe, expect, it } from 'vitest';
import { Course, lastCommands, stages } from '../docs/raft-course.ts';
import { Lab } from './lab.ts';

const lab = await Lab.open();
afterAll(() => lab.close());
const course = await Course.open(lab, 'js');

await course.shell(`echo "import { on } from './node.mjs';
  for (const type of ['read', 'write', 'cas', 'generate']) on(type, () => {});" >idle.mjs`);

const finalChecks = lastCommands.filter(({ program }) => program === course.solution(0));

it('the page has six stages and two final checks', () => {
  expect(stages.map(({ number }) => number)).toEqual([1, 2, 3, 4, 5, 6]);
  expect(finalChecks).toHaveLength(2);
});

describe.each(stages)('stage $number', (stage) => {
  const { number, checks, bug } = stage;

  it('fails with the previous solution, and passes with its own', () => course.expectStage(stage));

  it('is not passed by a program that refuses or ignores all requests', async () => {
    // In simulated time, because dsys waits long for such programs.
    for (const program of ['node node.mjs', 'node idle.mjs'])
      for (const flags of checks) {
        const { verdict } = await course.test(`${flags} --simulate --seeds 1`, program);
        expect(['invalid', 'unknown']).toContain(verdict);
      }
  });

  it(`has the bug ${bug.name}, whose command passes with the solution`, async () => {
    expect(await course.test(bug.flags, bug.program)).toEqual({
      verdict: 'invalid',
      why: expect.stringContaining(bug.output),
    });
    expect(bug.output).not.toBe('');
    expect(await course.test(bug.flags, course.solution(number))).toEqual({ verdict: 'valid' });
  });
});

it.each(finalChecks)('the last solution passes $flags', async ({ flags }) => {
  expect(await course.test(flags, course.solution(6))).toEqual({ verdict: 'valid' });
});

it('the last solution drops a line that a power cut has torn', async () => {
  const { stdout, stderr } = await course.shell(`mkdir torn
    printf '{"term":1,"votedFor":null}\\n\\0\\0\\0"votedFor":"n2"}\\n' >torn/raft.jsonl
    DSYS_DIR=torn node --input-type=module -e "
      import { Persistence } from './raft-course/js/stage6.mjs';
      new Persistence().recover();
      process.exit();"
    cat torn/raft.jsonl`);
  expect(stdout, stderr).toBe('{"term":1,"votedFor":null}\n');
});

it('the search finds a last solution that responds before it saves', async () => {
  await course.shell(`echo "import { on, reply } from './raft-course/js/node.mjs';
    import { Persistence } from './raft-course/js/stage6.mjs';
    class Late extends Persistence { save(record) { process.nextTick(() => super.save(record)); } }
    on('init', (request) => { new Late().start(); reply(request, { type: 'init_ok' }); });" >late.mjs`);
  const { flags = '' } = finalChecks.find((each) => each.flags.includes('power-cut')) ?? {};
  expect(await course.test(`${flags} --seed 1 --seeds 100`, 'node late.mjs')).toMatchObject({
    verdict: 'invalid',
  });
});
