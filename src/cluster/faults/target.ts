// Resolves TARGET arguments to nodes: `node2`, `2`, `node1,node3`, a service, a label (`zone=eu`), a role
// (`leader`, `followers`) or a quantity (`one`, `minority`, `majority`, `all`, `random`). The random choice
// depends only on the arguments and the seed.

import { randomInt } from 'node:crypto';
import { quorumOf } from '../../core/model/configuration.ts';
import { type NodeId, nodeId } from '../../core/model/ids.ts';
import { type Random, seededRandom, shuffled } from '../../core/model/random.ts';
import { didYouMean } from '../../foundation/did-you-mean.ts';
import {
  type Advice,
  advice,
  argumentError,
  DsysError,
  dsys,
  usageError,
} from '../../foundation/errors.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import { expectLabel, isLabel, type NodeSets } from '../../foundation/home/labels.ts';
import { count } from '../../foundation/phrases.ts';
import { type ClusterFile, nodesByLabel } from '../../foundation/wire/cluster-file.ts';
import { type Cluster, consensusOf } from '../cluster.ts';
import type { NodeManager } from '../nodes/node-manager.ts';
import { nodesByService } from '../services/layout.ts';
import { withDiagnosis } from './cluster-facts.ts';

export interface TargetFacts {
  /** Every node of the cluster, in order. */
  readonly nodes: readonly string[];
  /** Targets that can only be selected by name, namely the gateways. */
  readonly others?: readonly string[];
  /** The names of former members. */
  readonly removed?: readonly string[];
  /** Nodes to which the action applies; quantities select from these. */
  readonly candidates: readonly string[];
  /** Leader of the control group, or null. */
  readonly leader: string | null;
  /** How many nodes must take part in a decision: the size of a `majority`. */
  readonly quorum: number;
  /** The nodes of each label, and of each service of a user's servers. */
  readonly sets?: NodeSets;
  readonly followers?: readonly string[] | undefined;
}

export interface TargetSelection {
  /** The selected nodes, in cluster order and without duplicates. */
  readonly nodes: readonly string[];
  /** True if every node was given by name. */
  readonly named: boolean;
  /** Set if targets were selected at random. */
  readonly seed: string | null;
}

const quantities = ['one', 'minority', 'majority', 'all', 'random'] as const;
type Quantity = (typeof quantities)[number];
/** In a PBFT cluster the leader is called primary, and the followers backups. */
const roles = ['leader', 'followers', 'primary', 'backups'] as const;
type Role = (typeof roles)[number];

/** The words that can be typed instead of a node name. */
export const targetWords = [...roles, ...quantities] as const;

/** True for roles and quantities, which therefore cannot be node names. */
export function isTargetWord(word: string): boolean {
  return isRole(word) || isQuantity(word);
}

/** True if the current leader must be known to resolve the arguments. */
export function needsLeader(words: readonly string[]): boolean {
  return split(words).some((word) => (roles as readonly string[]).includes(word));
}

/** Collects the facts needed to resolve the arguments. Queries the nodes only if a role is named. */
export async function targetFacts(
  manager: NodeManager,
  words: readonly string[],
): Promise<Omit<TargetFacts, 'candidates'>> {
  const { nodes, file } = manager.cluster;
  const sets = nodeSetsOf(file);
  const namesRole = needsLeader(split(words).filter((word) => !sets.has(word)));
  const roles = namesRole ? await manager.roles() : null;
  return {
    nodes,
    removed: file.removed.map(({ node }) => node),
    leader: roles?.leaders[0] ?? null,
    followers: roles?.nodes?.filter((node) => !roles.leaders.includes(node)),
    quorum: quorumOf(consensusOf({ file }), nodes.length),
    sets,
  };
}

export function nodeSetsOf(file: Pick<ClusterFile, 'servers' | 'members' | 'details'>): NodeSets {
  return new Map([...nodesByService(file.servers), ...nodesByLabel(file)]);
}

/** Resolves a name, a service or a label, for commands that take no roles or quantities. */
export function expectNodes(
  word: string,
  nodes: readonly string[],
  sets: NodeSets,
  hint?: string,
): readonly string[] {
  return isLabel(word)
    ? expectLabel(word, sets)
    : (sets.get(word) ?? [expectNode(word, nodes, hint)]);
}

/** Resolves the arguments; throws `node-not-found` for an unknown word. */
export function selectTargets(
  words: readonly string[],
  facts: TargetFacts,
  seed: string,
): TargetSelection {
  const random = seededRandom(`target/${seed}`);
  const parts = split(words).map((word) => resolveWord(word, facts, random));
  if (parts.length === 0) throw noTarget(facts.nodes);
  const chosen = new Set(parts.flatMap((part) => part.nodes));
  return {
    nodes: namesIn(facts).filter((node) => chosen.has(node)),
    named: parts.every((part) => part.named),
    seed: parts.some((part) => part.isRandom) ? seed : null,
  };
}

function namesIn({ nodes, others = [] }: TargetFacts): readonly string[] {
  return [...nodes, ...others];
}

/** Accepts `2` and `node2`, and `redis` for `redis.gateway`; null if the cluster has no such node. */
function nodeNamed(word: string, nodes: readonly string[]): string | null {
  const name = /^\d+$/.test(word) ? `node${Number(word)}` : word;
  return [name, `${word}.gateway`].find((each) => nodes.includes(each)) ?? null;
}

/** Like `nodeNamed`, but throws `node-not-found` with a suggestion. */
export function expectNode(word: string, nodes: readonly string[], hint?: string): string {
  const name = nodeNamed(word, nodes);
  if (name === null) throw nodeNotFound(word, nodes, nodes, hint);
  return name;
}

/** Turns `--via` into an option of the client. A label stays, because the client chooses its node. */
export function viaOf(
  { via: word }: { readonly via: string | undefined },
  { nodes, file }: Cluster,
): { readonly via?: string } {
  if (word === undefined) return {};
  const labels = nodesByLabel(file);
  if (isLabel(word)) expectLabel(word, labels);
  const via = isLabel(word) ? word : nodeNamed(word, nodes);
  if (via === null) throw nodeNotFound(word, nodes, [...nodes, ...labels.keys()]);
  return { via };
}

interface Part {
  readonly nodes: readonly string[];
  readonly named: boolean;
  readonly isRandom: boolean;
}

function resolveWord(word: string, facts: TargetFacts, random: Random): Part {
  const names = namesIn(facts);
  const name = nodeNamed(word, names);
  if (name !== null) return { nodes: [name], named: true, isRandom: false };
  const { sets = new Map() } = facts;
  if (isLabel(word) || sets.has(word))
    return { nodes: expectLabel(word, sets), named: false, isRandom: false };
  if (isRole(word)) return { nodes: nodesOfRole(word, facts), named: false, isRandom: false };
  if (isQuantity(word)) {
    const nodes = selectQuantity(word, facts, random);
    return { nodes, named: false, isRandom: word !== 'all' };
  }
  const removed = nodeNamed(word, facts.removed ?? []);
  if (removed !== null)
    throw nodeNotFound(word, facts.nodes, []).with({
      message: `${removed} has left the cluster; the nodes are ${facts.nodes.join(', ')}`,
      hint: advice`add a new node with this name: ${dsys`join ${removed}`}`,
    });
  throw nodeNotFound(word, facts.nodes, [...names, ...sets.keys(), ...targetWords]);
}

function nodesOfRole(role: Role, facts: TargetFacts): readonly string[] {
  if (facts.leader === null) {
    throw new DsysError({
      code: 'unavailable',
      message: 'no leader found',
      hint: advice`wait for one: ${dsys`wait --for leader`}`,
    });
  }
  if (role === 'leader' || role === 'primary') return [facts.leader];
  return facts.candidates.filter(
    (node) => facts.followers?.includes(node) ?? node !== facts.leader,
  );
}

function selectQuantity(quantity: Quantity, facts: TargetFacts, random: Random): readonly string[] {
  const { candidates } = facts;
  if (quantity === 'all') return candidates;
  return shuffled(random.stream(quantity), candidates).slice(0, quantityCount(quantity, facts));
}

function quantityCount(quantity: Exclude<Quantity, 'all'>, facts: TargetFacts): number {
  const size = facts.nodes.length;
  if (quantity === 'one' || quantity === 'random') return 1;
  if (quantity === 'majority') return facts.quorum;
  const minority = size - facts.quorum;
  if (minority > 0) return minority;
  throw argumentError(
    `a cluster of ${count(size, 'node')} has no minority`,
    'name a node, or use "one"',
  );
}

function split(words: readonly string[]): string[] {
  return words.flatMap((word) => word.split(',')).filter((word) => word !== '');
}

function isRole(word: string): word is Role {
  return (roles as readonly string[]).includes(word);
}

function isQuantity(word: string): word is Quantity {
  return (quantities as readonly string[]).includes(word);
}

function noTarget(nodes: readonly string[]): DsysError {
  return usageError(
    'TARGET is empty',
    `use node names (${nodes.join(', ')}), a role (leader) or a quantity (minority)`,
  );
}

function nodeNotFound(
  word: string,
  nodes: readonly string[],
  candidates: readonly string[],
  hint: Advice = advice`${dsys`status`} lists the nodes`,
): DsysError {
  // Other tools call their nodes n1, n2, …
  const numbered = nodeNamed(word.replace(/^\D+(?=\d+$)/, ''), nodes);
  const label = candidates.find((each) => each.endsWith(`=${word}`));
  const similar = numbered ?? label ?? didYouMean(word, candidates);
  return new DsysError({
    code: 'node-not-found',
    message: `node "${word}" does not exist; the nodes are ${nodes.join(', ')}`,
    hint: similar === null ? hint : `did you mean ${similar}?`,
    details: { node: word, nodes },
  });
}

// Turns the arguments of fault commands into effects: node names, roles and quantities into nodes, and
// the shapes of splits into groups.

export interface SelectedNodes {
  /** The selected nodes, as one list for each argument. */
  readonly sets: readonly (readonly NodeId[])[];
  /** Set if nodes were selected at random. */
  readonly seed: string | null;
}

/** Resolves each argument to nodes. Stopped and paused nodes count, too. */
export async function selectNodes(
  manager: NodeManager,
  words: readonly string[],
  seed = String(freshSeed()),
  others: readonly string[] = [],
): Promise<SelectedNodes> {
  const facts = {
    ...(await targetFacts(manager, words)),
    others,
    candidates: manager.cluster.nodes,
  };
  const select = async () => words.map((word) => selectTargets([word], facts, seed));
  const drawn = await withDiagnosis(manager.cluster, select);
  const empty = words.find((_, at) => drawn[at]?.nodes.length === 0);
  if (empty !== undefined) throw selectsNone(empty, '');
  return {
    sets: drawn.map((each) => each.nodes.map(nodeId)),
    seed: drawn.some((each) => each.seed !== null) ? seed : null,
  };
}

/** Resolves the arguments of `leave` or `replace`. Quantities select among `candidates`. */
export async function selectMembers(
  manager: NodeManager,
  request: {
    readonly words: readonly string[];
    readonly candidates: readonly string[];
    /** What the candidates have in common. */
    readonly state: 'running' | 'down';
    readonly seed?: string | undefined;
  },
): Promise<TargetSelection> {
  const { words, candidates, state, seed = String(freshSeed()) } = request;
  const facts = { ...(await targetFacts(manager, words)), candidates };
  const selection = await withDiagnosis(manager.cluster, async () =>
    selectTargets(words, facts, seed),
  );
  if (selection.nodes.length > 0) return selection;
  throw selectsNone(words.join(' '), `, because none is ${state}`);
}

function selectsNone(word: string, why: string): DsysError {
  return new DsysError({
    code: 'node-not-found',
    message: `${word} selects no node${why}`,
    hint: advice`${dsys`status`} shows the state of each node`,
  });
}

/** Splits in which nodes disagree on who is reachable. */
const shapes = ['ring', 'bridge'] as const;
type Shape = (typeof shapes)[number];

/** The shape, if the arguments of a split name one instead of groups. */
export function shapeNamed(words: readonly string[]): Shape | undefined {
  return words.length === 1 ? shapes.find((each) => each === words[0]) : undefined;
}

export function shapedSplit(
  shape: Shape,
  cluster: Cluster,
  how: { readonly oneWay: boolean; readonly breaks: boolean },
): LiveEffect {
  const quorum = quorumOf(consensusOf(cluster), cluster.nodes.length);
  return {
    kind: 'partition',
    groups: groupsOfShape(shape, cluster.nodes.map(nodeId), quorum),
    ...how,
  };
}

function groupsOfShape(shape: Shape, nodes: readonly NodeId[], quorum: number): NodeId[][] {
  return shape === 'ring' ? ringOf(nodes, quorum) : bridgeOf(nodes);
}

/** Returns overlapping groups, in which every node reaches a different quorum. */
function ringOf(nodes: readonly NodeId[], quorum: number): NodeId[][] {
  const size = Math.floor(quorum / 2) + 1;
  if (nodes.length < 4) throw tooSmall('ring', 4, nodes);
  const twice = [...nodes, ...nodes];
  return nodes.map((_, at) => twice.slice(at, at + size));
}

/** Two halves that only the node between them connects. */
function bridgeOf(nodes: readonly NodeId[]): NodeId[][] {
  if (nodes.length < 3) throw tooSmall('bridge', 3, nodes);
  const middle = Math.floor(nodes.length / 2);
  return [nodes.slice(0, middle + 1), nodes.slice(middle)];
}

function tooSmall(shape: Shape, needed: number, nodes: readonly string[]): DsysError {
  const [first = ''] = nodes;
  return argumentError(
    `the split "${shape}" needs at least ${needed} nodes; this cluster has ${nodes.length}`,
    nodes.length === 1
      ? singleNodeHint
      : advice`name the nodes to separate: ${dsys`split ${first}`}`,
  );
}

const singleNodeHint = 'use a cluster with more nodes';

/** Creates a split from named groups, which must not overlap. */
export function partitionOf(
  sets: readonly (readonly NodeId[])[],
  options: {
    readonly nodes: readonly string[];
    readonly oneWay: boolean;
    readonly breaks: boolean;
  },
): LiveEffect {
  const { nodes, oneWay, breaks } = options;
  const named = sets.flat();
  const twice = named.find((node, at) => named.indexOf(node) !== at);
  if (twice !== undefined) throw invalidGroups(`${twice} is in two groups`, nodes);
  if (sets.length === 1 && named.length === nodes.length)
    throw invalidGroups('one group contains all nodes, so there is nothing to separate', nodes);
  return { kind: 'partition', groups: sets, oneWay, breaks };
}

function invalidGroups(message: string, nodes: readonly string[]): DsysError {
  if (nodes.length === 1) return argumentError(message, singleNodeHint);
  const example = `${nodes.slice(0, -1).slice(0, 2).join(',')} ${nodes.at(-1)}`;
  return argumentError(
    message,
    `separate the nodes of a group with commas, and groups with spaces: ${example}`,
  );
}

/** One argument: all links of these nodes. Two: the links between them. */
export function linksOf(
  sets: readonly (readonly NodeId[])[],
  oneWay: boolean,
): { readonly from: readonly NodeId[]; readonly to: readonly NodeId[]; readonly oneWay: boolean } {
  const [from = [], to = []] = sets;
  const both = from.find((node) => to.includes(node));
  if (both === undefined) return { from, to, oneWay };
  throw argumentError(
    `${both} is at both ends of the link`,
    `name ${both} once for all its links, or two different nodes for the link between them`,
  );
}

/** Returns a random seed. It is below 2^32, so callers can count up from it without losing precision. */
export function freshSeed(): number {
  return randomInt(2 ** 32);
}
