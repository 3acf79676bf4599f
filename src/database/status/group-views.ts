// Combines the nodes' reports about one Raft group: the highest term counts, and only a node that reports
// itself as leader in that term is the leader. If there is none, an older one counts while a majority
// follows it, because a candidate with a stalled disk cannot tell anyone of its term.
//
// In a PBFT cluster, terms are views. A node that lies or is alone may claim any of them, so the view is
// the highest one that enough nodes have reached.

import { liarsMax, majority } from '../../core/model/configuration.ts';
import type { GroupStatus, NodeStatus } from '../../core/model/status.ts';

export interface GroupView {
  readonly leader: string | null;
  readonly term: number;
  readonly commitIndex: number;
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly keys: number;
  /** Reports by node. */
  readonly reports: ReadonlyMap<string, GroupStatus>;
}

/** One view per group; a group without reports has no members and no leader. */
export function groupViews(answers: readonly NodeStatus[], groups: number): GroupView[] {
  const reports = Array.from({ length: groups }, () => new Map<string, GroupStatus>());
  for (const answer of answers) {
    for (const status of answer.groups) reports[status.group]?.set(answer.node, status);
  }
  const nodes = answers.find(({ pbft }) => pbft !== undefined)?.peers.length ?? 0;
  return reports.map((each) => groupView(each, liarsMax(nodes + 1)));
}

/** Returns the highest of the numbers after ignoring the `doubted` highest ones, which may be lies. */
export function reached(numbers: readonly number[], doubted: number): number {
  const falling = [...numbers].sort((a, b) => b - a);
  return falling[Math.min(doubted, falling.length - 1)] ?? 0;
}

function groupView(reports: ReadonlyMap<string, GroupStatus>, doubted: number): GroupView {
  const terms = [...reports.values()].map((status) => status.term);
  const term =
    (doubted === 0 ? termOfFollowedLeader(reports) : undefined) ?? reached(terms, doubted);
  const ofTerm = [...reports].filter(([, status]) => status.term === term);
  const leading = ofTerm.find(([, status]) => status.role === 'leader');
  const freshest = leading?.[1] ?? mostCommitted(ofTerm.map(([, status]) => status));
  return {
    leader: leading?.[0] ?? null,
    term,
    commitIndex: freshest?.commitIndex ?? 0,
    voters: freshest?.voters ?? [],
    learners: freshest?.learners ?? [],
    keys: freshest?.keys ?? 0,
    reports,
  };
}

/** The term of the newest leader, if a majority of its voters still follow it. */
function termOfFollowedLeader(reports: ReadonlyMap<string, GroupStatus>): number | undefined {
  const leaders = [...reports.values()].filter(({ role }) => role === 'leader');
  const [newest] = leaders.sort((a, b) => b.term - a.term);
  if (newest === undefined) return undefined;
  const { term, leader, voters } = newest;
  const following = voters
    .map((voter) => reports.get(voter))
    .filter((report) => report?.term === term && report.leader === leader);
  return following.length >= majority(voters.length) ? term : undefined;
}

/** Fills in the leader from its followers' reports if it did not respond itself. */
export function withNamedLeader(view: GroupView): GroupView {
  const ofTerm = [...view.reports.values()].filter(({ term }) => term === view.term);
  return { ...view, leader: view.leader ?? ofTerm.find(({ leader }) => leader)?.leader ?? null };
}

function mostCommitted(statuses: readonly GroupStatus[]): GroupStatus | undefined {
  return [...statuses].sort((a, b) => b.commitIndex - a.commitIndex)[0];
}
