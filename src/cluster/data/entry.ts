// An entry on its way from one place to another, and the rules that decide whether a cluster can store it.
//
//   cluster, surviving disks ─┐                    ┌─► snapshot file   (snapshot-draft.ts)
//                             ├─► checkEntry ──────┤
//   snapshot, CSV, JSON lines ┘                    └─► cluster         (bulk-writer.ts)
//
// Copy, save, restore and rescue all apply `checkEntry` to every entry before they change anything. A save
// checks against the cluster that a restore would create, so what was saved can be restored.

import { type ConflictRules, policyOf } from '../../core/model/control-row.ts';
import { limits } from '../../core/model/limits.ts';
import type { Entry, ReadResult } from '../../database/client/api.ts';
import { type ClusterKind, can } from '../../database/client/capabilities.ts';
import { checkKey, checkValueSize } from '../../database/client/dispatch/requests.ts';
import { isReserved } from '../../database/etcd/values.ts';
import { DsysError, type ErrorCode } from '../../foundation/errors.ts';
import { readJump } from '../../foundation/home/clock-file.ts';
import type { ClusterConfig } from '../../foundation/home/settings.ts';
import type { Pages } from '../../foundation/pages.ts';
import { shortened } from '../../foundation/phrases.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import type { ExportedEntry } from './user-entries.ts';

export interface MovedEntry extends Pick<Entry, 'key' | 'value' | 'expiresAt'> {
  /** The value as text, if the source has decoded it already. */
  readonly text?: string | null;
  readonly siblings?: readonly Pick<ReadResult, 'value' | 'text'>[];
  /** Only if the entry comes from a file. */
  readonly line?: number | undefined;
}

export type NamedKey = Pick<MovedEntry, 'key' | 'line'>;

/** What decides which entries a cluster can store. */
export interface StoreRules {
  readonly kind: ClusterKind;
  readonly conflicts: ConflictRules;
}

export function rulesOfCluster(cluster: Cluster): StoreRules {
  return { kind: kindOf(cluster), conflicts: cluster.file.birth.conflicts ?? {} };
}

export function rulesOfSettings(settings: ClusterConfig): StoreRules {
  const { engine, consensus = 'raft', conflicts = {} } = settings;
  return { kind: engine === 'etcd' ? engine : consensus, conflicts };
}

/**
 * A value that was just written with the longest TTL can seem to have a little more left, because etcd
 * counts in seconds and clocks differ.
 */
const ttlToleranceMs = 60_000;

/** Throws an error that names the key and its line if such a cluster cannot store the entry. */
export function checkEntry(entry: MovedEntry, { kind }: StoreRules): void {
  const { key, value, siblings = [], expiresAt } = entry;
  try {
    checkKey(key);
    checkValueSize(value);
    for (const sibling of siblings) if (sibling.value !== null) checkValueSize(sibling.value);
  } catch (cause) {
    throw cause instanceof DsysError ? refusal(entry, cause.code, `: ${cause.message}`) : cause;
  }
  if ((kind === 'etcd' || kind === 'attached') && isReserved(key))
    throw refusal(entry, 'invalid-argument', ' is reserved for locks in etcd');
  if (siblings.length > 0 && !can(kind, 'siblings')) {
    const why = ` has ${siblings.length} values, but the destination can store only one`;
    throw refusal(entry, 'unsupported', why);
  }
  if (expiresAt === undefined || hasExpired(entry)) return;
  if (!can(kind, 'expiry'))
    throw refusal(entry, 'unsupported', ' has a TTL, but values in a PBFT cluster cannot expire');
  if (expiresAt.getTime() - wallMs() > limits.ttlMsMax + ttlToleranceMs)
    throw refusal(entry, 'invalid-argument', ' expires in more than a year, the longest TTL');
}

function refusal(entry: MovedEntry, code: ErrorCode, why: string): DsysError {
  const { key, line, siblings } = entry;
  return new DsysError({
    code,
    message: nameOf(entry) + why,
    hint: siblings ? 'keep only one of its values' : 'change or remove this key',
    details: { key, line, siblings: siblings?.length },
  });
}

const shownKeyLengthMax = 80;

/** Names the entry in a message. A key is quoted if it is not obvious where it begins and ends. */
export function nameOf({ key, line }: NamedKey): string {
  const start = shortened(key, shownKeyLengthMax);
  const shown = /^[^\p{Z}\p{C}"]+$/u.test(start) ? start : JSON.stringify(start);
  return line === undefined ? shown : `line ${line}: ${shown}`;
}

/** Why such a cluster gets only the first of the entry's concurrent values, or null if it gets all. */
export function findSiblingLoss(
  { key, siblings }: MovedEntry,
  { conflicts }: StoreRules,
): 'siblings' | 'large-siblings' | null {
  if (siblings === undefined) return null;
  if (policyOf(conflicts, key) !== 'siblings') return 'siblings';
  const bytes = siblings.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
  return bytes > limits.siblingBytesMax ? 'large-siblings' : null;
}

/** A TTL is that of the first value, so a key with concurrent values outlives it. */
export function hasExpired({ expiresAt, siblings }: MovedEntry): boolean {
  return siblings === undefined && expiresAt !== undefined && expiresAt.getTime() <= wallMs();
}

/**
 * Converts expiry times from the cluster's clock to this machine's. The cluster's clock may be ahead after
 * `dsys advance`, and each value must keep its remaining TTL.
 */
export async function* onMachineTime(
  { paths }: Cluster,
  pages: Pages<ExportedEntry>,
): Pages<ExportedEntry> {
  const { aheadMs } = readJump(paths.root);
  for await (const page of pages) yield page.map((entry) => withMachineTime(entry, aheadMs));
}

export function withMachineTime<Held extends Pick<Entry, 'expiresAt'>>(
  held: Held,
  aheadMs: number,
): Held {
  const { expiresAt } = held;
  return expiresAt ? { ...held, expiresAt: new Date(expiresAt.getTime() - aheadMs) } : held;
}
