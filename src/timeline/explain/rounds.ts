// The rounds of an election. In a round, one node asks the others for their votes or pre-votes, and each of
// them decides. Every reason that is reported here was recorded by the node that made the decision.

import { assertNever } from '../../core/model/assert.ts';
import type { Campaign, Verdict, VoteRule } from '../../core/raft/contract.ts';
import type { MessageEvent } from '../../database/events/node-events.ts';
import { type ClusterState, clusterStateAt } from '../cluster-state.ts';
import type { TimelineEvent } from '../event.ts';
import { listOf } from '../format-event.ts';
import type { DiagramStep } from './steps.ts';

export interface Round {
  readonly t: number;
  readonly candidate: string;
  readonly term: number;
  readonly pre: boolean;
  /** The candidate's record of the round, or null if only the voters recorded it. */
  readonly campaign: Campaign | null;
  /** By voter. */
  readonly answers: Map<string, VoteResponse>;
}

interface VoteResponse {
  readonly t: number;
  readonly isGranted: boolean;
  /** The voter's record of its decision, or null if only the candidate recorded the response. */
  readonly verdict: Verdict | null;
}

/** All rounds of the control group, oldest first. */
export function roundsOf(events: readonly TimelineEvent[]): readonly Round[] {
  const rounds: Round[] = [];
  for (const event of events) {
    if (event.kind === 'message' && event.group === 0) addReceivedResponse(rounds, event);
    if (event.kind !== 'election') continue;
    const { t, node, decision } = event;
    if (decision.kind === 'verdict') addVerdict(rounds, t, node, decision);
    if (decision.kind !== 'campaign') continue;
    const { term, pre } = decision;
    rounds.push({ t, candidate: node, term, pre, campaign: decision, answers: new Map() });
  }
  return rounds;
}

function addVerdict(rounds: Round[], t: number, voter: string, verdict: Verdict): void {
  const { candidate, term, pre, rule } = verdict;
  const answer = { t, isGranted: rule === 'granted', verdict };
  const round = rounds.findLast(
    (each) => each.candidate === candidate && each.term === term && each.pre === pre,
  );
  if (round === undefined)
    rounds.push({ t, candidate, term, pre, campaign: null, answers: new Map([[voter, answer]]) });
  // A request may arrive twice. Keep a granted vote whatever follows, as the candidate does.
  else if (!round.answers.get(voter)?.isGranted) round.answers.set(voter, answer);
}

/**
 * Adds a response from the candidate's records, because a voter that has stopped or restarted has lost its
 * own.
 */
function addReceivedResponse(rounds: readonly Round[], message: MessageEvent): void {
  const { t, node, from, what, term } = message;
  if (!/^(pre)?vote-/.test(what)) return;
  const pre = what.startsWith('pre');
  const isGranted = what.endsWith('granted');
  const round = rounds.findLast((each) => each.candidate === node && each.pre === pre);
  if (round === undefined || round.answers.has(from)) return;
  if (!isGranted || term === round.term) round.answers.set(from, { t, isGranted, verdict: null });
}

/** Who asked and why, then the responses. Voters with the same response share a sentence. */
export function sentencesOfRound(round: Round, events: readonly TimelineEvent[]): string[] {
  const { candidate, campaign, answers } = round;
  const clusterState = clusterStateAt(events, round.t);
  const silent = campaign?.voters.filter((node) => node !== candidate && !answers.has(node)) ?? [];
  const told = (voter: string, it: string): string => {
    const answer = answers.get(voter);
    if (answer === undefined) return silenceOf(voter, candidate, clusterState);
    const yes = round.pre ? 'said yes' : `voted for ${candidate}`;
    const did = answer.isGranted ? yes : 'refused';
    if (answer.verdict === null) return `${did}; the reason is no longer on record`;
    return `${did}: ${reasonOfVerdict(answer.verdict, voter, it)}`;
  };
  const alike = new Map<string, [string, ...string[]]>();
  for (const voter of [...[...answers.keys()].sort(), ...silent]) {
    const words = told(voter, 'it');
    alike.set(words, [...(alike.get(words) ?? []), voter]);
  }
  return [
    requestSentence(round),
    ...[...alike.values()].map(
      (voters) => `${listOf(voters)} ${told(voters[0], voters.length === 1 ? 'it' : 'each')}.`,
    ),
  ];
}

function requestSentence({ candidate, term, pre, campaign }: Round): string {
  const asked = pre
    ? `asked who would vote for it in term ${term} (a pre-vote)`
    : `began term ${term} and asked for votes`;
  return `${candidate} ${asked}${campaign === null ? '' : `, because ${reasonOfCampaign(campaign)}`}.`;
}

function reasonOfCampaign({ reason, leader }: Campaign): string {
  switch (reason) {
    case 'new-group':
      return 'the cluster was new and it was first in line';
    case 'start':
      return 'it had just started, knew no leader and was first in line';
    case 'leader-lost':
      return `it had lost contact with the leader, ${leader}`;
    case 'leader-silent':
      return `it had heard nothing from the leader, ${leader}, for an election timeout`;
    case 'no-leader':
      return 'it knew no leader when its election timer ran out';
    case 'undecided':
      return 'its previous attempt had not found a majority in time';
    case 'pre-vote-won':
      return 'a majority would vote for it';
    case 'transfer':
      return `${leader ?? 'the leader'} had asked it to take over`;
    default:
      return assertNever(reason);
  }
}

/** Explains a voter's decision. `it` is the pronoun that the sentence uses for the voter. */
function reasonOfVerdict(verdict: Verdict, voter: string, it: string): string {
  const { rule, candidate, term, ownTerm, votedFor, leader } = verdict;
  switch (rule) {
    case 'granted':
      return `${it} ${whyFree(verdict)}, and the log of ${candidate} was at least as up to date as its own`;
    case 'not-a-member':
      return `${it} was not a member of the control group, and only members vote`;
    case 'old-term':
      return `${it} was already in term ${ownTerm}, so it was too late to begin term ${term}`;
    case 'has-leader':
      if (leader === voter) return 'it was still the leader itself';
      return `${it} still had a leader, ${leader}, and a working leader is not replaced`;
    case 'log-behind':
      return (
        `${it} had a newer log than ${candidate} (${logsOf(verdict)}), ` +
        'and a leader must not lack committed entries'
      );
    case 'already-voted':
      return (
        `${it} had already voted for ${votedFor === voter ? 'itself' : votedFor} in term ${term}, ` +
        'and a node has one vote in each term'
      );
    case 'goes-first':
      return `${it} was asking at the same time with an equal log, and then the lower name goes first`;
    default:
      return assertNever(rule);
  }
}

function whyFree({ pre, term, candidate, votedFor }: Verdict): string {
  if (pre) return 'had no working leader';
  if (votedFor === null || votedFor === candidate)
    return `had voted for nobody else in term ${term}`;
  // Only a node with a bug does this.
  return `ignored its earlier vote for ${votedFor}, which breaks the rules`;
}

function logsOf({ ownLog: own, candidateLog: other }: Verdict): string {
  return own.term === other.term
    ? `${own.index} entries against ${other.index}`
    : `last entry from term ${own.term} against term ${other.term}`;
}

function silenceOf(voter: string, candidate: string, { nodes, faults }: ClusterState): string {
  const condition = nodes.get(voter)?.condition;
  if (condition === 'killed' || condition === 'crashed' || condition === 'paused')
    return `could not answer (${condition})`;
  const cuts = [...faults.values()].flatMap((fault) => fault.cuts);
  if (cuts.some((link) => link.includes(voter) && link.includes(candidate)))
    return `could not answer (cut off from ${candidate})`;
  return `left no response on record${condition === 'stopped' ? ' (stopped)' : ''}`;
}

const labels: Readonly<Record<VoteRule, string>> = {
  granted: 'yes',
  'not-a-member': 'no: not a member',
  'old-term': 'no: the term is old',
  'has-leader': 'no: has a leader',
  'log-behind': 'no: has a newer log',
  'already-voted': 'no: has already voted',
  'goes-first': 'no: goes first',
};

/** The diagram steps of a round. A request gets an arrow only if it is known to have arrived. */
export function stepsOfRound({ t, candidate, term, pre, answers }: Round): readonly DiagramStep[] {
  const what = pre ? 'pre-vote' : 'vote';
  const text = `${what} for term ${term}?`;
  if (answers.size === 0) return [{ t, from: candidate, to: null, text }];
  return [...answers].flatMap(([voter, { t: answeredAt, isGranted, verdict }]) => {
    const label = verdict === null ? (isGranted ? 'yes' : 'no') : labels[verdict.rule];
    return [
      { t, from: candidate, to: voter, text },
      { t: answeredAt, from: voter, to: candidate, text: `${what} ${label}` },
    ];
  });
}
