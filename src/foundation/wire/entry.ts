// Log entries. An entry is sent to every follower and written to the disk, but encoded only once:
// recently used entries keep their bytes, and a received entry keeps the bytes it came in.

import type { Command, WriteOptions } from '../../core/model/command.ts';
import type { Entry, Payload } from '../../core/model/configuration.ts';
import type { LogIndex } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { GroupDrop, LogRecord } from '../../core/model/records.ts';
import { loggedWrite } from './client-message.ts';
import { codecOf } from './codec.ts';
import { bufferOf, compactCopy, malformed, pack, place, type Span, unpack } from './msgpack.ts';
import {
  abortCause,
  bytes,
  changeFields,
  clientName,
  configuration,
  count,
  dot,
  featureLevel,
  fence,
  flag,
  group,
  groups,
  incarnation,
  index,
  key,
  type Leaf,
  list,
  listMax,
  lockName,
  lockValue,
  loggedTentativeWrite,
  node,
  nullable,
  optional,
  outcome,
  part,
  session,
  storageId,
  struct,
  tentativeWrite,
  term,
  timestamp,
  union,
  value,
  whole,
  word,
} from './schema.ts';

// The commands in log entries. New versions must be able to read old logs.

/**
 * The schema of one partition's share of a transaction, in a log entry. Decoding does not copy its values,
 * because the whole entry is already copied.
 */
const loggedPart = part(value);

export const command = union<Command>({
  write: [
    1,
    {
      operation: loggedWrite,
      session,
      hlc: timestamp,
      options: optional(struct<WriteOptions>({ fence: nullable(fence), wallMs: count })),
      keepsUnseen: optional(flag),
    },
  ],
  merge: [2, { write: loggedTentativeWrite, keepsTtl: optional(flag) }],
  watermark: [3, { node, incarnation, index }],
  'member-started': [4, { node, storageId, incarnation, featureLevel }],
  'owner-released': [5, { node }],
  'member-joined': [6, changeFields.join],
  'member-departing': [7, changeFields.leave],
  'groups-released': [8, { node, groups }],
  'member-removed': [9, { node }],
  'settings-changed': [10, changeFields.configure],
  'feature-level-raised': [11, { level: featureLevel }],
  prepare: [12, { txn: session, anchor: group, part: loggedPart, wallMs: count, hlc: timestamp }],
  resolve: [
    13,
    { txn: session, anchor: group, outcome, hlc: timestamp, committedAt: optional(timestamp) },
  ],
  commit: [
    14,
    {
      txn: session,
      part: loggedPart,
      others: groups,
      wallMs: count,
      hlc: timestamp,
      sharesTime: optional(flag),
    },
  ],
  abort: [15, { txn: session, why: abortCause, hlc: timestamp }],
  forget: [16, { txns: list(session, listMax) }],
  raise: [17, { fence }],
  expire: [18, { key, version: index, hlc: timestamp }],
  'lease-begin': [19, { ttlMs: count, client: clientName }],
  'lock-ask': [20, { name: lockName, lease: index, value: lockValue, waits: flag, wallMs: count }],
  'lease-end': [21, { lease: index, why: word({ released: 1, expired: 2 }), wallMs: count }],
  'lock-open': [22, { name: lockName, token: index, wallMs: count }],
});

export const payload = union<Payload>({
  noop: [1, null],
  configuration: [2, { configuration }],
  command: [3, { command }],
});
const payloads = codecOf(payload);
const entryIndex = whole<LogIndex>(1);
/**
 * The size that an entry declares for itself. It has a limit because flow control adds these sizes up, so one
 * huge wrong size could stall a group.
 */
const entrySize = whole(0, limits.frameBytesMax);
const entryBytes = bytes(limits.frameBytesMax);

/**
 * Caches the encoded bytes of recent entries. It has two maps, and drops the older one when the newer is
 * full. A WeakMap would be simpler, but with a whole log in it, it would slow down every garbage collection.
 */
export class EntryBytes {
  /** Enough for the entries between two heartbeats, and few enough that the bytes are collected young. */
  static readonly #entriesMax = 1024;
  static readonly #bytesMax = 4 << 20;
  #young = new Map<Entry, Uint8Array>();
  #old = new Map<Entry, Uint8Array>();
  #youngBytes = 0;

  get(entry: Entry): Uint8Array | undefined {
    return this.#young.get(entry) ?? this.#old.get(entry);
  }

  set(entry: Entry, bytes: Uint8Array): void {
    if (this.#young.size >= EntryBytes.#entriesMax || this.#youngBytes >= EntryBytes.#bytesMax) {
      this.#old = this.#young;
      this.#young = new Map();
      this.#youngBytes = 0;
    }
    this.#young.set(entry, bytes);
    this.#youngBytes += bytes.length;
  }
}

const encoded = new EntryBytes();

/** Returns the entry's bytes. They are shared, so the caller must not change them. */
export function encodeEntry(entry: Entry): Uint8Array {
  const known = encoded.get(entry);
  if (known !== undefined) return known;
  const { index, term, size } = entry;
  const [kind, body] = payloads.write(entry.payload) as readonly unknown[];
  const bytes = compactCopy(pack([index, term, size, kind, body]));
  encoded.set(entry, bytes);
  return bytes;
}

/** Copies `bytes`; the values in the entry are slices of the copy. Throws MalformedError. */
export function decodeEntry(bytes: Uint8Array): Entry {
  const placed = place(bytes);
  const entry = entryAt(placed);
  encoded.set(entry, placed.memory.subarray(placed.start, placed.end));
  return entry;
}

function entryAt({ memory, start, end }: Span): Entry {
  const fields = unpack(memory, start, end);
  if (!Array.isArray(fields)) return malformed('entry', 'a list', fields);
  return {
    index: entryIndex.read(fields[0], 'index'),
    term: term.read(fields[1], 'term'),
    payload: payloads.read([fields[3], fields[4]], 'payload'),
    size: entrySize.read(fields[2], 'size'),
  };
}

/** An entry in a message, as a byte string. */
export const sentEntry: Leaf<Entry> = {
  is: 'leaf',
  range: { of: 'custom' },
  write: encodeEntry,
  read: (field, name) => decodeEntry(entryBytes.read(field, name)),
};

/**
 * An entry in the write-ahead log. Entries read from there are old, so their encoded bytes are not cached.
 */
export const storedEntry: Leaf<Entry> = {
  ...sentEntry,
  read: (field, name) => entryAt(place(entryBytes.read(field, name))),
};

// The records of the write-ahead log. The log itself adds their length and checksum.

const hardState = { term, votedFor: nullable(node) };

export const logRecord = union<LogRecord>({
  entries: [1, { group, entries: list(storedEntry, listMax) }],
  'hard-state': [2, { group, hardState }],
  'log-start': [3, { group, start: { index, term } }],
  tentative: [4, { group, write: tentativeWrite }],
  'tentative-done': [5, { group, dot }],
  'group-dropped': [6, { group, life: whole(1), hardState }],
});
const records = codecOf(logRecord);

export function encodeLogRecord(record: LogRecord): Uint8Array {
  return pack(records.write(record));
}

/** Throws MalformedError, which does not name the file. */
export function decodeLogRecord(bytes: Uint8Array): LogRecord {
  return records.read(unpack(bufferOf(bytes)), 'log record');
}

/** The storage engine keeps the record of each dropped group. */
export function encodeDrop(drop: GroupDrop): Uint8Array {
  return encodeLogRecord({ kind: 'group-dropped', ...drop });
}

/** Throws MalformedError. */
export function decodeDrop(bytes: Uint8Array): GroupDrop {
  const record = decodeLogRecord(bytes);
  if (record.kind !== 'group-dropped') return malformed('drop', 'its record', record.kind);
  const { group, life, hardState } = record;
  return { group, life, hardState };
}
