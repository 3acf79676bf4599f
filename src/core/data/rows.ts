// Converts the state of a partition to and from rows, and estimates their size in bytes.

import { originCount } from '../clocks/vector.ts';
import type {
  ConflictRow,
  DecidedRow,
  ExpiryRow,
  ItemRow,
  MachineRow,
  MarkRow,
  PreparedRow,
  RemovedRow,
  SessionResult,
  SessionRow,
  SiblingsRow,
  StateRow,
  TombstonesRow,
} from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import { logIndex, type Version, zeroTimestamp } from '../model/ids.ts';
import { utf8Length } from '../model/limits.ts';
import { partBytes } from '../model/transaction.ts';

export type RowsByKind = {
  readonly [Kind in DataRow['kind']]: readonly Extract<DataRow, { readonly kind: Kind }>[];
};

/** What changed since the last batch for the storage engine. */
export interface ChangedRows {
  readonly rows: StateRow[];
  readonly removed: RemovedRow[];
}

/** Rows that remember what has changed. */
export interface Table {
  readonly count: number;
  readonly changed: number;
  rows(): Iterable<DataRow>;
  takeChanges(into: ChangedRows): void;
}

/** The row of an empty partition. */
export const firstMachineRow: MachineRow = {
  kind: 'machine',
  hlc: zeroTimestamp,
  merged: [],
  watermarks: [],
  expiredBefore: zeroTimestamp,
  nextOrder: 1,
  nextConflict: 1,
  departed: [],
  purgedUpTo: logIndex(0),
  markFloor: logIndex(0),
};

export function rowsByKind(rows: Iterable<StateRow>): RowsByKind {
  const found: Record<DataRow['kind'], StateRow[]> = {
    item: [],
    tombstones: [],
    siblings: [],
    session: [],
    conflict: [],
    machine: [],
    prepared: [],
    decided: [],
    mark: [],
    expiry: [],
  };
  for (const row of rows) {
    assert(isDataRow(row), () => `a partition has no ${row.kind} row`);
    found[row.kind].push(row);
  }
  return found as RowsByKind;
}

function isDataRow(row: StateRow): row is DataRow {
  switch (row.kind) {
    case 'control':
    case 'lease':
    case 'lock':
    case 'view':
    case 'slot':
    case 'batch':
      return false;
    default:
      return true;
  }
}

/**
 * Returns at least one chunk, possibly empty. A chunk exceeds the limit only if it is a single row.
 */
export function inChunks(rows: Iterable<DataRow>, chunkBytes: number): DataRow[][] {
  let chunk: DataRow[] = [];
  let bytes = 0;
  const chunks = [chunk];
  for (const row of rows) {
    const size = rowBytes(row);
    if (chunk.length > 0 && bytes + size > chunkBytes) {
      chunk = [];
      bytes = 0;
      chunks.push(chunk);
    }
    chunk.push(row);
    bytes += size;
  }
  return chunks;
}

/** The rows of a partition. */
export type DataRow =
  | ItemRow
  | TombstonesRow
  | SiblingsRow
  | SessionRow
  | ConflictRow
  | MachineRow
  | PreparedRow
  | DecidedRow
  | MarkRow
  | ExpiryRow;

/** The estimated size of a row's field names, numbers and lengths. */
const envelopeBytes = 192;
/** The estimated size of an origin with its counter, or of a dot. */
const originBytes = 48;
const resultBytes = 128;

function itemBytes(item: ItemRow): number {
  return (
    envelopeBytes + utf8Length(item.key) + (item.value?.length ?? 0) + versionBytes(item.version)
  );
}

export function sessionResultBytes(result: SessionResult): number {
  const version = 'version' in result ? result.version : null;
  const cause = result.kind === 'aborted' ? utf8Length(result.why.name) : 0;
  const next = result.kind === 'deleted' ? utf8Length(result.next ?? '') : 0;
  return resultBytes + cause + next + (version === null ? 0 : versionBytes(version));
}

function rowBytes(row: DataRow): number {
  switch (row.kind) {
    case 'item':
      return itemBytes(row);
    case 'tombstones':
      return row.keys.reduce((sum, key) => sum + 3 + utf8Length(key), envelopeBytes);
    case 'siblings':
      return row.versions.reduce(
        (sum, { value }) => sum + originBytes + value.length,
        envelopeBytes + utf8Length(row.key),
      );
    case 'session':
      return row.results.reduce(
        (sum, { result }) => sum + sessionResultBytes(result),
        envelopeBytes + utf8Length(row.clientId),
      );
    case 'conflict':
      return envelopeBytes + originBytes + utf8Length(row.key) + (row.loser.value?.length ?? 0);
    case 'machine':
      return (
        envelopeBytes +
        (row.watermarks.length + row.departed.length) * originBytes +
        row.merged.reduce((sum, { above }) => sum + originBytes + above.length * 9, 0)
      );
    case 'prepared':
      return envelopeBytes + partBytes(row.part);
    case 'decided':
      return envelopeBytes + row.others.length * 9;
    case 'mark':
      return envelopeBytes + utf8Length(row.name);
    case 'expiry':
      return envelopeBytes + utf8Length(row.key);
  }
}

function versionBytes(version: Version): number {
  return originCount(version.vector) * originBytes;
}
