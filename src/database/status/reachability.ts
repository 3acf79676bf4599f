// Decides which voters of a group can take part in a commit, as far as the nodes' statuses show it. The nodes
// report whom they hear from, which also covers a node that does not respond to clients.

import { type ConsensusName, majority } from '../../core/model/configuration.ts';
import { nodeId } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { NodeStatus, PeerStatus } from '../../core/model/status.ts';
import { isNetworkEffect, type LiveEffect } from '../../foundation/faults/kinds.ts';
import { linkState } from '../../foundation/faults/links.ts';
import { type GroupView, withNamedLeader } from './group-views.ts';

export type NodeState =
  'starting' | 'up' | 'paused' | 'suspect' | 'unreachable' | 'stopped' | 'killed' | 'crashed';

export interface ReachabilityFacts {
  readonly nodes: readonly { readonly name: string; readonly state: NodeState }[];
  /** The statuses of the nodes that responded. */
  readonly answers: readonly NodeStatus[];
  /**
   * True if a quorum is known to have just responded, even if this machine cannot reach all of its members.
   */
  readonly hasQuorum?: boolean;
  /** Default: raft. */
  readonly algorithm?: ConsensusName;
  /** The servers of etcd do not report whom they hear from. */
  readonly isEtcd?: boolean;
}

const silenceMs = limits.silenceTicks * limits.tickMs;

export function isDown(state: NodeState): boolean {
  return ['paused', 'stopped', 'killed', 'crashed'].includes(state);
}

/**
 * Fills in a leader that did not respond. Followers name a leader until they elect the next one, so they are
 * believed only if its process runs and a quorum still hears from it.
 */
export function withSilentLeader(view: GroupView, facts: ReachabilityFacts): GroupView {
  if (view.leader !== null) return view;
  const named = withNamedLeader(view);
  if (facts.nodes.some(({ name, state }) => name === named.leader && isDown(state))) return view;
  if (facts.hasQuorum) return named;
  const followers = view.voters.filter(
    (voter) =>
      view.reports.get(voter)?.leader === named.leader && vouchesFor(voter, named.leader, facts),
  );
  return followers.length > 0 && followers.length + 1 >= majority(view.voters.length)
    ? named
    : view;
}

/** The voters that are alive and in touch with the leader. */
export function usableVoters({ voters, leader }: GroupView, facts: ReachabilityFacts): string[] {
  const cutOff = cutOffFrom(leader, facts);
  const isAlive = (voter: string): boolean =>
    statusOf(voter, facts) !== undefined ||
    (voter === leader && !facts.isEtcd) ||
    vouchesFor(leader, voter, facts);
  return voters.filter((voter) => isAlive(voter) && !cutOff.includes(voter));
}

/** Does the observer hear from a running node that did not respond to us? */
function vouchesFor(
  observer: string | null,
  node: string | null,
  facts: ReachabilityFacts,
): boolean {
  if (facts.isEtcd || statusOf(node, facts) !== undefined) return false;
  const peer = statusOf(observer, facts)?.peers.find((each) => each.node === node);
  const runs = facts.nodes.some(({ name, state }) => name === node && !isDown(state));
  return runs && peer?.connected === true && peer.silentMs < silenceMs;
}

function statusOf(node: string | null, { answers }: ReachabilityFacts): NodeStatus | undefined {
  return answers.find((answer) => answer.node === node);
}

/** Returns the nodes that respond to us, but cannot exchange messages with `node` in some direction. */
export function cutOffFrom(node: string | null, facts: ReachabilityFacts): readonly string[] {
  if (node === null) return [];
  const own = statusOf(node, facts);
  const isCutOff = (other: NodeStatus) => misses(other, node) || (own && misses(own, other.node));
  return facts.answers.filter(isCutOff).map((other) => other.node);
}

/** True if the observer is disconnected from the peer, or suspects it. */
export function isDoubted({ connected, belief }: PeerStatus): boolean {
  return !connected || belief === 'suspect' || belief === 'dead';
}

/**
 * Is the observer cut off from the node? A suspicion alone does not count: it may be an outdated rumor
 * about a node that has just returned or been replaced.
 */
function misses(observer: NodeStatus, node: string): boolean {
  const peer = observer.peers.find((each) => each.node === node);
  if (peer === undefined || !isDoubted(peer)) return false;
  return !peer.connected || peer.silentMs >= silenceMs;
}

/** Is the link between the two nodes cut in at least one direction? */
export function areCut(active: readonly LiveEffect[], one: string, other: string): boolean {
  const effects = active.filter(isNetworkEffect);
  const isCut = (from: string, to: string): boolean =>
    linkState(effects, { from: nodeId(from), to: nodeId(to) }).isCut;
  return one !== other && effects.length > 0 && (isCut(one, other) || isCut(other, one));
}
