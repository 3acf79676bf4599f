// A typical bug for each stage. Each class is the solution of its stage with one method replaced.

import { OneNode } from './stage1.mjs';
import { Election } from './stage2.mjs';
import { Replication } from './stage3.mjs';
import { Commit } from './stage4.mjs';
import { Reads } from './stage5.mjs';
import { Persistence } from './stage6.mjs';

/** Stage 1: a cas creates a key that does not exist. */
export class CasCreates extends OneNode {
  execute(command) {
    const { type, key, from } = command;
    if (type === 'cas' && !this.values.has(key)) this.values.set(key, from);
    return super.execute(command);
  }
}

/** Stage 2: a node votes for every candidate that asks. */
export class DoubleVote extends Election {
  mayVoteFor() {
    return true;
  }
}

/** Stage 3: a follower takes any entry at the right index for the leader's. */
export class IndexOnly extends Replication {
  hasEntry(index) {
    return index <= this.lastIndex;
  }
}

/** Stage 4: a majority commits an entry of an earlier term (figure 8 of the Raft paper). */
export class Figure8 extends Commit {
  committableIndex() {
    return this.majorityIndex();
  }
}

/** Stage 5: a leader assumes that it has not been replaced. */
export class StaleLeader extends Reads {
  confirmLeadership() {
    return true;
  }
}

/** Stage 6: the term and the log are saved, but the vote is not. */
export class ForgottenVote extends Persistence {
  save(record) {
    super.save('votedFor' in record ? { ...record, votedFor: null } : record);
  }
}
