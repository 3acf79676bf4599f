// cluster.json: the settings and members of a cluster, for nodes, clients and commands. `dsys up`
// creates it, and later commands update its members. The parser checks every field, so that the rest
// of the program can rely on them.

import type { Bootstrap } from '../../core/contract.ts';
import { assert } from '../../core/model/assert.ts';
import { isPbftSize } from '../../core/model/configuration.ts';
import {
  type ConflictPolicy,
  type ConflictRules,
  conflictPolicies,
  featureLevelOfThisBuild,
  features,
  type Leaders,
  type Member,
  type Settings,
} from '../../core/model/control-row.ts';
import {
  type ClusterId,
  clusterId,
  logIndex,
  type NodeId,
  nodeId,
  type StorageId,
  storageId,
} from '../../core/model/ids.ts';
import type { Latencies } from '../../core/model/latencies.ts';
import { limits } from '../../core/model/limits.ts';
import { advice, dsys } from '../errors.ts';
import type { Labels, NodeSets } from '../home/labels.ts';
import { assertIntact, formatCheckedFile, type JsonField, parseJsonFile } from './json-file.ts';
import {
  featureLevelMax,
  groupsMax,
  isEndpoint,
  isNodeName,
  isUuid,
  isZ85Key,
  membersMax,
} from './schema.ts';
import { readServerFacts, type ServerFacts } from './server-facts.ts';

export interface ClusterFile {
  readonly schema: 1;
  readonly name: string;
  readonly clusterId: ClusterId;
  /** ISO 8601, UTC. */
  readonly createdAt: string;
  /** All random numbers of the nodes derive from it. */
  readonly seed: string;
  readonly basePort: number;
  /** First of the ports for metrics, one for each node. Absent in older files. */
  readonly metricsPort?: number;
  readonly settings: Settings;
  /** The key that clients and commands use, in Z85. */
  readonly clientPublicKey: string;
  /** Invariant: at least one member; names are unique. */
  readonly members: readonly Member[];
  /** By storage id. Members without labels may be missing, and older versions drop this field. */
  readonly details?: Readonly<Record<string, MemberDetails>>;
  /** The initial configuration that every node starts from. It never changes. Absent in older files. */
  readonly birth: InitialConfiguration;
  /** Only if the nodes are etcd servers. */
  readonly etcd?: EtcdFacts;
  /** Only if the nodes are a program of the user (`dsys run`). */
  readonly servers?: ServerFacts;
  /** The most recently removed members, oldest first, for error messages. */
  readonly removed: readonly RemovedMember[];
}

/** What only commands need to know about a member, so it is not in the log of the control group. */
interface MemberDetails {
  /** All labels except the zone. */
  readonly labels: Labels;
  /** ISO 8601, UTC. */
  readonly joinedAt: string;
}

export interface EtcdFacts {
  /** The address of etcd, including the options for TLS and the login. */
  readonly url: string;
  /** True if dsys did not start the servers, but only connects to them. */
  readonly isAttached: boolean;
  /** The cluster id that etcd reports, in hexadecimal. Absent in older files, and until it is known. */
  readonly id?: string;
  /** More addresses of the members, `HOST:PORT`. */
  readonly others?: Readonly<Record<string, readonly string[]>>;
  /** The flags that the user has given to servers that dsys starts. */
  readonly settings?: Readonly<Record<string, string>>;
}

/** True if dsys has started etcd with TLS for its clients. */
export function hasTls(etcd: EtcdFacts | undefined): boolean {
  return etcd?.settings?.['cert-file'] !== undefined;
}

export type InitialConfiguration = Omit<Bootstrap, 'clusterId'>;

export interface RemovedMember {
  readonly node: NodeId;
  readonly storageId: StorageId;
  /** ISO 8601, UTC. */
  readonly at: string;
}

const removedMax = 256;
const hint = [
  'restore the file from a backup; if you edited it, remove its line "checksum"; ',
  advice`or remove the cluster: ${dsys`rm NAME`}`,
];

export function newClusterFile(
  file: Omit<ClusterFile, 'schema' | 'birth' | 'removed'>,
  {
    conflicts = {},
    ...others
  }: Pick<InitialConfiguration, 'conflicts' | 'latencies' | 'pbft' | 'versionsAbove'> = {},
): ClusterFile {
  const { members, settings } = file;
  const rules = Object.keys(conflicts).length === 0 ? {} : { conflicts };
  const birth = { members, settings, featureLevel: featureLevelOfThisBuild, ...rules, ...others };
  return { schema: 1, ...file, birth, removed: [] };
}

/** Adds a member, or replaces the one with the same name. */
export function withMember(file: ClusterFile, member: Member): ClusterFile {
  const isRemoved = file.removed.some((each) => each.storageId === member.storageId);
  assert(!isRemoved, () => `storage ${member.storageId} was removed and cannot be added again`);
  const others = file.members.filter(({ node }) => node !== member.node);
  return { ...file, members: [...others, member] };
}

/** Sets the details of a member, and drops those of former members. */
export function withDetails(file: ClusterFile, member: Member, own: MemberDetails): ClusterFile {
  const kept = Object.entries(file.details ?? {}).filter(([id]) =>
    file.members.some((each) => each.storageId === id),
  );
  return { ...file, details: { ...Object.fromEntries(kept), [member.storageId]: own } };
}

/** All labels of a member, including its zone. */
export function labelsOf(
  { details }: Pick<ClusterFile, 'details'>,
  { zone, storageId: id }: Member,
): Labels {
  return { ...(zone !== '' && { zone }), ...details?.[id]?.labels };
}

/** The nodes that have each label, such as `zone=eu`. */
export function nodesByLabel(file: Pick<ClusterFile, 'members' | 'details'>): NodeSets {
  const sets = new Map<string, string[]>();
  for (const member of file.members)
    for (const pair of Object.entries(labelsOf(file, member)))
      sets.set(pair.join('='), [...(sets.get(pair.join('=')) ?? []), member.node]);
  return sets;
}

/** Moves a member to `removed`. Returns `file` itself if there is no such member. */
export function withoutMember(
  file: ClusterFile,
  { node, at }: Pick<RemovedMember, 'node' | 'at'>,
): ClusterFile {
  const member = file.members.find((each) => each.node === node);
  if (member === undefined) return file;
  const members = file.members.filter((each) => each !== member);
  assert(members.length > 0, () => `${node} is the last member`);
  const removed = [...file.removed, { node, storageId: member.storageId, at }];
  return { ...file, members, removed: removed.slice(-removedMax) };
}

/** Each node has a peer port, a client port and a bulk port. */
export const portsPerNode = 3;

/** Where a node serves its metrics, or null if no port is reserved for it. */
export function metricsPortOf(
  { basePort, metricsPort }: Pick<ClusterFile, 'basePort' | 'metricsPort'>,
  { addresses }: Pick<Member, 'addresses'>,
): number | null {
  if (metricsPort === undefined) return null;
  const port = Number(addresses.peer.split(':').at(-1));
  const isInBlock = port >= basePort && port < metricsPort;
  return isInBlock ? metricsPort + Math.floor((port - basePort) / portsPerNode) : null;
}

export function bootstrapOf({ clusterId: id, birth }: ClusterFile): Bootstrap {
  return { clusterId: id, ...birth };
}

/** Throws `config-invalid`. */
export function parseClusterFile(text: string, path: string): ClusterFile {
  const root = parseJsonFile(text, { path, hint, schema: 1 });
  assertIntact(root);
  const file = {
    schema: 1,
    name: root.at('name').text('the name of the cluster', isNodeName),
    clusterId: clusterId(root.at('clusterId').text('a UUID in lower case', isUuid)),
    createdAt: root.at('createdAt').text('a time in ISO 8601', isTime),
    seed: root.at('seed').text('text', isAny),
    basePort: root.at('basePort').whole(1, 65_535),
    settings: readSettings(root.at('settings')),
    clientPublicKey: root.at('clientPublicKey').text(z85, isZ85Key),
    members: readMembers(root.at('members')),
  } as const;
  const { members, settings } = file;
  const initial = { members, settings, featureLevel: features.baseline };
  const birth = root.at('birth').ifPresent(readInitialConfiguration) ?? initial;
  const etcd = root.at('etcd').ifPresent(readEtcd);
  const servers = root.at('servers').ifPresent((field) => readServerFacts(field, members.length));
  const metricsPort = root.at('metricsPort').ifPresent((field) => field.whole(1, 65_535));
  const removed = root.at('removed').ifPresent(readRemoved) ?? [];
  const details = root.at('details').ifPresent((field) => field.record(readDetails));
  return {
    ...file,
    ...(details === null ? {} : { details }),
    ...(metricsPort === null ? {} : { metricsPort }),
    birth,
    removed,
    ...(etcd === null ? {} : { etcd }),
    ...(servers === null ? {} : { servers }),
  };
}

export function formatClusterFile(file: ClusterFile): string {
  return formatCheckedFile(file);
}

const z85 = 'a key of 40 characters (Z85)';
const isAny = (): boolean => true;
const isTime = (text: string): boolean => !Number.isNaN(Date.parse(text));
const isEtcdUrl = (text: string): boolean => text.startsWith('etcd://');
const isHexadecimal = (text: string): boolean => /^[0-9a-f]{1,16}$/.test(text);
const isZone = (text: string): boolean => text.length <= 64;
const isResolver = (text: string): boolean => text === 'lww';
const isLeaders = (text: string): boolean => text === 'together' || text === 'spread';

function readSettings(field: JsonField): Settings {
  const readTimeout = (timeout: JsonField) => timeout.whole(1, limits.deadNodeTimeoutMsMax);
  const readLeaders = (leaders: JsonField) =>
    leaders.text('together or spread', isLeaders) as Leaders;
  const leaders = field.at('leaders').ifPresent(readLeaders);
  return {
    replicationFactor: field.at('replicationFactor').whole(1, membersMax),
    partitions: field.at('partitions').whole(1, groupsMax),
    resolver: field.at('resolver').text('lww', isResolver) as Settings['resolver'],
    deadNodeTimeoutMs:
      field.at('deadNodeTimeoutMs').ifPresent(readTimeout) ?? limits.deadNodeTimeoutMs,
    ...(leaders === null ? {} : { leaders }),
  };
}

function readDetails(field: JsonField): MemberDetails {
  return {
    labels: field.at('labels').record((label) => label.text('text', isAny)),
    joinedAt: field.at('joinedAt').text('a time in ISO 8601', isTime),
  };
}

function readEtcd(field: JsonField): EtcdFacts {
  const id = field.at('id').ifPresent((each) => each.text('a hexadecimal number', isHexadecimal));
  const others = field.at('others').ifPresent(readOthers);
  const settings = field
    .at('settings')
    .ifPresent((all) => all.record((each) => each.text('text', isAny)));
  return {
    url: field.at('url').text('etcd://HOST:PORT', isEtcdUrl),
    isAttached: field.at('isAttached').value === true,
    ...(id === null ? {} : { id }),
    ...(others === null ? {} : { others }),
    ...(settings === null ? {} : { settings }),
  };
}

function readOthers(field: JsonField): NonNullable<EtcdFacts['others']> {
  const isAddress = (text: string) => isEndpoint(`tcp://${text}`);
  return field.record((addresses) =>
    addresses.list().map((each) => each.text('HOST:PORT', isAddress)),
  );
}

function readInitialConfiguration(field: JsonField): InitialConfiguration {
  const conflicts = field.at('conflicts').ifPresent(readRules);
  const latencies = field.at('latencies').ifPresent(readLatencies);
  const members = readMembers(field.at('members'));
  const pbft = field.at('pbft').ifPresent((keys) => readSigningKeys(keys, members));
  const versionsAbove = field
    .at('versionsAbove')
    .ifPresent((each) => each.whole(1, Number.MAX_SAFE_INTEGER));
  return {
    members,
    settings: readSettings(field.at('settings')),
    featureLevel: field.at('featureLevel').whole(features.baseline, featureLevelMax),
    ...(conflicts === null ? {} : { conflicts }),
    ...(latencies === null ? {} : { latencies }),
    ...(pbft === null ? {} : { pbft }),
    ...(versionsAbove === null ? {} : { versionsAbove: logIndex(versionsAbove) }),
  };
}

export function readLatencies(field: JsonField): Latencies {
  return field.list().map((each) => ({
    zones: each
      .at('zones')
      .list()
      .map((zone) => zone.text('the name of a zone', isZone)),
    ms: each.at('ms').whole(0, limits.latencyMsMax),
  }));
}

function readSigningKeys(
  field: JsonField,
  members: readonly Member[],
): NonNullable<InitialConfiguration['pbft']> {
  const names = Object.keys((field.value ?? {}) as object);
  if (!isPbftSize(members.length) || names.length !== members.length)
    field.refuse('one key for each of 4, 7, 10, … members');
  const isKey = (text: string) => /^[0-9a-f]{64}$/.test(text);
  return Object.fromEntries(
    members.map(({ node }) => [node, field.at(node).text('64 hexadecimal digits', isKey)]),
  );
}

function readRules(field: JsonField): ConflictRules {
  const isPolicy = (text: string) => (conflictPolicies as readonly string[]).includes(text);
  return field.record(
    (policy) => policy.text(conflictPolicies.join(', '), isPolicy) as ConflictPolicy,
  );
}

function readRemoved(field: JsonField): readonly RemovedMember[] {
  const removed = field.list().map((each) => ({
    node: readName(each.at('node')),
    storageId: readStorage(each.at('storageId')),
    at: each.at('at').text('a time in ISO 8601', isTime),
  }));
  return removed.length > removedMax ? field.refuse(`at most ${removedMax} members`) : removed;
}

function readMembers(field: JsonField): readonly Member[] {
  const members = field.list().map(readMember);
  const names = new Set(members.map(({ node }) => node));
  if (members.length === 0 || members.length > membersMax)
    field.refuse(`1 to ${membersMax} members`);
  if (names.size < members.length) field.refuse('unique names');
  return members;
}

function readMember(field: JsonField): Member {
  const addresses = field.at('addresses');
  const address = (name: string) => addresses.at(name).text('tcp://HOST:PORT', isEndpoint);
  return {
    node: readName(field.at('node')),
    storageId: readStorage(field.at('storageId')),
    addresses: { peer: address('peer'), client: address('client'), bulk: address('bulk') },
    publicKey: field.at('publicKey').text(z85, isZ85Key),
    zone: field.at('zone').text('text of at most 64 characters', isZone),
  };
}

function readName(field: JsonField): NodeId {
  return nodeId(field.text('a name of letters, digits, . _ -', isNodeName));
}

function readStorage(field: JsonField): StorageId {
  return storageId(field.text('a UUID in lower case', isUuid));
}
