// The Raft course in Python, with the commands of its page. Python cannot be simulated, so the rules that
// random faults rarely reach are tested on the classes themselves.

import { afterAll, expect, it } from 'vitest';
import { Lab } from '../commands/lab.ts';
import { Course, lastCommands, stages, type TestResult } from '../docs/raft-course.ts';

const lab = await Lab.open();
afterAll(() => lab.close());
const course = await Course.open(lab, 'python');

it.each(stages)(
  'stage $number fails with the previous solution, and passes with its own',
  (stage) => course.expectStage(stage),
);

it('the last solution passes the test with all faults', async () => {
  const flags = lastCommands[0]?.flags ?? '';
  expect(flags).toContain('--faults all');
  expect(await course.test(flags, course.solution(6))).toEqual({ verdict: 'valid' });
});

/** Whether a live run meets a bug depends on which node wins an election. */
const runsMax = 20;

/** On a busy machine, a workload of a few seconds can end before the nodes have elected a leader. */
const endedBeforeElection = ({ why = '' }: TestResult) => /^no \w+ succeeded: .*leader/.test(why);

it.each([1, 2, 3, 5])(
  'live runs find the bug of stage %d, and none in its solution',
  async (number) => {
    const name = stages[number - 1]?.bug.name;
    const { flags = '', program = '' } =
      lastCommands.find((each) => each.program.endsWith(`main.py ${name}`)) ?? {};
    const repeatWhile = async (command: string, isOpen: (result: TestResult) => boolean) => {
      let result = await course.test(flags, command);
      for (let runs = 1; runs < runsMax && isOpen(result); runs++)
        result = await course.test(flags, command);
      return result;
    };
    const control = repeatWhile(course.solution(number), endedBeforeElection);
    const found = await repeatWhile(program, ({ verdict }) => /^(valid|unknown)$/.test(verdict));
    expect(found.verdict).toBe('invalid');
    expect(await control).toEqual({ verdict: 'valid' });
  },
);

/** Runs the body of an async function, and returns the lines that it prints. */
async function python(body: string): Promise<string[]> {
  const { stdout, stderr, code } = await course.shell(`cd raft-course/python; python3 - <<'END'
import asyncio, os, tempfile
from bugs import *
async def test():${body}
asyncio.run(test())
END`);
  expect(code, stderr).toBe(0);
  return stdout.trimEnd().split('\n');
}

it('only the bug figure-8 commits an old entry that a majority has', async () => {
  const printed = await python(`
    for raft in [Commit(), Figure8()]:
        raft.term, raft.log = 3, [{"term": term} for term in [0, 1, 3]]
        for copied in [1, 2]:
            raft.match_index = {"n2": copied, "n3": 0}
            print(raft.committable_index())`);
  expect(printed).toEqual(['0', '2', '1', '2']);
});

it('a vote depends on the last term first, and then on the length of the log', async () => {
  const printed = await python(`
    raft = Commit()
    raft.log = [{"term": term} for term in [0, 1, 2]]
    for term, index in [(1, 9), (2, 1), (2, 2), (3, 1)]:
        print(raft.may_vote_for("n2", {"last_term": term, "last_index": index}))`);
  expect(printed).toEqual(['False', 'False', 'True', 'True']);
});

it('only the bug forgotten-vote votes again after restarts that cut off a line', async () => {
  const printed = await python(`
    for program in [Persistence, ForgottenVote]:
        os.environ["DSYS_DIR"] = tempfile.mkdtemp(dir=".")
        for candidate in ["n2", "n3", "n2"]:
            raft = program()
            raft.start()
            raft.observe_term(1)
            print(raft.on_request_vote({"last_term": 0, "last_index": 0}, candidate)["ok"])
            raft.file.write(b'{"term": 2')
            raft.file.close()`);
  expect(printed).toEqual(['True', 'False', 'True', 'True', 'True', 'True']);
});

it('the last solution drops a line that a power cut has torn', async () => {
  const printed = await python(`
    os.environ["DSYS_DIR"] = tempfile.mkdtemp(dir=".")
    with open(os.environ["DSYS_DIR"] + "/raft.jsonl", "wb") as file:
        file.write(b'{"term": 1, "voted_for": null}\\n\\0\\0\\0"voted_for": "n2"}\\n')
    raft = Persistence()
    raft.start()
    print(raft.term, raft.voted_for)`);
  expect(printed).toEqual(['1 None']);
});
