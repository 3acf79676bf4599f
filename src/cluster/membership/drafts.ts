// Chooses name and ports of a joining node, or continues an interrupted join. The name stays locked
// until `release` is called.

import type { Member } from '../../core/model/control-row.ts';
import { firstBy } from '../../core/placement/ring.ts';
import { advice, argumentError, DsysError, dsys } from '../../foundation/errors.ts';
import type { ClusterPaths } from '../../foundation/home/home.ts';
import type { Labels } from '../../foundation/home/labels.ts';
import { missingLatencies } from '../../foundation/home/latencies.ts';
import { type Cluster, knownBlocks, portsOfMembers, readCluster } from '../cluster.ts';
import { isTargetWord } from '../faults/target.ts';
import { isMemberLocked, lockMember, withMembersLock } from '../lock-files.ts';
import { blocksOf, chooseBlock, freePlace, portsOfAddresses } from '../ports/port-blocks.ts';
import { liveProcess } from '../processes/node-process.ts';
import {
  isJoining,
  joiningMember,
  joiningNodes,
  makeMember,
  markJoining,
  type NodePlacement,
  nodeName,
  removeNode,
  setAside,
} from './member-files.ts';

export interface Draft {
  readonly name: string;
  readonly member: Member;
  /** False if this continues an interrupted join. */
  readonly isNew: boolean;
  /** Where an old directory with this name was moved; null if there was none with data. */
  readonly kept: string | null;
  readonly release: () => void;
}

/** Prepares a join for each word. If one cannot be prepared, the new files of the others are deleted. */
export async function draftJoins(
  paths: ClusterPaths,
  words: readonly (string | null)[],
  { zone, ...labels }: Labels,
): Promise<Draft[]> {
  const drafts: Draft[] = [];
  try {
    for (const word of words) {
      if (
        word !== null &&
        drafts.some(({ name }) => name.toLowerCase() === fullName(word).toLowerCase())
      )
        throw argumentError(`${word} is named twice`, 'name each new node once');
      drafts.push(await draftJoin(paths, word, zone ?? null, labels));
    }
    return drafts;
  } catch (cause) {
    for (const { name, isNew, release } of drafts) {
      if (isNew) removeNode(paths, name);
      release();
    }
    throw cause;
  }
}

/**
 * Prepares a join. Without a name, it continues an interrupted join or takes the next free name. Without a
 * zone, it takes the smallest one.
 */
export async function draftJoin(
  paths: ClusterPaths,
  word: string | null,
  wantedZone: string | null,
  labels: Labels = {},
): Promise<Draft> {
  return withMembersLock(paths, async () => {
    const cluster = readCluster(paths);
    const name = word === null ? nextName(cluster) : expectFree(cluster, word);
    const release = lockMember(paths, name);
    try {
      const begun = joiningMember(paths, name);
      if (begun !== null) return { name, member: begun, isNew: false, kept: null, release };
      const zone = chooseZone(cluster, wantedZone);
      const port = await findPlace(cluster);
      return await fresh(cluster, { name, port, zone, labels }, { why: 'old', release });
    } catch (cause) {
      release();
      throw cause;
    }
  });
}

/**
 * Prepares a replacement with the same name, ports and labels, but new storage. The old directory is renamed
 * and kept.
 */
export async function draftReplacement(
  cluster: Cluster,
  old: Member,
  release: () => void,
): Promise<Draft> {
  const { paths } = cluster;
  return withMembersLock(paths, async () => {
    const name: string = old.node;
    const begun = joiningMember(paths, name);
    if (begun !== null) return { name, member: begun, isNew: false, kept: null, release };
    const [port = 0] = portsOfAddresses(old.addresses);
    const labels = cluster.file.details?.[old.storageId]?.labels ?? {};
    return fresh(cluster, { name, port, zone: old.zone, labels }, { why: 'replaced', release });
  });
}

async function fresh(
  { paths, file }: Cluster,
  place: NodePlacement,
  { why, release }: { readonly why: string; readonly release: () => void },
): Promise<Draft> {
  const { name } = place;
  const kept = setAside(paths, name, why);
  try {
    const member = await makeMember(paths, file.clusterId, place);
    await markJoining(paths, place);
    return { name, member, isNew: true, kept, release };
  } catch (cause) {
    removeNode(paths, name);
    throw cause;
  }
}

/** A zone that the cluster was created with counts even if all its nodes have left. */
function chooseZone({ paths, file }: Cluster, wanted: string | null): string {
  const { members: founders, latencies } = file.birth;
  const unlisted = joiningNodes(paths).filter((name) =>
    file.members.every(({ node }) => node !== name),
  );
  const members = [
    ...file.members,
    ...unlisted.flatMap((name) => joiningMember(paths, name) ?? []),
  ];
  const zones = [...founders, ...members].flatMap(({ zone }) => zone || []);
  if (wanted === null) {
    const sizeOf = (zone: string) => [members.filter((member) => member.zone === zone).length];
    return founders.some(({ zone }) => zone === '') ? '' : (firstBy(zones, sizeOf) ?? '');
  }
  const missing = latencies ? missingLatencies(latencies, [...zones, wanted]) : [];
  if (missing.length === 0) return wanted;
  throw argumentError(
    `the cluster was created without a latency for ${missing.join(', ')}`,
    `use one of its zones: ${[...new Set(zones)].join(', ')}`,
  );
}

/** Joins that were begun, and that no command is working on. */
export function interruptedJoins(paths: ClusterPaths): string[] {
  return joiningNodes(paths).filter((name) => !isMemberLocked(paths, name));
}

function nextName(cluster: Cluster): string {
  const [begun] = interruptedJoins(cluster.paths);
  if (begun !== undefined) return begun;
  for (let number = 1; ; number++) {
    const name = `node${number}`;
    if (!cluster.nodes.includes(name) && !isMemberLocked(cluster.paths, name)) return name;
  }
}

const anotherName = advice`choose another name, or let dsys choose one: ${dsys`join`}`;

/** Names that a node cannot have, because the cluster's own files and directories use them. */
const reserved: readonly string[] = ['client', 'keys', 'starts'];

const fullName = (word: string): string => (/^\d+$/.test(word) ? `node${Number(word)}` : word);

/** Expands `4` to `node4`; throws if the name is invalid or taken. */
function expectFree({ nodes, paths }: Cluster, word: string): string {
  const name = fullName(word);
  if (!nodeName.test(name)) throw invalidName(word);
  // Compare names in lower case, because some file systems ignore case.
  const lowerCase = name.toLowerCase();
  if (isTargetWord(lowerCase) || reserved.includes(lowerCase)) throw reservedName(word);
  const taken = nodes.find((node) => node.toLowerCase() === lowerCase);
  if (taken !== undefined && !(taken === name && isJoining(paths, name)))
    throw memberExists(taken, liveProcess(paths, taken) !== null);
  return name;
}

/** First of three free ports, in a port block of this cluster or in a new one. */
async function findPlace({ paths, file }: Cluster): Promise<number> {
  const begun = joiningNodes(paths).flatMap((name) => joiningMember(paths, name) ?? []);
  const taken = portsOfMembers([...file.members, ...begun]);
  for (const { basePort } of blocksOf(file.basePort, taken)) {
    const place = await freePlace(basePort, taken);
    if (place !== null) return place;
  }
  return chooseBlock(1, knownBlocks());
}

function invalidName(word: string): DsysError {
  return argumentError(
    `${JSON.stringify(word)} is not a valid node name: use 1 to 32 letters, digits, "-" or "_", ` +
      'starting with a letter',
    anotherName,
  );
}

function reservedName(word: string): DsysError {
  return argumentError(
    `a node cannot be named ${JSON.stringify(word)}: the word is reserved`,
    anotherName,
  );
}

function memberExists(name: string, runs: boolean): DsysError {
  return new DsysError({
    code: 'already-exists',
    message: `${name} is already a member of this cluster${runs ? '' : ', but it is down'}`,
    hint: runs
      ? anotherName
      : advice`start it: ${dsys`start ${name}`}; or, if its data is lost: ${dsys`replace ${name}`}`,
    details: { node: name },
  });
}
