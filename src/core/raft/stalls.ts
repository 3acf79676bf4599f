// Detects a leader that cannot do its work, although its heartbeats keep it in office. An entry is applied
// once it is both committed and on the leader's own disk, so the two normally advance together:
//
//   committed, but not on the own disk    the disk has stalled
//   on the own disk, but not committed    the leader's appends or their acknowledgments get lost
//
// Only the lag between the two counts. If all disks are slow, or the whole machine is, neither is ahead, and
// another leader would do no better.

import { jointVote } from '../model/configuration.ts';
import { limits } from '../model/limits.ts';
import type { Leadership, RaftState } from './group-state.ts';

/** Called with every heartbeat. Returns true if this node should give up its leadership. */
export function isStalled(state: RaftState, leadership: Leadership): boolean {
  const { commitIndex, now } = state;
  const { persistedIndex } = state.persistence;
  const { writeLag, diskLag, commitLag, reads, electionTicks } = leadership;
  const diskTicks = diskLag.measure(persistedIndex, commitIndex, now);
  const commitTicks = commitLag.measure(commitIndex, persistedIndex, now);
  const readTicks = now - (reads.oldestBegunAt ?? now);
  // An equally slow disk can be one write behind, which takes as long as the followers needed for the commit.
  const followerTicks = writeLag.measure(persistedIndex, state.log.lastIndex, now) - diskTicks;
  if (diskTicks > limits.electionTicksMax + Math.max(0, followerTicks)) {
    state.stalledIndex = commitIndex;
    return true;
  }
  // The election took a round trip to a majority and its disks, so it tells how long a commit may take.
  const ticksMax = 2 * (limits.electionTicksMax + electionTicks);
  return Math.max(commitTicks, readTicks) > ticksMax && canOthersContinue(state, leadership);
}

/** A voter that is receiving a snapshot does not count, because a new leader would start that again. */
function canOthersContinue(state: RaftState, leadership: Leadership): boolean {
  const result = jointVote(state.configurations.votingSets, (voter) => {
    const progress = leadership.progress.get(voter);
    return progress?.isActive(state.now) === true && progress.mode !== 'snapshot';
  });
  return result === 'won';
}
