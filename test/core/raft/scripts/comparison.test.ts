// Tests the comparison itself: a correct transcript passes, and it fails if any number in a
// compared line is changed. So no step can pass because it is not compared.

import { describe, expect, test } from 'vitest';
import { mutantsOf, survivors } from './mutants.ts';
import { compareSteps, type PlayedStep, play } from './scenario.ts';
import { parseScript } from './script.ts';
import { readTranscript } from './transcript.ts';

/** Two voters. The second one receives one entry late, after a probe. */
const script = `
# Comments and blank lines mean nothing.
log-level none
----
ok

add-nodes 2 voters=(1,2) index=4
----
ok

campaign 1
----
ok

stabilize
----
ok

log-level debug
----
ok

propose 1 hello
----
ok

process-ready 1
----
Ready MustSync=true:
Entries:
1/6 EntryNormal "hello"
Messages:
1->2 MsgApp Term:1 Log:1/5 Commit:5 Entries:[1/6 EntryNormal "hello"]

status 1
----
1: StateReplicate match=6 next=7
2: StateReplicate match=5 next=7 inflight=1

deliver-msgs drop=2
----
dropped: 1->2 MsgApp Term:1 Log:1/5 Commit:5 Entries:[1/6 EntryNormal "hello"]

campaign 2
----
INFO 2 became candidate at term 2

stabilize
----
> 2 handling Ready
  Ready MustSync=true:
  Lead:0 State:StateCandidate
  HardState Term:2 Vote:2 Commit:5
  Messages:
  2->1 MsgVote Term:2 Log:1/5
> 1 receiving messages
  2->1 MsgVote Term:2 Log:1/5
  INFO 1 became follower at term 2
> 1 handling Ready
  Ready MustSync=true:
  Lead:0 State:StateFollower
  HardState Term:2 Commit:5
  Messages:
  1->2 MsgVoteResp Term:2 Log:0/0 Rejected (Hint: 0)
> 2 receiving messages
  1->2 MsgVoteResp Term:2 Log:0/0 Rejected (Hint: 0)
  INFO 2 became follower at term 2
> 2 handling Ready
  Ready MustSync=false:
  Lead:0 State:StateFollower

raft-state
----
1: StateFollower (Voter) Term:2 Lead:0
2: StateFollower (Voter) Term:2 Lead:0

raft-log 2
----
1/5 EntryNormal ""
`;

const differencesOf = (played: readonly PlayedStep[]) => JSON.stringify(compareSteps(played));

describe('the comparison with transcripts', () => {
  const steps = parseScript(script);

  test('accepts a correct transcript', () => {
    const played = play(steps);
    expect(compareSteps(played).flat()).toEqual([]);
    expect(played.filter(({ muted }) => !muted)).toHaveLength(9);
  });

  test('reports any changed line', () => {
    const played = play(steps);
    expect(mutantsOf(played).length).toBeGreaterThan(60);
    expect(survivors(played)).toEqual([]);
  });

  test('reports any missing message, entry or printed line', () => {
    const played = play(steps);
    for (const [i, at] of played.entries()) {
      for (const [k, line] of at.step.output.entries()) {
        if (!/->|Entry|match=|Term:\d Lead/.test(line)) continue;
        const step = { ...at.step, output: at.step.output.toSpliced(k, 1) };
        const fewer = played.with(i, { ...at, step, etcd: readTranscript(step) });
        expect(differencesOf(fewer), `without ${line}`).not.toBe(differencesOf(played));
      }
    }
  });

  test('fails for an unknown line, command, option or message', () => {
    const unknown = [
      'raft-state\n----\n\nstabilize\n----\nsomething new\n',
      'dance 1\n----\nok\n',
      'add-nodes 1 voters=(1) color=red\n----\nok\n',
      'stabilize\n----\n1->2 MsgNew Term:1 Log:0/0\n',
      'stabilize log-level=none\n----\nnot ok\n',
    ];
    for (const text of unknown) expect(() => compareSteps(play(parseScript(text))), text).toThrow();
    expect(() => parseScript('campaign 1\n')).toThrow(/no ----/);
  });
});
