// Files of a node that is not a member yet: identity and keys. joining.json is written last and
// deleted when the node is ready, so an interrupted join can continue with the same keys and
// storage.

import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Member } from '../../core/model/control-row.ts';
import { type ClusterId, incarnation, nodeId, storageId } from '../../core/model/ids.ts';
import { newKeyPair } from '../../database/client/platform/real-platform.ts';
import {
  readJsonObjectIfAny,
  readTextIfAny,
  syncAll,
  writeFileDurably,
  writeFileWhole,
} from '../../foundation/atomic-files.ts';
import { type ClusterPaths, nodePaths } from '../../foundation/home/home.ts';
import type { Labels } from '../../foundation/home/labels.ts';
import { wallMs } from '../../foundation/real-time.ts';
import {
  formatIdentityFile,
  formatKeyFile,
  parseIdentityFile,
  parseKeyFile,
} from '../../foundation/wire/json-file.ts';
import { signingKeyOf } from '../../foundation/wire/seals.ts';
import { addressesAt } from '../ports/port-blocks.ts';

/** The directories that `setAside` keeps have a dot in their names, and so do not match. */
export const nodeName = /^[a-z][a-z0-9_-]{0,31}$/i;

export interface NodePlacement {
  readonly name: string;
  /** First of three consecutive ports. */
  readonly port: number;
  readonly zone: string;
  /** The other labels. joining.json keeps them until the node is in cluster.json. */
  readonly labels?: Labels;
}

/** Creates directory, identity and keys of a node. */
export async function makeMember(
  paths: ClusterPaths,
  id: ClusterId,
  place: NodePlacement,
): Promise<Member> {
  const { name } = place;
  const node = nodePaths(paths, name);
  makeDirectory(node.root);
  const storage = storageId(randomUUID());
  const identity = { schema: 1, clusterId: id, node: nodeId(name) } as const;
  const start = { incarnation: incarnation(0), stops: 0 };
  const text = formatIdentityFile({ ...identity, storageId: storage, ...start });
  writeFileWhole(node.identity, text);
  return memberAt(place, { storage, publicKey: await writeKeys(paths, name) });
}

/**
 * Marks the node as joining. From here on an interrupted join can continue, even after a power
 * failure.
 */
export async function markJoining(
  paths: ClusterPaths,
  { name, port, zone, labels }: NodePlacement,
): Promise<void> {
  await syncAll([nodePaths(paths, name).identity, keyPath(paths, name), paths.keys, paths.root]);
  const text = `${JSON.stringify({ schema: 1, port, zone, labels })}\n`;
  await writeFileDurably(joiningPath(paths, name), text);
}

export function markJoined(paths: ClusterPaths, name: string): void {
  rmSync(joiningPath(paths, name), { force: true });
}

/** The labels, except the zone, that a joining node will have. */
export function joiningLabels(paths: ClusterPaths, name: string): Labels {
  return (readJsonObjectIfAny(joiningPath(paths, name))?.labels ?? {}) as Labels;
}

export function isJoining(paths: ClusterPaths, name: string): boolean {
  return existsSync(joiningPath(paths, name));
}

/** Sorted names of nodes that are joining or whose join was interrupted. */
export function joiningNodes(paths: ClusterPaths): string[] {
  return readdirSync(paths.root, { withFileTypes: true })
    .filter(
      (entry) => entry.isDirectory() && nodeName.test(entry.name) && isJoining(paths, entry.name),
    )
    .map((entry) => entry.name)
    .sort();
}

/** The member of an interrupted join; null if its files are missing. */
export function joiningMember(paths: ClusterPaths, name: string): Member | null {
  const found = readJsonObjectIfAny(joiningPath(paths, name));
  if (typeof found?.port !== 'number' || typeof found.zone !== 'string') return null;
  const { port, zone } = found;
  const identity = nodePaths(paths, name).identity;
  const keys = keyPath(paths, name);
  const identityText = readTextIfAny(identity);
  const keyText = readTextIfAny(keys);
  if (identityText === null || keyText === null) return null;
  const { storageId: storage } = parseIdentityFile(identityText, identity);
  const { publicKey } = parseKeyFile(keyText, keys);
  return memberAt({ name, port, zone }, { storage, publicKey });
}

/** Deletes all files of a node. */
export function removeNode(paths: ClusterPaths, name: string): void {
  const { root, identity } = nodePaths(paths, name);
  // Delete joining.json first: a partly deleted directory must not look like an interrupted join.
  markJoined(paths, name);
  const storage = readJsonObjectIfAny(identity)?.storageId;
  if (typeof storage === 'string')
    rmSync(join(paths.root, 'starts', `${storage}.json`), { force: true });
  rmSync(root, { recursive: true, force: true, maxRetries: 3 });
  rmSync(keyPath(paths, name), { force: true });
}

/**
 * Renames the node's directory to keep its data. Returns the new path, or null if there was no
 * data.
 */
export function setAside(paths: ClusterPaths, name: string, why: string): string | null {
  const { root } = nodePaths(paths, name);
  if (!hasData(paths, name)) {
    removeNode(paths, name);
    return null;
  }
  const time = new Date(wallMs()).toISOString().slice(0, 19).replace(/:/g, '-');
  const kept = `${root}.${why}-${time}`;
  renameSync(root, kept);
  return kept;
}

export function hasData(paths: ClusterPaths, name: string): boolean {
  const { wal, state } = nodePaths(paths, name);
  return existsSync(wal) || existsSync(state);
}

/** Creates a key pair and returns the public key. */
export async function writeKeys(paths: ClusterPaths, owner: string): Promise<string> {
  const pair = await newKeyPair();
  writeFileWhole(keyPath(paths, owner), formatKeyFile(pair));
  return pair.publicKey;
}

/** The public key with which the node signs in a PBFT cluster, in hexadecimal digits. */
export function signingKeyIn(paths: ClusterPaths, name: string): string {
  const path = keyPath(paths, name);
  const { secretKey } = parseKeyFile(readFileSync(path, 'utf8'), path);
  return Buffer.from(signingKeyOf(secretKey).publicKey).toString('hex');
}

/**
 * Creates a directory and its parents, one at a time. mkdir with `recursive` would hang for a path below a
 * directory like /proc.
 */
export function makeDirectory(path: string): void {
  if (existsSync(path)) return;
  makeDirectory(dirname(path));
  try {
    mkdirSync(path, { mode: 0o700 });
  } catch (cause) {
    if (!existsSync(path)) throw cause;
  }
}

function memberAt(
  { name, port, zone }: NodePlacement,
  { storage, publicKey }: { storage: Member['storageId']; publicKey: string },
): Member {
  return { node: nodeId(name), storageId: storage, addresses: addressesAt(port), publicKey, zone };
}

const keyPath = (paths: ClusterPaths, name: string): string => join(paths.keys, `${name}.json`);

const joiningPath = (paths: ClusterPaths, name: string): string =>
  join(nodePaths(paths, name).root, 'joining.json');
