// The state of the cluster and of its nodes in words.

import type { Role } from '../../../database/events/node-events.ts';
import { count, listSome, shortened } from '../../../foundation/phrases.ts';
import type { ClusterState, ObservedNode } from '../../../timeline/cluster-state.ts';
import type { Row } from '../../../timeline/diagram.ts';
import type { NodeCondition, TimelineHeader } from '../../../timeline/event.ts';
import { allLanes, clientLane } from '../../../timeline/explain/steps.ts';
import { gatewayText, leadersText, listOf } from '../../../timeline/format-event.ts';
import { dependsOn } from '../../../timeline/placement.ts';
import { clusterLane, fieldOf, withConnection } from '../../../timeline/program-events.ts';
import { shortText } from '../../../timeline/replica-event.ts';
import type { PartitionEvent } from '../../../timeline/status-events.ts';
import { linkStates } from './layout/layout.ts';
import { controlGroup, hasPartialCopies, type ShownGroup } from './state/shown-group.ts';

/** Why the state of the cluster is unknown at some moment. */
export type Unknown = 'unobserved' | 'disconnected' | 'removed';

export const unknownWords: Readonly<Record<Unknown, string>> = {
  unobserved: 'dsys was not watching at this moment, so the state of the nodes is unknown.',
  disconnected: 'The present state is unknown. The timeline still has the past.',
  removed: 'The cluster was removed. The timeline still has its past.',
};

/** The conditions that count as running. A suspected node responds to dsys, though not to the other nodes. */
const running: readonly NodeCondition[] = ['up', 'suspect'];

/** For example `All 3 nodes are up. node1 leads in term 3.` */
export function summaryOf(clusterState: ClusterState): string {
  const nodes = clusterState.sortedNodes;
  if (nodes.length === 0) return '';
  const up = nodes.filter(({ condition }) => running.includes(condition)).length;
  const { words, isForeign, leaders, health } = clusterState;
  const leader = isForeign && leaders.length > 1 ? null : clusterState.leaderOf(0);
  const claims = leaders.length === 0 ? '' : leadersText(leaders);
  const names = leadershipWords(clusterState, controlGroup);
  const isPaused = clusterState.nodes.get(leader?.node ?? '')?.condition === 'paused';
  const verb = isPaused ? `was the ${names.leader}` : names.leads;
  const leads =
    leader === null
      ? `No ${names.leader}`
      : `${leader.node} ${verb} in ${words.term} ${leader.term}`;
  const all = up === 1 ? 'The node is up' : `All ${up} nodes are up`;
  const counted = up === nodes.length ? all : `${up} of ${nodes.length} nodes are up`;
  // The health already names the nodes that are cut off.
  const cutOff = leader === null || health !== null ? [] : cutOffFrom(leader.node, clusterState);
  const who = cutOff.length > 4 ? `${cutOff.length} nodes` : listOf(cutOff);
  const others =
    cutOff.length === 0 ? '' : `${who} ${cutOff.length === 1 ? 'is' : 'are'} cut off from it`;
  const redis = clusterState.gateway === null ? '' : gatewayText(clusterState.gateway);
  return [counted, isForeign ? claims : leads, others, redis]
    .filter(Boolean)
    .map((text) => `${text}.`)
    .join(' ');
}

/**
 * Returns the words for "leader" and "leads". They name the control group only when the reader could
 * otherwise think that this node leads every partition too.
 */
function leadershipWords(clusterState: ClusterState, group: ShownGroup) {
  const { leader, leads } = clusterState.words;
  if (group.key !== null || !hasPartialCopies(clusterState)) return { leader, leads };
  return { leader: `${leader} of the control group`, leads: `${leads} the control group` };
}

/** Running nodes that a fault separates from the leader. */
function cutOffFrom(leader: string, clusterState: ClusterState): readonly string[] {
  const stateOf = linkStates(clusterState);
  return clusterState.sortedNodes
    .filter(({ name, condition }) => name !== leader && running.includes(condition))
    .map(({ name }) => name)
    .filter((name) => ['cut', 'one-way'].includes(stateOf(leader, name)));
}

interface Standing {
  /** `former` means that the node still believes that it leads, but another node has a newer term. */
  readonly role: Role | 'former';
  readonly term: number | null;
  /** The number of partitions that the node leads. */
  readonly leads: number;
  readonly words: string;
}

const down = ['stopped', 'killed', 'crashed'];
const notRunning = [...down, 'paused'];

export function isDown({ condition }: ObservedNode): boolean {
  return down.includes(condition);
}

/** What a node is in a group, in words. */
export function standingOf(
  { condition, replicas, published }: ObservedNode,
  clusterState: ClusterState,
  shown = controlGroup,
): Standing {
  const replica = replicas.get(shown.id);
  const leader = clusterState.leaderOf(shown.id);
  const hasTerm = !clusterState.isForeign || /^\d+$/.test(fieldOf(published, 'term') ?? '');
  const isFormer = replica?.role === 'leader' && hasTerm && replica.term < (leader?.term ?? 0);
  const role = isFormer ? 'former' : (replica?.role ?? 'none');
  const leads = [...replicas].filter(
    ([group, { role: each }]) => group > 0 && each === 'leader',
  ).length;
  const named =
    role === 'former' ? `former ${clusterState.words.leader}` : clusterState.words[role];
  const hasOthersOnly = shown.key !== null && replicas.size > 0;
  const unnamed = hasOthersOnly ? 'no replica' : shortened(fieldOf(published, 'role') ?? '', 20);
  const roleWords = role === 'none' ? unnamed : named;
  const words =
    condition === 'up'
      ? roleWords
      : down.includes(condition)
        ? condition
        : [condition, roleWords].filter(Boolean).join(', ');
  const known = clusterState.isForeign ? Number(fieldOf(published, 'term')) : replica?.term;
  const term = hasTerm ? (known ?? null) : null;
  return { role, term, leads, words };
}

/** For example `node1: leader, term 3, leads 4 partitions`. */
export function describeNode(
  node: ObservedNode,
  clusterState: ClusterState,
  shown: ShownGroup,
): string {
  const { words, term, leads } = standingOf(node, clusterState, shown);
  const facts = [
    words,
    clusterState.isCorrupt(node.name) ? 'corrupt' : '',
    term === null ? '' : `${clusterState.words.term} ${term}`,
    clusterState.isPbft || clusterState.isEtcd || clusterState.isForeign
      ? ''
      : `leads ${leads} partitions`,
  ];
  return `${node.name}: ${facts.filter(Boolean).join(', ') || node.condition}`;
}

/** Describes a side of a split: its nodes, its leader and, if known, the partitions that it serves. */
export function sideWords(
  nodes: readonly string[],
  clusterState: ClusterState,
  shown: ShownGroup,
): string {
  const partitions = [...clusterState.partitions.values()];
  const words = describeLeadership(nodes, clusterState, shown);
  if (shown.key !== null || partitions.length === 0) return words;
  const served = partitions.filter(
    ({ state, leader }) => state !== 'unavailable' && nodes.includes(leader ?? ''),
  );
  return `${words}; serves ${served.length} of ${partitions.length} partitions`;
}

/** For example `3 of 5 nodes: node1 leads in term 3`, or `1 replica of user:1001: no leader`. */
function describeLeadership(
  nodes: readonly string[],
  clusterState: ClusterState,
  shown: ShownGroup,
): string {
  const live = clusterState.sortedNodes.filter(
    ({ name, condition }) => nodes.includes(name) && !notRunning.includes(condition),
  );
  const replicas = live.flatMap(({ name, replicas }) => {
    const replica = replicas.get(shown.id);
    return replica === undefined ? [] : [{ name, ...replica }];
  });
  const size =
    shown.key === null
      ? `${live.length} of ${clusterState.nodes.size} nodes${live.length < nodes.length ? ' running' : ''}`
      : `${replicas.length} ${replicas.length === 1 ? 'replica' : 'replicas'} of ${keyName(shown.key)}`;
  if (clusterState.isForeign) {
    const leaders = clusterState.leaders.filter((name) => nodes.includes(name));
    return leaders.length === 0 ? size : `${size}: ${leadersText(leaders)}`;
  }
  const [leader] = replicas.filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term);
  const names = leadershipWords(clusterState, shown);
  if (leader === undefined) return `${size}: no ${names.leader}`;
  const isNewest = clusterState.leaderOf(shown.id)?.node === leader.name;
  const leads = isNewest ? names.leads : `believes it ${names.leads}`;
  return `${size}: ${leader.name} ${leads} in ${clusterState.words.term} ${leader.term}`;
}

/** For example `It holds 38 of 64 partitions. Without it, 13 would become unavailable: 2, 5, …`. */
export function describeHoldings(node: string, partitions: readonly PartitionEvent[]): string {
  const held = partitions.filter(({ voters }) => voters.includes(node));
  const holds = `It holds ${held.length} of ${partitions.length} partitions`;
  if (!held.some(({ usable }) => usable.includes(node))) {
    const { length } = held.filter(({ state }) => state === 'unavailable');
    return `${holds}, but serves none. Of these, ${count(length, 'is', 'are')} unavailable.`;
  }
  const ids = held.filter((each) => dependsOn(each, node)).map(({ id }) => id);
  if (ids.length === 0) return `${holds}. Without it, none would become unavailable.`;
  return `${holds}. Without it, ${ids.length} would become unavailable: ${listSome(ids, 6)}.`;
}

/** For example `node1 (leader)`, `node2` and `node3 (killed)`. */
export function describeReplicas(
  partition: PartitionEvent,
  { nodes }: ClusterState,
): readonly string[] {
  const { leader, voters, usable, nonVoters } = partition;
  const voting = voters.map((node) => {
    if (usable.includes(node)) return node === leader ? `${node} (leader)` : node;
    const condition = nodes.get(node)?.condition ?? 'removed';
    return `${node} (${running.includes(condition) ? 'cannot replicate' : condition})`;
  });
  return [...voting, ...nonVoters.map((node) => `${node} (not voting)`)];
}

/** For example `Roles and terms in partition 7, which has user:1001`. */
export function groupCaption({ id, key }: ShownGroup): string {
  if (key === null) return 'Roles and terms in the control group:';
  return `Roles and terms in partition ${id}, which has ${keyName(key)}:`;
}

function keyName(key: string): string {
  return visible(shortText(key, 24));
}

/**
 * True if times are shown as the time of day, as they are for a live cluster. A test run starts at 0 instead,
 * and its times are shown in seconds.
 */
export function hasTimeOfDay(opening: TimelineHeader | null): boolean {
  return opening !== null && opening.epochMs !== null && opening.t !== 0;
}

export function timeText(t: number, opening: TimelineHeader | null, digits = 2): string {
  if (opening?.isUntimed) return `#${Math.round(t * 1000)}`;
  if (!hasTimeOfDay(opening)) return `${(t / 1000).toFixed(digits)} s`;
  const date = new Date((opening?.epochMs ?? 0) + t);
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()];
  const text = time.map((part) => String(part).padStart(2, '0')).join(':');
  const fraction = String(date.getMilliseconds()).padStart(3, '0');
  return digits === 0 ? text : `${text}.${digits === 3 ? fraction : fraction[0]}`;
}

export function laneName(lane: string): string {
  return visible(lane === clientLane ? 'clients' : lane === clusterLane ? 'cluster' : lane);
}

/** Escapes control characters, which would be invisible or change the direction of the surrounding text. */
export function visible(text: string): string {
  return text.replace(/[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu, (character) =>
    character === '\t' ? ' ' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** For example `n1 → n2: `. */
export function placeText({ from, to, connection }: Row): string {
  if (from === allLanes) return '';
  const nameOf = (lane: string): string => laneName(withConnection(lane, connection));
  return `${nameOf(from)}${to === null ? '' : ` → ${nameOf(to)}`}: `;
}
