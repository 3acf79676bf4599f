// Rows of applied state: in snapshots, and as bytes in the storage engine together with the key
// under which the engine finds them.

import type {
  AppliedPoint,
  RemovedRow,
  SessionResult,
  StateRow,
} from '../../core/model/applied-state.ts';
import { logIndex } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import { transactionName } from '../../core/model/transaction.ts';
import { batch, deletedRange } from './client-message.ts';
import { codecOf } from './codec.ts';
import { bufferOf, malformed, pack, type Span, unpack } from './msgpack.ts';
import {
  abortCause,
  clientId,
  clientName,
  configuration,
  controlRow,
  count,
  dot,
  flag,
  group,
  groups,
  incarnation,
  index,
  integer,
  key,
  list,
  listMax,
  lockHolder,
  lockName,
  lockValue,
  node,
  nullable,
  optional,
  origin,
  part,
  rest,
  session,
  sortedNodes,
  struct,
  term,
  timestamp,
  union,
  value,
  vector,
  version,
  withDefault,
  word,
} from './schema.ts';
import { digest, signedCheckpoint, signedVote } from './statement.ts';

const sessionResult = union<SessionResult>({
  written: [1, { version, number: nullable(integer) }],
  // These reasons have the same numbers as in replies.
  refused: [
    2,
    {
      version: nullable(version),
      reason: word({ 'condition-failed': 4, 'not-a-number': 5, fenced: 16 }),
    },
  ],
  prepared: [3, {}],
  committed: [4, { index }],
  aborted: [5, { why: abortCause }],
  deleted: [6, deletedRange],
});

export const stateRow = union<StateRow>({
  // Encoded as one flat list for speed: a node reads a hundred thousand of these rows when it starts.
  item: [
    1,
    {
      key,
      value: nullable(value),
      dot: nullable(dot),
      version: { index, term, hlc: { wallMs: count, logical: count }, vector: rest(vector) },
    },
  ],
  session: [
    2,
    {
      clientId,
      order: count,
      lastUsed: timestamp,
      horizon: timestamp,
      answeredBelow: count,
      results: list(struct({ seq: count, result: sessionResult }), listMax),
      lastIssued: timestamp,
    },
  ],
  conflict: [
    3,
    {
      number: count,
      key,
      loser: struct({ value: nullable(value), dot: nullable(dot), hlc: timestamp }),
      winner: struct({ dot: nullable(dot), hlc: timestamp, isDelete: withDefault(flag, false) }),
      index,
    },
  ],
  machine: [
    4,
    {
      hlc: timestamp,
      merged: list(struct({ origin, upTo: count, above: list(count, listMax) }), listMax),
      watermarks: list(struct({ node, incarnation, index }), listMax),
      expiredBefore: timestamp,
      nextOrder: count,
      nextConflict: count,
      departed: withDefault(sortedNodes, []),
      purgedUpTo: withDefault(index, logIndex(0)),
      markFloor: withDefault(index, logIndex(0)),
    },
  ],
  ...controlRow.kinds,
  prepared: [6, { txn: session, anchor: group, part: part(value), wallMs: count }],
  decided: [7, { txn: session, index, others: groups, committedAt: optional(timestamp) }],
  mark: [8, { name: lockName, token: index }],
  expiry: [9, { key, version: index, at: count, lease: optional(index) }],
  siblings: [12, { key, versions: list(struct({ value, dot, hlc: timestamp }), listMax) }],
  view: [13, { view: term, isChanging: flag, stable: nullable(signedCheckpoint), executed: index }],
  slot: [14, { sequence: index, vote: nullable(signedVote), prepared: nullable(signedVote) }],
  batch: [15, { digest, requests: batch, sequence: withDefault(index, logIndex(0)) }],
  tombstones: [16, { keys: list(key, limits.scanEntriesMax), version }],
  lease: [10, { id: index, ttlMs: count, client: clientName }],
  lock: [
    11,
    {
      name: lockName,
      holder: nullable(lockHolder),
      cooling: nullable(index),
      queue: list(struct({ lease: index, value: lockValue }), limits.lockQueueMax),
    },
  ],
});

export const appliedPoint = struct<AppliedPoint>({ index, term, configuration });

const rows = codecOf(stateRow);
const points = codecOf(appliedPoint);

/** The bytes of the row, after `room` bytes (at most 255) that the caller fills. */
export function encodeRow(row: StateRow, room = 0): Buffer {
  return pack(rows.write(row), room);
}

/** Throws MalformedError. Values are slices of `bytes`. */
export function decodeRow(bytes: Uint8Array): StateRow {
  return rows.read(unpack(bufferOf(bytes)), 'row');
}

export function encodeAppliedPoint(point: AppliedPoint): Uint8Array {
  return pack(points.write(point));
}

/** Throws MalformedError. */
export function decodeAppliedPoint(bytes: Uint8Array): AppliedPoint {
  return points.read(unpack(bufferOf(bytes)), 'applied point');
}

/** The key of the row in its group: a letter for its kind, then what identifies it. */
export function rowKey(row: StateRow | RemovedRow): string {
  switch (row.kind) {
    case 'item':
      return `k${row.key}`;
    case 'tombstones':
      return `t${row.version.index}`;
    case 'siblings':
      return `b${row.key}`;
    case 'session':
      return `s${row.clientId}`;
    case 'conflict':
      return `c${row.number}`;
    case 'machine':
      return 'm';
    case 'control':
      return 'g';
    case 'prepared':
      return `p${transactionName(row.txn)}`;
    case 'decided':
      return `d${transactionName(row.txn)}`;
    case 'mark':
      return `f${row.name}`;
    case 'expiry':
      return `e${row.key}`;
    case 'lease':
      return `l${row.id}`;
    case 'lock':
      return `o${row.name}`;
    case 'view':
      return 'v';
    case 'slot':
      return `n${row.sequence}`;
    case 'batch':
      return `q${row.digest}`;
  }
}

/**
 * Finds the item's key, in UTF-8, in the encoded item row at `at`, so that a row can be found among
 * thousands without decoding them. Throws MalformedError for anything but an item row.
 */
export function itemKeySpan(memory: Buffer, at: number): Span {
  const head = keyHead(memory, at);
  const first = memory[head] ?? 0;
  if ((first & 0xe0) === 0xa0) return span(memory, head + 1, first & 0x1f);
  switch (first) {
    // Text, or bytes if the text starts with a byte order mark.
    case 0xd9:
    case 0xc4:
      return span(memory, head + 2, memory[head + 1]);
    case 0xda:
    case 0xc5:
      return span(memory, head + 3, memory.readUInt16BE(head + 1));
    default:
      return malformed('key', 'text', first);
  }
}

/**
 * Returns the offset of the key in an item row. The header of a MessagePack list takes one byte, or three
 * if the list has more than 15 items.
 */
function keyHead(memory: Buffer, at: number): number {
  const first = memory[at] ?? 0;
  const kind = first === 0xdc ? at + 3 : at + 1;
  const isList = first === 0xdc || (first & 0xf0) === 0x90;
  const isItem = isList && memory[kind] === stateRow.kinds.item[0];
  return isItem ? kind + 1 : malformed('row', 'an item', first);
}

function span(memory: Buffer, start: number, length = 0): Span {
  const end = start + length;
  return end <= memory.length ? { memory, start, end } : malformed('key', 'all of it', length);
}
