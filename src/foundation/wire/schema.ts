// Schemas declare how messages, commands and rows are encoded. Each is declared once, as data:
// codec.ts derives its writer and its reader, and the tests derive random values.
//
// A struct is encoded as a list of its fields, in the order of the declaration. Nodes of different
// versions talk to each other, and new versions read old logs, so this order never changes. New
// fields are added at the end, as `nullable`, `optional` or `withDefault`; older nodes ignore them.

import type { Leaver } from '../../core/model/cluster-change.ts';
import type { Configuration } from '../../core/model/configuration.ts';
import {
  type ControlRow,
  type Departure,
  type DepartureKind,
  features,
  type Leaders,
  type Member,
  type Settings,
} from '../../core/model/control-row.ts';
import {
  type ClientId,
  type Dot,
  type GroupId,
  type Incarnation,
  type LogIndex,
  logOrigin,
  type NodeId,
  type Origin,
  type StorageId,
  type Term,
  type Timestamp,
  type Version,
  type VersionVector,
} from '../../core/model/ids.ts';
import { limits, utf8Length } from '../../core/model/limits.ts';
import type { LockHolder } from '../../core/model/lock-operation.ts';
import type { SessionRef, TentativeWrite } from '../../core/model/operation.ts';
import type {
  AbortCause,
  Fence,
  Part,
  ReadValue,
  TransactionOutcome,
  TransactionRead,
  TransactionWrite,
} from '../../core/model/transaction.ts';
import { compactCopy, malformed } from './msgpack.ts';

export interface Codec<Value> {
  /** Returns what msgpack.ts can encode. */
  readonly write: (value: Value) => unknown;
  /** Throws a MalformedError that starts with `name`, or with the name of a field inside. */
  readonly read: (field: unknown, name: string) => Value;
}

export type Schema<Value> = AnySchema & Typed<Value>;
export interface Typed<Value> {
  /**
   * Exists only for the compiler and is never set. Without it, the schemas of different id types would be
   * interchangeable.
   */
  readonly type?: (value: Value) => Value;
}

export type AnySchema =
  | AnyLeaf
  | AnyList
  | AnyStruct
  | AnyUnion
  | Refined
  | { readonly is: 'nullable' | 'optional'; readonly schema: AnySchema }
  | { readonly is: 'default'; readonly schema: AnySchema; readonly missing: unknown }
  | { readonly is: 'rest'; readonly schema: AnyLeaf };
export type AnyList = { readonly is: 'list'; readonly item: AnySchema; readonly max: number };
export type AnyStruct = { readonly is: 'struct'; readonly fields: AnyFields };
export type AnyUnion = { readonly is: 'union'; readonly kinds: AnyKinds };

interface Refined {
  readonly is: 'refined';
  readonly schema: AnySchema;
  readonly isValid: (value: never) => boolean;
  readonly expected: string;
}

/** The schema of a single value, with hand-written `write` and `read` functions. */
export interface Leaf<Value> extends AnyLeaf, Typed<Value> {
  readonly write: (value: NoInfer<Value>, head?: unknown[]) => unknown;
  readonly read: (field: unknown, name: string, from?: number) => NoInfer<Value>;
}
interface AnyLeaf {
  readonly is: 'leaf';
  /** The parameters `head` and `from` are only passed if the schema is wrapped in `rest()`. */
  readonly write: (value: never, head?: unknown[]) => unknown;
  readonly read: (field: unknown, name: string, from?: number) => unknown;
  /** The tests generate random values from it. */
  readonly range: Range;
}
export type Range =
  | { readonly of: 'whole' | 'text' | 'bytes'; readonly min: number; readonly max: number }
  | { readonly of: 'pattern'; readonly pattern: RegExp }
  | { readonly of: 'word'; readonly numbers: Readonly<Record<string, number>> }
  | { readonly of: 'real' | 'flag' | 'custom' };

/** A schema for each property. The fields of a nested object are encoded in the same list. */
export type Fields<Value> = {
  readonly [Name in keyof Value]-?: Record<never, never> extends Pick<Value, Name>
    ? Optional<Exclude<Value[Name], undefined>>
    : Schema<Value[Name]> | (Value[Name] extends object ? Fields<Value[Name]> : never);
};
type Optional<Value> = Schema<Value | undefined> & { readonly is: 'optional' };
export type AnyFields = { readonly [name: string]: AnySchema | AnyFields };

/** The number and the fields of each kind. A number must never be changed or reused. */
export type Kinds<Value extends { readonly kind: string }> = {
  readonly [Name in Value['kind']]: readonly [
    number,
    FieldsOfKind<Omit<Extract<Value, { readonly kind: Name }>, 'kind'>>,
  ];
};
/** null: the kind has no fields, but is encoded with a null because older nodes expect a field. */
type FieldsOfKind<Value> = keyof Value extends never ? Record<string, never> | null : Fields<Value>;
type AnyKinds = { readonly [kind: string]: readonly [number, AnyFields | null] };

/** The `write` of values that are encoded as they are. */
export const same = (value: unknown): unknown => value;

export function whole<Value extends number = number>(
  min = 0,
  max = Number.MAX_SAFE_INTEGER,
): Leaf<Value> {
  const upTo = max === Number.MAX_SAFE_INTEGER ? '' : ` to ${max}`;
  return {
    is: 'leaf',
    range: { of: 'whole', min, max },
    write: same,
    read: (field, name) =>
      typeof field === 'number' && field >= min && field <= max && Number.isInteger(field)
        ? (field as Value)
        : malformed(name, `a whole number from ${min}${upTo}`, field),
  };
}

/** A finite, non-negative number, such as a measurement. */
export const real: Leaf<number> = {
  is: 'leaf',
  range: { of: 'real' },
  write: same,
  read: (field, name) =>
    typeof field === 'number' && field >= 0 && Number.isFinite(field)
      ? field
      : malformed(name, 'a number from 0', field),
};

export const flag: Leaf<boolean> = {
  is: 'leaf',
  range: { of: 'flag' },
  write: same,
  read: (field, name) =>
    typeof field === 'boolean' ? field : malformed(name, 'true or false', field),
};

const byteOrderMark = 0xfeff;

/** Text of `min` to `max` bytes in UTF-8. */
export function text<Value extends string = string>(max: number, min = 0): Leaf<Value> {
  return {
    is: 'leaf',
    range: { of: 'text', min, max },
    // The MessagePack library drops a leading byte order mark, so such a text is sent as bytes.
    write: (value) => (value.charCodeAt(0) === byteOrderMark ? Buffer.from(value, 'utf8') : value),
    read: (field, name) => {
      const value = Buffer.isBuffer(field) ? field.toString('utf8') : field;
      if (typeof value !== 'string') return malformed(name, 'text', value);
      if (value.length < min) return malformed(name, `at least ${min} byte`, value);
      // A UTF-16 code unit takes at most 3 bytes in UTF-8, so the bytes of short texts need not be counted.
      if (value.length * 3 > max && utf8Length(value) > max) {
        return malformed(name, `at most ${max} bytes of UTF-8`, value);
      }
      return value as Value;
    },
  };
}

/** Text that matches `pattern`; error messages say what was `expected`. */
export function matching<Value extends string>(pattern: RegExp, expected: string): Leaf<Value> {
  return {
    is: 'leaf',
    range: { of: 'pattern', pattern },
    write: same,
    read: (field, name) =>
      typeof field === 'string' && pattern.test(field)
        ? (field as Value)
        : malformed(name, expected, field),
  };
}

export function bytes(max: number): Leaf<Uint8Array> {
  return {
    is: 'leaf',
    range: { of: 'bytes', min: 0, max },
    write: same,
    read: (field, name) => {
      if (!(field instanceof Uint8Array)) return malformed(name, 'bytes', field);
      return field.length <= max ? field : malformed(name, `at most ${max} bytes`, field);
    },
  };
}

/** An enumeration. Each word is encoded as a number, which must never be changed or reused. */
export function word<Word extends string>(numbers: Readonly<Record<Word, number>>): Leaf<Word> {
  const words: Word[] = [];
  for (const [each, number] of Object.entries<number>(numbers)) words[number] = each as Word;
  return {
    is: 'leaf',
    range: { of: 'word', numbers },
    write: (value) => numbers[value],
    read: (field, name) =>
      (typeof field === 'number' ? words[field] : undefined) ??
      malformed(name, 'a known number', field),
  };
}

export function list<Item>(item: Schema<Item>, max: number): Schema<readonly Item[]> {
  return { is: 'list', item, max };
}

/** A value that may be null. A missing field is also read as null. */
export function nullable<Value>(schema: Schema<Value>): Schema<Value | null> {
  return { is: 'nullable', schema };
}

/** A field that older nodes do not send. */
export function withDefault<Value>(schema: Schema<Value>, missing: Value): Schema<Value> {
  return { is: 'default', schema, missing };
}

/** A property that may be absent. Only the fields at the end of a struct can be optional. */
export function optional<Value>(schema: Schema<Value>): Optional<Value> {
  return { is: 'optional', schema };
}

/** A list whose items are appended to the other fields instead of being nested. It must be the last field. */
export function rest<Value>(schema: Leaf<Value>): Schema<Value> {
  return { is: 'rest', schema };
}

/** Only values for which `isValid` returns true are accepted. */
export function refined<Value>(
  schema: Schema<Value>,
  isValid: (value: Value) => boolean,
  expected: string,
): Schema<Value> {
  return { is: 'refined', schema, isValid, expected };
}

export function struct<Value extends object>(fields: Fields<Value>): Schema<Value> {
  return { is: 'struct', fields: fields as AnyFields };
}

/** Objects that differ by their `kind`. */
export function union<Value extends { readonly kind: string }>(
  kinds: Kinds<Value>,
): AnyUnion & Typed<Value> & { readonly kinds: Kinds<Value> } {
  return { is: 'union', kinds: kinds as Kinds<Value> & AnyKinds };
}

// Schemas of the values that several messages, commands and rows contain: ids, keys, versions,
// members and configurations. Also the rules for names and addresses, which the JSON files share.

/** Upper bounds for decoding, above the number of members and partitions of any cluster. */
export const membersMax = 1024;
export const groupsMax = 65_536;
/** For lists that are limited only by the size of a frame. */
export const listMax = 1 << 20;
/** The frame header stores the feature level in two bytes. */
export const featureLevelMax = 0xffff;
/** A vector has two fields for each origin. This limit is far above the size of any stored vector. */
const vectorFieldsMax = 2048;
/**
 * The maximum number of origins (writers) in a version vector from a client. It is twice the limit of a
 * stored vector, because a read can also include unmerged writes.
 */
const contextOriginsMax = 2 * limits.vectorOriginsCut;

const nodeName = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
const endpoint = /^tcp:\/\/[^\s/]{1,253}:\d{1,5}$/;
const z85Key = /^[0-9a-zA-Z.:+=^!/*?&<>()[\]{}@%$#-]{40}$/;
const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;
/** See `originOf`. Older versions left out the group, or the storage id as well. */
const nodeOrigin = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}(@[0-9a-f]{8}(\.\d{1,5})?)?#\d{1,16}$/;

export const isNodeName = (name: string): boolean => nodeName.test(name);
/** For example `tcp://127.0.0.1:7400`. */
export const isEndpoint = (address: string): boolean => endpoint.test(address);
/** The 32 bytes of a CURVE key as 40 printable characters. */
export const isZ85Key = (key: string): boolean => z85Key.test(key);
/** Lower case only, so that equal ids are equal strings. */
export const isUuid = (id: string): boolean => uuid.test(id);

export const count = whole();
export const integer = whole(Number.MIN_SAFE_INTEGER);
export const node = matching<NodeId>(nodeName, 'a name of 1 to 64 letters, digits, . _ -');
export const nodes = list(node, membersMax);
export const sortedNodes = refined(
  nodes,
  (names) => names.every((name, i) => i === 0 || (names[i - 1] as NodeId) < name),
  'sorted names without duplicates',
);
export const group = whole<GroupId>();
export const groups = list(group, groupsMax);
export const index = whole<LogIndex>();
export const term = whole<Term>();
export const incarnation = whole<Incarnation>();
export const storageId = matching<StorageId>(uuid, 'a UUID in lower case');
export const clientId = text<ClientId>(128, 1);
export const departureKind = word<DepartureKind>({ leaving: 1, lost: 2 });
/** A node's feature level. It has a default because the first version of dsys did not send it. */
export const featureLevel = withDefault(
  whole(features.baseline, featureLevelMax),
  features.baseline,
);

export const key = text(limits.keyBytesMax, 1);
export const value = bytes(limits.valueBytesMax);
/**
 * Like `value`, but decoding copies the bytes. Use it for values that are stored, because a slice would keep
 * the whole received frame in memory.
 */
export const copiedValue: Leaf<Uint8Array> = {
  ...value,
  read: (field, name) => compactCopy(value.read(field, name)),
};

export const timestamp = struct<Timestamp>({ wallMs: count, logical: count });

export const session = struct<SessionRef>({
  clientId,
  // One below the largest safe integer, because a session may have to store `seq + 1`.
  seq: whole(0, Number.MAX_SAFE_INTEGER - 1),
  firstUnanswered: count,
  issuedAt: timestamp,
});

const writerOrigin = matching<Origin>(nodeOrigin, 'log, or a node name, # and an incarnation');
export const origin: Leaf<Origin> = {
  ...writerOrigin,
  read: (field, name) => (field === logOrigin ? logOrigin : writerOrigin.read(field, name)),
};
export const dot = struct<Dot>({ origin, counter: count });

/** Encoded as a flat list: origin, counter, origin, counter … */
export const vector: Leaf<VersionVector> = {
  is: 'leaf',
  range: { of: 'custom' },
  write: (vector, list = []) => {
    for (const origin in vector) list.push(origin, vector[origin as Origin]);
    return list;
  },
  read: (list, name, from = 0) => {
    if (!Array.isArray(list)) return malformed(name, 'a list', list);
    const length = list.length - from;
    if (length < 0 || length > vectorFieldsMax || length % 2 !== 0) {
      return malformed(name, 'pairs of origin and counter', list);
    }
    const vector: Record<Origin, number> = {};
    for (let i = from; i < list.length; i += 2) {
      const writer = list[i] === logOrigin ? logOrigin : writerOrigin.read(list[i], name);
      if (vector[writer] !== undefined) return malformed(name, 'every origin once', writer);
      vector[writer] = count.read(list[i + 1], name);
    }
    return vector;
  },
};

/** The vector that a client sends with a write: what it has read before. */
export const clientContext: Leaf<VersionVector> = {
  ...vector,
  read: (field, name) => {
    const context = vector.read(field, name);
    const origins = Object.keys(context).length;
    if (origins <= contextOriginsMax) return context;
    return malformed(name, `at most ${contextOriginsMax} origins`, `${origins} of them`);
  },
};

export const version = struct<Version>({ index, term, vector, hlc: timestamp });

const address = matching(endpoint, 'tcp://HOST:PORT');
export const member = struct<Member>({
  node,
  storageId,
  addresses: { peer: address, client: address, bulk: address },
  publicKey: matching(z85Key, '40 characters of Z85'),
  zone: withDefault(text(64), ''),
});
export const members = list(member, membersMax);

export const configuration = struct<Configuration>({
  voters: sortedNodes,
  votersOutgoing: sortedNodes,
  learners: sortedNodes,
  epoch: optional(count),
});

const tentativeWriteWith = (value: Schema<Uint8Array>): Schema<TentativeWrite> =>
  struct<TentativeWrite>({
    dot: refined(
      dot,
      ({ origin, counter }) => origin !== logOrigin && counter > 0,
      'the origin of a node, and a counter from 1',
    ),
    key,
    value: nullable(value),
    context: vector,
    hlc: timestamp,
    appliedAt: index,
    delta: optional(integer),
    follows: optional(count),
  });
export const tentativeWrite = tentativeWriteWith(copiedValue);
/**
 * The schema of a write with consistency `one` in a log entry. Decoding does not copy the value, because the
 * whole entry is already copied.
 */
export const loggedTentativeWrite = tentativeWriteWith(value);

// Schemas of transactions and locks, which messages, commands and rows contain.

export const lockName = text(limits.lockNameBytesMax, 1);

export const lockValue = text(limits.lockValueBytesMax);

/** A human-readable name of a client. */
export const clientName = text(256);

export const fence = struct<Fence>({ name: lockName, token: index });

/** One partition's part of a transaction. `value` is the schema of the written values. */
export const part = (value: Schema<Uint8Array>): Schema<Part> =>
  struct<Part>({
    reads: list(struct<TransactionRead>({ key, version: nullable(index) }), keysMax),
    writes: list(
      struct<TransactionWrite>({
        key,
        value: nullable(value),
        ttlMs: nullable(whole(0, limits.ttlMsMax)),
        expiresAt: optional(count),
        lease: optional(index),
      }),
      keysMax,
    ),
    fences: list(fence, keysMax),
  });

const keysMax = limits.transactionKeysMax;

export const abortCause = struct<AbortCause>({
  reason: word({
    changed: 1,
    locked: 2,
    fenced: 3,
    overloaded: 4,
    timeout: 5,
    expired: 6,
    'too-large': 7,
  }),
  name: text(limits.keyBytesMax),
  issueAfter: nullable(timestamp),
});

export const outcome = word<TransactionOutcome>({ committed: 1, aborted: 2 });

export const readValue = struct<ReadValue>({
  key,
  value: nullable(value),
  version: nullable(version),
  expiresAt: optional(count),
  siblings: optional(list(value, limits.siblingsMax)),
});

export const lockHolder = struct<LockHolder>({
  lease: index,
  token: index,
  value: lockValue,
  since: count,
});

const leaders = word<Leaders>({ together: 1, spread: 2 });

const settings = struct<Settings>({
  replicationFactor: count,
  partitions: count,
  resolver: word({ lww: 1 }),
  deadNodeTimeoutMs: withDefault(count, limits.deadNodeTimeoutMs),
  leaders: optional(leaders),
});

const departure = struct<Departure>({ node, how: departureKind, groups, epoch: count });

const leaver = struct<Leaver>({ node, how: departureKind, storageId: optional(storageId) });

/** The fields of the changes of a cluster, which are the same in requests and in log entries. */
export const changeFields = {
  join: { member, others: optional(members) },
  leave: {
    node,
    how: departureKind,
    force: flag,
    storageId: optional(storageId),
    others: optional(list(leaver, membersMax)),
    keepsPlace: optional(flag),
  },
  configure: {
    replicationFactor: nullable(count),
    deadNodeTimeoutMs: nullable(count),
    leaders: optional(leaders),
  },
};

export const controlRow = union<ControlRow>({
  control: [
    5,
    {
      members,
      incarnations: list(struct({ node, incarnation, featureLevel }), membersMax),
      settings,
      epoch: count,
      placement: list(nodes, groupsMax),
      departures: withDefault(list(departure, membersMax), []),
      removed: withDefault(members, []),
      featureLevel,
    },
  ],
});
