// Decides which voters of a group can take part in a commit. The nodes report whom they hear from, which
// also covers a node that does not respond to clients. The active faults count too, because an idle group
// does not notice that it can no longer store or send log entries.

import { type ConsensusName, majority, quorumOf } from '../../core/model/configuration.ts';
import { type NodeId, nodeId } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { NodeStatus, PeerStatus } from '../../core/model/status.ts';
import { isStreamEffect, type MessageKind } from '../../foundation/faults/fault.ts';
import { isNetworkEffect, type LiveEffect } from '../../foundation/faults/kinds.ts';
import { linkState } from '../../foundation/faults/links.ts';
import { type GroupView, withNamedLeader } from './group-views.ts';

export type NodeState =
  | 'starting'
  | 'up'
  | 'paused'
  | 'suspect'
  | 'unreachable'
  | 'stopped'
  | 'killed'
  | 'crashed';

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
  /** The active faults. */
  readonly effects?: readonly LiveEffect[];
}

const silenceMs = limits.silenceTicks * limits.tickMs;
/** A disk write or a round trip that takes this long does not complete within the default timeout. */
const stalledMs = 2000;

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

/** The voters that can store the leader's entries. */
export function usableVoters({ voters, leader }: GroupView, facts: ReachabilityFacts): string[] {
  const cutOff = cutOffFrom(leader, facts);
  const { effects = [], isEtcd, algorithm } = facts;
  const hasAppends = !isEtcd && algorithm !== 'pbft';
  const writer = leader === null || !hasAppends ? null : nextWriter(effects, leader, voters);
  const isAlive = (voter: string): boolean =>
    statusOf(voter, facts) !== undefined ||
    (voter === leader && !isEtcd) ||
    vouchesFor(leader, voter, facts);
  return voters.filter(
    (voter) =>
      isAlive(voter) &&
      !cutOff.includes(voter) &&
      diskProblem(effects, voter) === null &&
      (algorithm !== 'pbft' || canExecute(effects, voter, voters)) &&
      (writer === null || canReplicate(effects, writer, voter)),
  );
}

/**
 * A leader whose entries are dropped still sends heartbeats, so it is replaced only at the next write.
 * Returns a voter that can then take over, or else the leader. One whose own disk has stalled stays.
 */
export function nextWriter(
  effects: readonly LiveEffect[],
  leader: string,
  voters: readonly string[],
): string {
  const reachesMajority = (faults: readonly LiveEffect[], node: string) =>
    voters.filter((voter) => canReplicate(faults, node, voter)).length >= majority(voters.length);
  const others = effects.filter(({ kind }) => kind !== 'drop');
  if (others.length === effects.length || !reachesMajority(others, leader)) return leader;
  if (diskProblem(effects, leader) === 'too slow') return leader;
  return [leader, ...voters].find((node) => reachesMajority(effects, node)) ?? leader;
}

/**
 * If faults hide all replicas of a group from clients, no node reports on that group. It still works if a
 * majority of them can replicate, and another node hears from them and so can forward requests.
 */
export function worksUnseen(replicas: readonly string[], facts: ReachabilityFacts): boolean {
  const { effects = [], answers } = facts;
  const alive = replicas.filter(
    (replica) =>
      isHidden(effects, replica) &&
      diskProblem(effects, replica) === null &&
      answers.some(({ node }) => vouchesFor(node, replica, facts)),
  );
  return alive.some(
    (leader) =>
      alive.filter((node) => canReplicate(effects, leader, node)).length >=
      majority(replicas.length),
  );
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
  const isCutOff = (other: NodeStatus) =>
    misses(other, node) ||
    (own && misses(own, other.node)) ||
    areCut(facts.effects ?? [], node, other.node);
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

/** Do the faults keep the node from ever responding to a client? */
export function isHidden(effects: readonly LiveEffect[], node: string): boolean {
  return effects.some((effect) => {
    if (effect.kind === 'corrupt') return effect.node === node && effect.how === 'silent';
    if (effect.kind !== 'clients' || isStreamEffect(effect)) return false;
    return (
      effect.node === node &&
      effect.first === null &&
      ['refuse', 'reset', 'ignore', 'lose'].includes(effect.how)
    );
  });
}

export function diskProblem(
  effects: readonly LiveEffect[],
  node: string,
): 'full' | 'too slow' | null {
  const own = effects.filter((effect) => 'node' in effect && effect.node === node);
  if (own.some(({ kind }) => kind === 'disk-full')) return 'full';
  const delayMs = own.reduce(
    (sum, each) => sum + (each.kind === 'disk-slow' ? each.delayMs : 0),
    0,
  );
  return delayMs >= stalledMs ? 'too slow' : null;
}

/** Do the faults let the leader's entries, or its snapshots, reach the node and be acknowledged? */
export function canReplicate(
  effects: readonly LiveEffect[],
  leader: string,
  node: string,
  what: 'entries' | 'snapshots' = 'entries',
): boolean {
  if (leader === node || effects.length === 0) return true;
  return what === 'entries'
    ? arrives(effects, 'append', leader, node) && arrives(effects, 'appended', node, leader)
    : arrives(effects, 'install-snapshot', leader, node) &&
        arrives(effects, 'snapshot-ack', node, leader);
}

/** A Raft leader serves a read only after a majority has acknowledged a heartbeat. */
export function canConfirmReads({ voters }: GroupView, facts: ReachabilityFacts): boolean {
  const drops = facts.effects?.filter(({ kind }) => kind === 'drop') ?? [];
  if (drops.length === 0 || facts.algorithm === 'pbft') return true;
  const confirms = (leader: string, node: string): boolean =>
    arrives(drops, 'heartbeat', leader, node) && arrives(drops, 'heartbeat-ack', node, leader);
  return voters.some(
    (leader) => voters.filter((node) => confirms(leader, node)).length >= majority(voters.length),
  );
}

/** A Raft leader that is hidden from clients needs another node to forward their requests. */
export function getsRequests({ leader }: GroupView, facts: ReachabilityFacts): boolean {
  const { effects = [], answers } = facts;
  if (leader === null || !isHidden(effects, leader)) return true;
  return answers.some(
    ({ node }) =>
      arrives(effects, 'forward', node, leader) && arrives(effects, 'forwarded', leader, node),
  );
}

/** Can a PBFT node follow this primary into a new view? */
export function canEnterView(
  { effects = [] }: ReachabilityFacts,
  primary: string,
  node: string,
): boolean {
  return (
    arrives(effects, 'view-change', node, primary) && arrives(effects, 'new-view', primary, node)
  );
}

/** A PBFT node executes a batch after it has received it, and two rounds of votes from a quorum. */
function canExecute(
  effects: readonly LiveEffect[],
  node: string,
  voters: readonly string[],
): boolean {
  const drops = effects.filter(({ kind }) => kind === 'drop');
  const senders = (kind: MessageKind): number =>
    voters.filter((voter) => arrives(drops, kind, voter, node)).length;
  const votes = Math.min(senders('prepare'), senders('commit'));
  return senders('pre-prepare') > 1 && votes >= quorumOf('pbft', voters.length);
}

function arrives(
  effects: readonly LiveEffect[],
  kind: MessageKind,
  from: string,
  to: string,
): boolean {
  if (from === to) return true;
  const link = linkState(effects.filter(isNetworkEffect), { from: nodeId(from), to: nodeId(to) });
  const isRejected = effects.some(
    (each) => each.kind === 'corrupt' && each.how === 'bad-signature' && each.node === from,
  );
  return !link.isCut && link.loss < 1 && !link.dropped.has(kind) && !isRejected;
}

/** Is the link between the two nodes cut in at least one direction? */
export function areCut(active: readonly LiveEffect[], one: string, other: string): boolean {
  const effects = active.filter(isNetworkEffect);
  const isCut = (from: string, to: string): boolean =>
    linkState(effects, { from: nodeId(from), to: nodeId(to) }).isCut;
  return one !== other && effects.length > 0 && (isCut(one, other) || isCut(other, one));
}

/** Do the faults delay a round trip between some two nodes by the default timeout or more? */
export function isNetworkTooSlow({ effects = [], nodes }: ReachabilityFacts): boolean {
  const delays = effects.filter((effect) => effect.kind === 'slow');
  const names = nodes.map(({ name }) => nodeId(name));
  const delayMs = (from: NodeId, to: NodeId) => linkState(delays, { from, to }).delayMs;
  return names.some((one, at) =>
    names.slice(0, at).some((other) => delayMs(one, other) + delayMs(other, one) >= stalledMs),
  );
}
