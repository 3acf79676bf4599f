// All allowed differences between our group and etcd's, by script and step, with the reason. A
// difference that is not listed makes the test fail, and so does a listed one that no longer
// occurs.
//
// Differences that affect every script are handled where they occur:
// - a log after a snapshot starts at term 0, not 1 (messages.ts, scripted-member.ts)
// - MsgSnap has its own response, and an append of an old term is answered by a heartbeat-ack
//   with the newer term (messages.ts)
// - etcd prints learners as followers (scripted-member.ts); members of a new leader are active until
//   they are silent (comparison.ts)
// - a commit is sent immediately only if the host requests it (group.ts)
// - the report of applied entries is not delivered, because the group would become quiescent (group.ts)
// - PreVote and leases are always on here; commands.ts translates scripts without them
// - there are twice as many heartbeats per election timeout, so equal ones in a step count once
//   (comparison.ts)

import { changeDeviations } from './change-deviations.ts';
import type { Replacement } from './scenario.ts';

export const reasons = {
  answered:
    'a refused PreVote is answered, so that the sender does not wait: a pre-candidate that ' +
    'a majority refuses becomes a follower without a leader again',
  leased: 'a leader refuses votes and PreVotes until it receives a message from the new leader',
  known:
    'the lease of a leader can end, but the leader is not forgotten, because clients are sent there',
  melted:
    'acknowledgments that wait for the same write are combined, and a commit alone writes nothing',
  durable: 'a message with a new term or vote is sent when these are durable, not during the write',
  learns: 'a new node is a learner first, and changes wait until an entry of the term is committed',
  inForce:
    'a configuration is used as soon as it is in the log, not when it is applied: what the new ' +
    'voters have is committed immediately, and a removed node is told once',
  own:
    'only the snapshot that is being sent counts: one with another index is not waited for, and ' +
    'the one with index 12 is sent again',
} as const;

export interface Deviation extends Replacement {
  readonly line: number;
  readonly text: string;
  readonly why: keyof typeof reasons;
  /** `-`: only etcd, `+`: only our group (comparison.ts). */
  readonly differences: readonly string[];
}

export const deviations: Readonly<Record<string, readonly Deviation[]>> = {
  'async_storage_writes.txt': [
    {
      line: 535,
      text: 'process-append-thread 1 2 3',
      why: 'melted',
      differences: ['- 2->1 appended t1 to 13', '- 3->1 appended t1 to 13'],
    },
    {
      line: 576,
      text: 'deliver-msgs 1 2 3',
      why: 'melted',
      differences: ['- receives 2->1 appended t1 to 13', '- receives 3->1 appended t1 to 13'],
    },
    {
      line: 647,
      text: 'process-append-thread 1 2 3',
      why: 'melted',
      differences: ['- 2->1 appended t1 to 14', '- 3->1 appended t1 to 14'],
    },
    {
      line: 688,
      text: 'deliver-msgs 1 2 3',
      why: 'melted',
      differences: ['- receives 2->1 appended t1 to 14', '- receives 3->1 appended t1 to 14'],
    },
    {
      line: 726,
      text: 'process-ready 1 2 3',
      why: 'melted',
      differences: ['+ 2->1 appended t1 to 15', '+ 3->1 appended t1 to 15'],
    },
    {
      line: 755,
      text: 'process-append-thread 2 3',
      why: 'melted',
      differences: ['- 2->1 appended t1 to 15', '- 3->1 appended t1 to 15'],
    },
    {
      line: 809,
      text: 'process-append-thread 2 3',
      why: 'melted',
      differences: ['- 2->1 appended t1 to 15', '- 3->1 appended t1 to 15'],
    },
    {
      line: 840,
      text: 'deliver-msgs 1 2 3',
      why: 'melted',
      differences: ['- receives 2->1 appended t1 to 15', '- receives 3->1 appended t1 to 15'],
    },
  ],
  'async_storage_writes_append_aba_race.txt': [
    {
      line: 85,
      text: 'process-ready 3',
      why: 'durable',
      instead: ['process-ready 3', 'process-append-thread 3'],
      differences: [],
    },
    {
      line: 249,
      text: 'process-ready 4',
      why: 'durable',
      instead: ['process-ready 4', 'process-append-thread 4'],
      differences: [],
    },
    {
      line: 394,
      text: 'process-ready 1',
      why: 'durable',
      differences: ['- 1->4 heartbeat-ack t3'],
    },
    {
      line: 405,
      text: 'deliver-msgs 4',
      why: 'durable',
      instead: ['peer-up 4 1'],
      differences: ['- receives 1->4 heartbeat-ack t3'],
    },
    {
      line: 485,
      text: 'process-append-thread 1',
      why: 'durable',
      differences: ['+ 1->4 heartbeat-ack t3'],
    },
  ],
  ...changeDeviations,
  'forget_leader.txt': [
    {
      line: 39,
      text: 'raft-state',
      why: 'known',
      differences: [
        '- 2: StateFollower (Voter) Term:1 Lead:0',
        '+ 2: StateFollower (Voter) Term:1 Lead:1',
      ],
    },
    {
      line: 50,
      text: 'raft-state',
      why: 'known',
      differences: [
        '- 2: StateFollower (Voter) Term:1 Lead:0',
        '+ 2: StateFollower (Voter) Term:1 Lead:1',
      ],
    },
    {
      line: 62,
      text: 'raft-state',
      why: 'known',
      differences: [
        '- 2: StateFollower (Voter) Term:1 Lead:0',
        '- 4: StateFollower (Non-Voter) Term:1 Lead:0',
        '+ 2: StateFollower (Voter) Term:1 Lead:1',
        '+ 4: StateFollower (Non-Voter) Term:1 Lead:1',
      ],
    },
    {
      line: 74,
      text: 'stabilize',
      why: 'known',
      differences: ['- 2 has a Ready role follower lead 0', '- 4 has a Ready role follower lead 0'],
    },
  ],
  'forget_leader_prevote_checkquorum.txt': [
    {
      line: 57,
      text: 'stabilize',
      why: 'answered',
      differences: [
        '+ 1->3 poll refused t1',
        '+ 2->3 poll refused t1',
        '+ receives 1->3 poll refused t1',
        '+ receives 2->3 poll refused t1',
      ],
    },
    {
      line: 94,
      text: 'raft-state',
      why: 'known',
      differences: [
        '- 2: StateFollower (Voter) Term:1 Lead:0',
        '+ 2: StateFollower (Voter) Term:1 Lead:1',
      ],
    },
    {
      line: 118,
      text: 'stabilize 2',
      why: 'known',
      differences: [
        '- 2 has a Ready role follower lead 0',
        '- 2 has a Ready role follower lead 0',
        '- 2 lead 0',
        '+ 2 lead 1',
      ],
    },
    {
      line: 214,
      text: 'stabilize 2',
      why: 'known',
      differences: [
        '- 2 has a Ready role follower lead 0',
        '- 2 has a Ready role follower lead 0',
        '- 2 lead 0',
        '+ 2 lead 3',
      ],
    },
  ],
  'prevote.txt': [
    {
      line: 85,
      text: 'stabilize',
      why: 'melted',
      differences: ['- 3->1 appended t1 to 12', '- receives 3->1 appended t1 to 12'],
    },
    {
      line: 139,
      text: 'stabilize',
      why: 'leased',
      differences: [
        '- 1->2 poll granted t2',
        '- 1->2 vote granted t2',
        '+ 1->2 poll refused t1',
        '- receives 1->2 poll granted t2',
        '- receives 1->2 vote granted t2',
        '+ receives 1->2 poll refused t1',
        '- 1 has a Ready role follower lead 0 term 2 vote 2 commit 12',
        '- 1 has a Ready role follower lead 2 term 2 vote 2 commit 12',
        '- 1 has a Ready role follower lead 2 term 2 vote 2 commit 13',
        '- 1 vote 2',
        '+ 1 vote 0',
      ],
    },
  ],
  'prevote_checkquorum.txt': [
    {
      line: 34,
      text: 'stabilize',
      why: 'answered',
      differences: [
        '+ 1->2 poll refused t1',
        '+ 3->2 poll refused t1',
        '+ receives 1->2 poll refused t1',
        '+ receives 3->2 poll refused t1',
        '- 2 role pre-candidate',
        '+ 2 role follower',
      ],
    },
    {
      line: 89,
      text: 'stabilize',
      why: 'answered',
      differences: ['+ 1->3 poll refused t1', '+ receives 1->3 poll refused t1'],
    },
    {
      line: 206,
      text: 'stabilize',
      why: 'answered',
      differences: [
        '+ 2->1 poll refused t2',
        '+ 3->1 poll refused t2',
        '+ receives 2->1 poll refused t2',
        '+ receives 3->1 poll refused t2',
        '- 1 role pre-candidate',
        '+ 1 role follower',
      ],
    },
    {
      line: 230,
      text: 'stabilize',
      why: 'answered',
      differences: ['+ 3->2 poll refused t2', '+ receives 3->2 poll refused t2'],
    },
  ],
  'snapshot_succeed_via_app_resp_behind.txt': [
    {
      line: 151,
      text: 'stabilize 1',
      why: 'own',
      differences: ['- 1->3 append t1 after 1/11 commit 12 [1/12 "\\"foo\\""]', '- 1 has a Ready'],
    },
    {
      line: 163,
      text: 'status 1',
      why: 'own',
      instead: [...Array(6).fill('tick-heartbeat 1'), 'stabilize', 'status 1'],
      differences: [
        '+ switches 3 voters=(1 2 3)',
        '- 3: StateReplicate match=11 next=13 inflight=1',
        '+ 3: StateReplicate match=12 next=13',
        '- 3 commit 11',
        '+ 3 commit 12',
      ],
    },
  ],
};
