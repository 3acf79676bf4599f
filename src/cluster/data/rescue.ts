// `dsys snapshot save --from NODE`: reads the keys from the disks of some nodes, without a quorum and without
// any process. core/rescue/ decides what the data is; this file opens the disks and exports the result.

import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import type { GroupId } from '../../core/model/ids.ts';
import type { ScanEntry } from '../../core/model/operation.ts';
import { lastWriteMs, type SurvivingReplica } from '../../core/rescue/partition.ts';
import { type Rescue, type RescueGaps, rescue } from '../../core/rescue/rescue.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { textOf } from '../../database/client/dispatch/requests.ts';
import { optionalReadFields } from '../../database/client/operations/ranges.ts';
import { earlierSnapshotAdvice, readableDisks } from '../../database/faults/lost-disks.ts';
import { Survivor } from '../../database/storage/survivor.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { readJump } from '../../foundation/home/clock-file.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { type Pages, paginate } from '../../foundation/pages.ts';
import { groupOfKey, hashText } from '../../foundation/wire/key-hash.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import { readEvents } from '../events.ts';
import { expectNode } from '../faults/target.ts';
import { isOutdated } from '../membership/pending-moves.ts';
import { liveProcess } from '../processes/node-process.ts';
import { type ExportedEntry, exportRescued } from './user-entries.ts';

/** Where the keys of a rescue come from, and what is known to be missing. */
export interface RescueReport extends RescueGaps {
  readonly from: readonly string[];
  readonly survivors: readonly SurvivorHistory[];
  /** Other nodes that still have data. */
  readonly unread: readonly string[];
  readonly partitions: number;
  /** The keys of Redis collections that were left out, because a part of them is missing. */
  readonly lostCollections: readonly string[];
  /** The files that could not be read to their end. */
  readonly damage: readonly string[];
}

/** Until when a survivor has received writes. Times are in ISO 8601, UTC. */
export interface SurvivorHistory {
  readonly node: string;
  /** The time of the newest write on its disk; null if it has none. */
  readonly lastWriteAt: string | null;
  /** The first recorded event after that write that took the node down. */
  readonly down: { readonly kind: (typeof downKinds)[number]; readonly at: string } | null;
}

const downKinds = ['kill', 'stop', 'pause', 'crash', 'down'] as const;
const attemptsMax = 5;

/** Resolves the value of --from: names or numbers of nodes with commas between them, or `all`. */
export function selectSurvivors(cluster: Cluster, words: string, snapshot: string): string[] {
  expectCapability(kindOf(cluster), 'rescue');
  const usable = readableDisks(cluster.paths, cluster.file);
  const named = (word: string) => (word === 'all' ? usable : expectNode(word, cluster.nodes));
  const nodes = [...new Set(words.split(',').flatMap((word) => named(word.trim())))];
  const empty = nodes.filter((node) => !usable.includes(node));
  if (usable.length === 0) throw noData(cluster, cluster.nodes);
  if (empty.length === 0) return nodes;
  const again = dsys`snapshot save ${snapshot} --from ${usable.join(',')}`;
  throw noData(cluster, empty).with({ hint: advice`read the disks that are left: ${again}` });
}

function noData({ paths }: Cluster, nodes: readonly string[], damage: string[] = []): DsysError {
  return new DsysError({
    code: damage.length === 0 ? 'storage-wiped' : 'storage-corrupt',
    message: [`found no data of cluster ${paths.name} on ${nodes.join(', ')}`, ...damage].join(
      '\n',
    ),
    hint: earlierSnapshotAdvice,
    details: { nodes },
  });
}

/** Passes all entries to `write`, in no particular order. `scratch` is a directory for temporary files. */
export async function rescueEntries(
  cluster: Cluster,
  { from, scratch }: { readonly from: readonly string[]; readonly scratch: string },
  write: (pages: Pages<ExportedEntry>) => Promise<void>,
): Promise<RescueReport> {
  // By default, V8 lets garbage grow to three times the live heap. This is the limit that nodes have.
  setFlagsFromString('--heap-growing-percent=30');
  const { partitions } = cluster.file.settings;
  const disks = new Map<string, Survivor>();
  try {
    for (const node of from) disks.set(node, await openSurvivor(cluster, node, scratch));
    const damage = [...disks.values()].flatMap((disk) => disk.damage);
    const replicas = [...disks.values()].flatMap((disk) => disk.replicas);
    const rescued = rescue(replicas, cluster.file.birth, hashText);
    const unread = readableDisks(cluster.paths, cluster.file).filter(
      (node) => !from.includes(node),
    );
    if (rescued.partitions.size === 0) {
      const error = noData(cluster, from, damage);
      throw unread.length === 0
        ? error
        : error.with({ hint: 'read the other disks too: --from all' });
    }
    const read = (key: string) => rescued.partitions.get(groupOfKey(key, partitions))?.read(key);
    const lostCollections: string[] = [];
    await write(exportAll(storedEntries(rescued, disks), read, (key) => lostCollections.push(key)));
    const gaps = { ...rescued.gaps, incompletePartitions: findMoved(rescued, replicas, cluster) };
    const survivors = [...disks].map(([node, disk]) => historyOf(cluster, node, disk));
    return { from, survivors, unread, partitions, ...gaps, lostCollections, damage };
  } finally {
    for (const disk of disks.values()) await disk.close();
  }
}

/**
 * The disk tells when the writes ended, even if the node was cut off or was killed by another program. The
 * events only add the reason.
 */
function historyOf({ paths }: Cluster, node: string, { replicas }: Survivor): SurvivorHistory {
  const lastMs = Math.max(0, ...replicas.map(lastWriteMs));
  const lastWriteAt =
    lastMs === 0 ? null : new Date(lastMs - readJump(paths.root).aheadMs).toISOString();
  for (const event of readEvents(paths)) {
    const { at, detail } = event;
    const kind = downKinds.find((each) => each === event.kind);
    const concerns = event.node === node || [detail.nodes].flat().includes(node);
    if (kind === undefined || !concerns || at < (lastWriteAt ?? '')) continue;
    return { node, lastWriteAt, down: { kind, at } };
  }
  return { node, lastWriteAt, down: null };
}

/**
 * The partitions that may have moved to or from their survivor. Its log does not show a move that happened
 * while it was down, but the control group or cluster.json does.
 */
function findMoved(
  { partitions, gaps }: Rescue,
  replicas: readonly SurvivingReplica[],
  { file }: Cluster,
): GroupId[] {
  const [row] = replicas
    .flatMap(({ rows }) => rows.filter((each) => each.kind === 'control'))
    .sort((a, b) => b.epoch - a.epoch);
  const known = row ?? { ...file.birth, removed: [] };
  if (isOutdated(known, file) || known.settings.replicationFactor > file.settings.replicationFactor)
    return [...partitions.keys()];
  return [...partitions].flatMap(([group, { replica }]) => {
    const isPlaced = row?.placement[group]?.includes(replica.node) ?? true;
    return isPlaced && !gaps.incompletePartitions.includes(group) ? [] : [group];
  });
}

/**
 * A running node replaces files while they are read, which looks like damage. So this retries until it finds
 * none, or the same twice.
 */
async function openSurvivor({ paths }: Cluster, node: string, scratch: string): Promise<Survivor> {
  let found = '';
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    const isLive = liveProcess(paths, node) !== null;
    const copy = join(scratch, `${node}.${attempt}`);
    const survivor = await Survivor.open(nodePaths(paths, node).root, copy);
    const damage = survivor.damage.join('\n');
    if (!isLive || damage === '' || damage === found) return survivor;
    found = damage;
    await survivor.close();
  }
  throw new DsysError({
    code: 'still-running',
    message: `cannot read a consistent state from the files of ${node} while it is running`,
    hint: advice`stop it, then try again: ${dsys`stop ${node}`}`,
    details: { node },
  });
}

async function* storedEntries(
  { partitions }: Rescue,
  disks: ReadonlyMap<string, Survivor>,
): Pages<ScanEntry> {
  for (const [group, partition] of partitions) {
    yield* paginate(partition.loadedEntries());
    for await (const rows of disks.get(partition.replica.node)?.items(group) ?? [])
      yield rows.flatMap((row) => partition.unchangedEntry(row) ?? []);
  }
}

async function* exportAll(
  pages: Pages<ScanEntry>,
  read: (key: string) => Uint8Array | null | undefined,
  onLostCollection: (key: string) => void,
): Pages<ExportedEntry> {
  for await (const page of pages)
    for (const stored of page) {
      const { key, value } = stored;
      const entry = { key, value, text: textOf(value), ...optionalReadFields(key, stored) };
      const entries = await exportRescued(entry, read);
      if (entries === null) onLostCollection(key);
      else yield entries;
    }
}
