// Detects a leader that cannot do its work, although its heartbeats keep it in office. An entry is applied
// once it is both committed and on the leader's own disk, so the two normally advance together:
//
//   committed, but not on the own disk    the disk has stalled
//   on the own disk, but not committed    the leader's appends or their acknowledgments get lost
//
// Only the lag between the two counts. If all disks are slow, or the whole machine is, neither is ahead, and
// another leader would do no better.

import { jointVote } from '../model/configuration.ts';
import { logIndex } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { Stall } from './contract.ts';
import type { Leadership, RaftState } from './group-state.ts';

/** Called with every heartbeat. Returns why this node should give up its leadership, or null. */
export function findStall(state: RaftState, leadership: Leadership): Stall | null {
  const { commitIndex, now } = state;
  const { persistedIndex } = state.persistence;
  const { matchLag, voterLag, diskLag, commitLag, reads, electionTicks } = leadership;
  const diskTicks = diskLag.measure(persistedIndex, commitIndex, now);
  const commitTicks = commitLag.measure(commitIndex, persistedIndex, now);
  const readTicks = now - (reads.oldestBegunAt ?? now);
  const furthest = furthestMatch(state, leadership);
  matchLag.measure(furthest, state.log.lastIndex, now);
  // The election took a round trip to a majority and its disks, so it tells how long a commit may take.
  const ticksMax = 2 * (limits.electionTicksMax + electionTicks);
  // An equally slow disk can be one write behind, which takes as long as the fastest voter needs.
  const followerTicks = matchLag.recentTicks;
  if (diskTicks > limits.electionTicksMax + followerTicks) {
    state.stalledIndex = commitIndex;
    return 'disk-behind-commit';
  }
  // If a link is cut, nothing commits without this disk, but another leader may reach more voters.
  const voterTicks = voterLag.measure(persistedIndex, furthest, now);
  if (voterTicks > ticksMax + followerTicks) {
    state.stalledIndex = logIndex(furthest);
    return 'disk-behind-voter';
  }
  const isLate = Math.max(commitTicks, readTicks) > ticksMax;
  if (!isLate || !canOthersContinue(state, leadership)) return null;
  return commitTicks > ticksMax ? 'no-commit' : 'no-read';
}

/** The highest index on the disk of another voter, or 0 if every majority needs this node. */
function furthestMatch({ configurations }: RaftState, { progress }: Leadership): number {
  const { voters } = configurations.current;
  return voters.length < 3
    ? 0
    : Math.max(...voters.map((voter) => progress.get(voter)?.match ?? 0));
}

/** A voter that is receiving a snapshot does not count, because a new leader would start that again. */
function canOthersContinue(state: RaftState, leadership: Leadership): boolean {
  const result = jointVote(state.configurations.votingSets, (voter) => {
    const progress = leadership.progress.get(voter);
    return progress?.isActive(state.now) === true && progress.mode !== 'snapshot';
  });
  return result === 'won';
}
