// Explains why a node leads the cluster, or why none does: what happened to the leader before, and the
// rounds of the election (rounds.ts). A PBFT cluster has no elections, so its view change is explained.

import { quorumOf } from '../../core/model/configuration.ts';
import type { Resignation } from '../../core/raft/contract.ts';
import type { RoleEvent } from '../../database/events/node-events.ts';
import { ClusterState } from '../cluster-state.ts';
import type { TimelineEvent } from '../event.ts';
import { listOf, sentenceOf } from '../format-event.ts';
import type { Explanation } from './explain.ts';
import { type Round, roundsOf, sentencesOfRound, stepsOfRound } from './rounds.ts';
import type { DiagramStep } from './steps.ts';

/** `subject` is a node name or `leader`. Returns null if no recorded event shows that node as the leader. */
export function explainElection(
  subject: string,
  events: readonly TimelineEvent[],
): Explanation | null {
  const now = stateAfter(events);
  const leaderships = leadershipsOf(events, now.isPbft);
  if (subject === 'leader' && !hasLeader(now)) return explainVacancy(leaderships.at(-1), events);
  const at = leaderships.findLastIndex(({ leader }) => subject === 'leader' || leader === subject);
  const won = leaderships[at];
  if (won === undefined) return null;
  const before = stateAfter(events.slice(0, events.indexOf(won)));
  const change = { won, previous: leaderships[at - 1], before, events };
  return now.isPbft ? explainView(change) : explainVictory(change);
}

interface Change {
  readonly won: RoleEvent;
  readonly previous: RoleEvent | undefined;
  /** The cluster just before `won`. */
  readonly before: ClusterState;
  readonly events: readonly TimelineEvent[];
}

function stateAfter(events: readonly TimelineEvent[]): ClusterState {
  const clusterState = new ClusterState();
  for (const event of events) clusterState.apply(event);
  return clusterState;
}

/**
 * The first event of each term that has a leader. In a PBFT cluster, the event of any node names the
 * primary.
 */
function leadershipsOf(events: readonly TimelineEvent[], isPbft: boolean): readonly RoleEvent[] {
  const found: RoleEvent[] = [];
  for (const event of events.filter(isControlRole)) {
    const namesLeader = isPbft ? event.leader !== null : event.role === 'leader';
    if (namesLeader && event.term > (found.at(-1)?.term ?? -1)) found.push(event);
  }
  return found;
}

function isControlRole(event: TimelineEvent): event is RoleEvent {
  return event.kind === 'role' && event.group === 0;
}

/**
 * True if the last elected node still leads and is running. A paused or replaced node may only believe that
 * it leads.
 */
function hasLeader({ elected, nodes }: ClusterState): boolean {
  const node = nodes.get(elected.get(0)?.node ?? '');
  return node?.replicas.get(0)?.role === 'leader' && node.condition !== 'paused';
}

function explainVictory({ won, previous, before, events }: Change): Explanation {
  const { node, term } = won;
  const isWinning = (round: Round): boolean => round.candidate === node && round.term === term;
  const rounds = roundsAfter(previous, events).filter((each) => each.t <= won.t || isWinning(each));
  const told = describeRounds(rounds, events);
  const { t, votes } = victoryOf(won, events);
  const voters = rounds.findLast(isWinning)?.campaign?.voters;
  const count =
    votes === null || voters === undefined
      ? `The votes that ${node} counted are no longer on record: nodes remember only their latest steps.`
      : `${node} won with the ${votes.length === 1 ? 'vote' : 'votes'} of ${listOf(votes)}: ` +
        `${votes.length} of ${voters.length} is a majority.`;
  return explanationOf(
    [
      `${sentenceOf(won, before)}.`,
      ...resignationOf(previous, won.t, events),
      ...told.sentences,
      count,
    ],
    [
      ...stepsOfLoss(previous, t, events),
      ...told.steps,
      { t, from: node, to: null, text: `leads, term ${term}` },
    ],
  );
}

/**
 * When a node won its election, and with whose votes. It prefers the node's own `victory` record, because the
 * time of the role event `won` may be less exact.
 */
function victoryOf(
  won: RoleEvent,
  events: readonly TimelineEvent[],
): { readonly t: number; readonly votes: readonly string[] | null } {
  for (const event of events) {
    if (event.kind !== 'election' || event.node !== won.node) continue;
    const { t, decision } = event;
    if (decision.kind === 'victory' && decision.term === won.term)
      return { t, votes: decision.votes };
  }
  return { t: won.t, votes: null };
}

/**
 * The election rounds since the `previous` leader was elected. Pre-vote rounds are left out if their
 * candidate went back to following that leader.
 */
function roundsAfter(
  previous: RoleEvent | undefined,
  events: readonly TimelineEvent[],
): readonly Round[] {
  if (previous === undefined) return roundsOf(events);
  const followedAt = new Map<string, number>();
  for (const { t, node, term, leader } of events.filter(isControlRole))
    if (term === previous.term && leader !== null) followedAt.set(node, t);
  return roundsOf(events).filter(({ t, candidate, term, pre }) =>
    pre ? t > (followedAt.get(candidate) ?? previous.t) : term > previous.term,
  );
}

/**
 * Describes the rounds. A node without a majority keeps trying, so only its first and last attempts are
 * shown.
 */
function describeRounds(
  rounds: readonly Round[],
  events: readonly TimelineEvent[],
): Pick<Explanation, 'sentences' | 'steps'> {
  const kept = rounds.filter((round) => {
    const own = rounds.filter(({ candidate }) => candidate === round.candidate);
    const lastAttempt = own.slice(own.at(-1)?.pre ? -1 : -2);
    return round === own[0] || lastAttempt.includes(round);
  });
  const others = rounds.length - kept.length;
  const leftOut = `${others === 1 ? 'One round' : `${others} rounds`} in between elected nobody.`;
  return {
    sentences: [
      ...kept.flatMap((round) => sentencesOfRound(round, events)),
      ...(others === 0 ? [] : [leftOut]),
    ],
    steps: kept.flatMap(stepsOfRound),
  };
}

function explainVacancy(
  last: RoleEvent | undefined,
  events: readonly TimelineEvent[],
): Explanation {
  const now = stateAfter(events);
  const rounds = roundsAfter(last, events);
  const told = describeRounds(rounds, events);
  const voters = rounds.findLast(({ campaign }) => campaign !== null)?.campaign?.voters;
  const changing = now.sortedNodes
    .filter(({ replicas }) => now.isPbft && replicas.get(0)?.role === 'candidate')
    .map(({ name }) => name);
  return explanationOf(
    [
      `The cluster has no ${now.words.leader} at the moment.`,
      ...(last === undefined ? [] : [lastLeaderSentence(last, now)]),
      ...resignationOf(last, now.t, events),
      ...told.sentences,
      ...(changing.length === 0 ? [] : [`${listOf(changing)} asked for a new view.`]),
      now.isPbft ? quorumSentence(now) : majoritySentence(voters),
    ],
    [...stepsOfLoss(last, now.t, events), ...told.steps],
  );
}

function lastLeaderSentence({ leader, term }: RoleEvent, { nodes, words }: ClusterState): string {
  const condition = nodes.get(leader ?? '')?.condition ?? 'removed';
  const state =
    condition === 'up' ? 'It runs, but has given up that role' : `Its state is now "${condition}"`;
  return `The last one was ${leader}, in ${words.term} ${term}. ${state}.`;
}

const resignations: Readonly<Record<Resignation['reason'], string>> = {
  'no-quorum': 'no majority had responded to it for an election timeout',
  'disk-behind-commit': 'its disk had not stored entries that were committed long before',
  'disk-behind-voter': 'its disk had not stored entries that another node had stored long before',
  'no-commit': 'its entries were not committed, although a majority responded to it',
  'no-read': 'its reads were not confirmed, although a majority responded to it',
};

/** Says why the leader had stepped down by the time `until`. Empty if it had not. */
function resignationOf(
  led: RoleEvent | undefined,
  until: number,
  events: readonly TimelineEvent[],
): readonly string[] {
  for (const event of events) {
    if (event.kind !== 'election' || event.t > until) continue;
    const { node, decision } = event;
    if (decision.kind === 'resignation' && decision.term === led?.term)
      return [`${node} had stepped down, because ${resignations[decision.reason]}.`];
  }
  return [];
}

function majoritySentence(voters: readonly string[] | undefined): string {
  if (voters === undefined) return 'No running node remembers asking for votes.';
  return `A leader needs ${quorumOf('raft', voters.length)} of ${voters.length} votes, including its own.`;
}

function quorumSentence({ nodes: { size } }: ClusterState): string {
  return `A new view begins when ${quorumOf('pbft', size)} of the ${size} nodes ask for it.`;
}

function explainView({ won, previous, before, events }: Change): Explanation {
  const { t, term: view } = won;
  const primary = won.leader ?? won.node;
  const messages = events
    .filter((event) => event.kind === 'message')
    .filter(({ term }) => term === view);
  // The time of `won` may be rounded down to milliseconds.
  const requests = messages.filter((each) => each.what === 'view-change' && each.t <= t + 1);
  // If the primary was the last to ask, its view began before its own request reached anyone.
  const askers = [...new Set(requests.flatMap(({ from }) => [from, primary]))].sort();
  const arrows = [
    ...askers.flatMap(
      (asker) => requests.findLast(({ from, node }) => from === asker && node === primary) ?? [],
    ),
    ...messages.filter(({ what, from }) => what === 'new-view' && from === primary),
  ];
  return explanationOf(
    [
      `${sentenceOf(won, before)}.`,
      'PBFT has no elections: the nodes take turns in a fixed order, and each turn is called a view.',
      ...(view === 0 ? [`${primary} is the first in that order.`] : []),
      ...(askers.length === 0
        ? []
        : [`${listOf(askers)} asked for view ${view}, which is the turn of ${primary}.`]),
      quorumSentence(stateAfter(events)),
    ],
    [
      ...stepsOfLoss(previous, t, events),
      ...arrows.map((each) => ({ t: each.t, from: each.from, to: each.node, text: each.what })),
      { t, from: primary, to: null, text: `is the primary, view ${view}` },
    ],
  );
}

/** A step that shows that the previous leader's process is down or paused. Empty if it is running. */
function stepsOfLoss(
  previous: RoleEvent | undefined,
  until: number,
  events: readonly TimelineEvent[],
): readonly DiagramStep[] {
  const last = events
    .filter((event) => event.kind === 'condition')
    .findLast(({ t, node }) => node === previous?.leader && t <= until);
  if (last === undefined || last.condition === 'up') return [];
  return [{ t: last.t, from: last.node, to: null, text: `is ${last.condition}` }];
}

function explanationOf(
  sentences: readonly string[],
  unsorted: readonly DiagramStep[],
): Explanation {
  const steps = unsorted.toSorted((a, b) => a.t - b.t);
  return { sentences, steps, began: steps[0]?.t ?? null };
}
