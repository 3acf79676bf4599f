// Finds what keeps a change of the members from ending. A blocker stays until the user acts: it is a node
// that is down, or a fault without a duration. An election or a slow copy is not a blocker.

import { majority } from '../../core/model/configuration.ts';
import { type ControlRow, type Member, stayingMembers } from '../../core/model/control-row.ts';
import { planPlacement } from '../../core/placement/planner.ts';
import type { GroupView } from '../../database/status/group-views.ts';
import { isDown, type ReachabilityFacts } from '../../database/status/reachability.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import { hashText as hash } from '../../foundation/wire/key-hash.ts';
import { canReplicate, diskProblem, isHidden, nextWriter } from './blocking-faults.ts';
import type { Need } from './pending-moves.ts';

export interface Blocker {
  readonly node: string;
  /** Such as `node2 is paused`. */
  readonly text: string;
}

export interface BlockerFacts {
  readonly report: Pick<ReachabilityFacts, 'nodes'>;
  readonly views: readonly GroupView[];
  /** Null if no node has reported the current members. */
  readonly row: ControlRow | null;
  /** The faults that do not end by themselves. */
  readonly lastingEffects: readonly LiveEffect[];
}

/** Returns at most one blocker for each node. */
export function findBlockers(facts: BlockerFacts, needs: readonly Need[]): Blocker[] {
  const all =
    facts.row === null
      ? blockersOfQueries(facts)
      : [{ group: 0 }, ...needs].flatMap((need) => blockersOfGroup(facts, need));
  return [...new Map(all.map((blocker) => [blocker.node, blocker])).values()];
}

/** The members stay unknown if none of the nodes that have not responded ever will. */
function blockersOfQueries(facts: BlockerFacts): Blocker[] {
  const silent = facts.report.nodes.filter(({ state }) => state !== 'up' && state !== 'suspect');
  const blockers = silent.flatMap(({ name }) => queryBlocker(facts, name) ?? []);
  return blockers.length === silent.length ? blockers : [];
}

function blockersOfGroup(facts: BlockerFacts, need: Need): Blocker[] {
  const { group, receivers = [], leaver, wanted = [] } = need;
  const view = facts.views[group];
  if (view === undefined) return [];
  const voters = view.voters.length > 0 ? view.voters : (facts.row?.placement[group] ?? []);
  const leader =
    view.leader === null
      ? bestLeader(facts, voters)
      : nextWriter(facts.lastingEffects, view.leader, voters);
  const lacking = blockersAmong(facts, voters, leader);
  if (voters.length - lacking.length < majority(voters.length)) return lacking;
  // The group may work, but too few followers respond for the command to see that (withSilentLeader).
  const silent = voters.flatMap((node) => queryBlocker(facts, node) ?? []);
  const witnessesMin = Math.max(1, majority(voters.length) - 1);
  if (view.leader === null && voters.length - silent.length < witnessesMin) return silent;
  const lackingLater = blockersAmong(facts, wanted, bestLeader(facts, wanted));
  if (lackingLater.length > 0 && wanted.length - lackingLater.length < majority(wanted.length))
    return lackingLater;
  const able = voters.filter((voter) => lacking.every(({ node }) => node !== voter));
  const uninformed = cutOffFromControl(facts, able);
  // One of the possible leaders must learn of the change.
  if (uninformed.length === able.length) return uninformed;
  const withoutSnapshots = receivers
    .filter((node) => view.learners.includes(node))
    .filter((node) => !canReplicate(facts.lastingEffects, leader, node, 'snapshots'))
    .map((node) => ({ node, text: `${node} gets no snapshots from ${leader}` }));
  const ofLeaver = leaver === undefined ? null : blockersAmong(facts, [leaver], leader)[0];
  return [
    ...withoutSnapshots,
    ...blockersAmong(facts, receivers, leader),
    ...(ofLeaver ? [ofLeaver] : []),
  ];
}

function blockersAmong(facts: BlockerFacts, nodes: readonly string[], leader: string): Blocker[] {
  return nodes.flatMap(
    (node) => linkBlocker(facts, leader, node) ?? diskBlocker(facts, node) ?? [],
  );
}

/** The working voter with the best connections, which is expected to win an election. */
function bestLeader(facts: BlockerFacts, voters: readonly string[]): string {
  const working = voters.filter((node) => blockersAmong(facts, [node], node).length === 0);
  const lacks = (leader: string) => blockersAmong(facts, voters, leader).length;
  return working.sort((a, b) => lacks(a) - lacks(b))[0] ?? voters[0] ?? '';
}

/** Empty unless the control group's leader reaches a majority, because it will be replaced otherwise. */
function cutOffFromControl(facts: BlockerFacts, nodes: readonly string[]): Blocker[] {
  const { leader = null, voters = [] } = facts.views[0] ?? {};
  if (leader === null) return [];
  const reached = voters.filter((voter) => linkBlocker(facts, leader, voter) === null);
  if (reached.length < majority(voters.length)) return [];
  return nodes.flatMap((node) => linkBlocker(facts, leader, node) ?? []);
}

function processBlocker({ report }: BlockerFacts, node: string): Blocker | null {
  const state = report.nodes.find(({ name }) => name === node)?.state;
  if (state === undefined || !isDown(state)) return null;
  return { node, text: `${node} is ${state === 'paused' ? state : 'not running'}` };
}

function queryBlocker(facts: BlockerFacts, node: string): Blocker | null {
  const text = `${node} does not respond to clients`;
  return (
    processBlocker(facts, node) ?? (isHidden(facts.lastingEffects, node) ? { node, text } : null)
  );
}

function linkBlocker(facts: BlockerFacts, leader: string, node: string): Blocker | null {
  const down = processBlocker(facts, node);
  if (down !== null || canReplicate(facts.lastingEffects, leader, node)) return down;
  return { node, text: `${leader} cannot replicate to ${node}` };
}

function diskBlocker({ lastingEffects }: BlockerFacts, node: string): Blocker | null {
  const problem = diskProblem(lastingEffects, node);
  return problem === null ? null : { node, text: `the disk of ${node} is ${problem}` };
}

/** The members that are not leaving, without `nodes`. */
export function otherMembers(row: ControlRow, nodes: readonly string[]): Member[] {
  return stayingMembers(row).filter(({ node }) => !nodes.includes(node));
}

/** The placement that the control group will choose for these members. */
export function predictPlacement(
  row: ControlRow,
  members: readonly Member[],
): ControlRow['placement'] {
  const { settings, placement: current, featureLevel } = row;
  return planPlacement({ ...settings, current, members, featureLevel, hash });
}
