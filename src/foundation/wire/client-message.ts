// The requests of clients and the replies of nodes. Old logs contain write operations and sessions, so
// these must stay readable.
import type { VersionVector } from '../../core/model/ids.ts';
import type { DeletedRange, RangeDelete } from '../../core/model/key-range.ts';
import { limits } from '../../core/model/limits.ts';
import type { LockStatus } from '../../core/model/lock-operation.ts';
import type {
  Change,
  ClientSeal,
  Conflict,
  ConflictingWrite,
  GroupChangeList,
  GroupPage,
  Operation,
  Records,
  Refusal,
  Reply,
  Request,
  Result,
  ScanEntry,
  Topology,
  WriteOperation,
} from '../../core/model/operation.ts';
import type { PackedEntries } from '../../core/model/packed-row.ts';
import type { Excerpt, LoggedEntry, ReplicaView, Write } from '../../core/model/replica-view.ts';
import type { PinRef } from '../../core/model/scan-operation.ts';
import type {
  GroupStatus,
  NodeStatus,
  PbftStatus,
  PeerStatus,
  ReplicaHash,
} from '../../core/model/status.ts';
import type { GroupPart, WrittenPart } from '../../core/model/transaction.ts';
import { malformed } from './msgpack.ts';
import {
  abortCause,
  bytes,
  changeFields,
  clientContext,
  clientName,
  controlRow,
  copiedValue,
  count,
  dot,
  type Fields,
  fence,
  flag,
  group,
  groupsMax,
  incarnation,
  index,
  integer,
  type Kinds,
  key,
  type Leaf,
  list,
  listMax,
  lockHolder,
  lockName,
  lockValue,
  matching,
  members,
  membersMax,
  node,
  nodes,
  nullable,
  optional,
  outcome,
  part,
  readValue,
  real,
  type Schema,
  session,
  struct,
  tentativeWrite,
  term,
  text,
  timestamp,
  union,
  value,
  vector,
  version,
  whole,
  withDefault,
  word,
} from './schema.ts';

/** Unlike a key, a prefix may be empty. */
const keyPrefix = text(limits.keyBytesMax);
const pinName = text(256);
const ttlMs = optional(whole(1, limits.ttlMsMax));
const someIndexes = optional(list(index, groupsMax));

const writesWith = (
  value: Schema<Uint8Array>,
  context: Schema<VersionVector>,
): Kinds<WriteOperation | RangeDelete> => ({
  put: [
    1,
    {
      key,
      value,
      ifVersion: nullable(index),
      context: nullable(context),
      ttlMs,
      keepsTtl: optional(flag),
      lease: optional(index),
    },
  ],
  delete: [2, { key, ifVersion: nullable(index), context: nullable(context) }],
  increment: [3, { key, delta: integer, ttlMs }],
  'delete-range': [
    26,
    {
      group,
      prefix: keyPrefix,
      from: keyPrefix,
      before: nullable(keyPrefix),
      limit: whole(1, limits.scanEntriesMax),
      lease: optional(index),
    },
  ],
});
/**
 * The schema of a write in a log entry. Decoding does not copy the value, because the whole entry is already
 * copied.
 */
export const loggedWrite = union<WriteOperation | RangeDelete>(writesWith(value, vector));

const someGroups = optional(list(group, groupsMax));

export const operation = union<Operation>({
  ...writesWith(copiedValue, clientContext),
  get: [4, { key, turn: optional(flag) }],
  scan: [
    5,
    {
      group,
      prefix: keyPrefix,
      after: nullable(keyPrefix),
      limit: count,
      pin: optional(struct<PinRef>({ name: pinName, index })),
      others: someGroups,
      packs: optional(flag),
      before: optional(keyPrefix),
      reverse: optional(flag),
      counts: optional(flag),
      asOf: optional(index),
    },
  ],
  status: [6, {}],
  topology: [7, {}],
  hashes: [8, {}],
  control: [9, {}],
  join: [10, changeFields.join],
  leave: [11, changeFields.leave],
  configure: [12, changeFields.configure],
  'hand-in': [13, { write: tentativeWrite }],
  conflicts: [14, { group, after: count }],
  transact: [
    15,
    {
      parts: list(struct<GroupPart>({ group, part: part(copiedValue) }), groupsMax),
      awaitsVersions: optional(flag),
    },
  ],
  watch: [
    16,
    {
      group,
      what: word({ key: 1, prefix: 2 }),
      text: keyPrefix,
      after: nullable(index),
      others: someGroups,
      afters: someIndexes,
      known: someIndexes,
    },
  ],
  'lease-begin': [17, { ttlMs: count, client: clientName }],
  'lease-renew': [18, { lease: index }],
  'lease-end': [19, { lease: index }],
  'lock-ask': [20, { name: lockName, lease: index, value: lockValue, waits: flag }],
  observe: [21, { name: lockName, after: nullable(index) }],
  records: [22, { since: real }],
  replica: [23, { group, ofKey: key, valueBytesMax: count }],
  pin: [
    24,
    {
      group,
      name: pinName,
      prefix: keyPrefix,
      previous: nullable(index),
      holdMs: whole(0, limits.holdMsMax),
    },
  ],
  unpin: [25, { group, name: pinName, keepsKeys: flag }],
});

export const request = struct<Request>({
  id: count,
  operation,
  consistency: word({ one: 1, quorum: 2, all: 3 }),
  timeoutMs: count,
  session: nullable(session),
  forward: withDefault(flag, false),
  fence: optional(fence),
  seal: optional(struct<ClientSeal>({ publicKey: bytes(32), signature: bytes(64) })),
  seen: optional(timestamp),
});

/** Requests that the nodes of a PBFT cluster execute together. */
export const batch = list(request, listMax);

const refusal = struct<Refusal>({
  reason: word({
    'not-leader': 1,
    unavailable: 2,
    overloaded: 3,
    'condition-failed': 4,
    'not-a-number': 5,
    'session-expired': 6,
    timeout: 7,
    'not-at-all': 8,
    invalid: 9,
    'clock-ahead': 10,
    stopping: 11,
    'member-exists': 12,
    'member-unknown': 13,
    'member-needed': 14,
    'feature-missing': 15,
    fenced: 16,
    'lease-gone': 17,
    'lock-held': 18,
    compacted: 19,
    'memory-full': 20,
  }),
  effect: word({ none: 1, unknown: 2, committed: 3 }),
  message: text(4096),
  leader: nullable(node),
  replicas: nodes,
  reachable: nodes,
  missing: nodes,
  version: nullable(version),
  issueAfter: nullable(timestamp),
});

const groupStatus = struct<GroupStatus>({
  group,
  role: word({ leader: 1, follower: 2, candidate: 3, 'pre-candidate': 4, learner: 5 }),
  term,
  leader: nullable(node),
  lastIndex: index,
  commitIndex: index,
  appliedIndex: index,
  voters: nodes,
  learners: nodes,
  keys: count,
  conflicts: optional(count),
  bytes: optional(count),
  logLength: optional(count),
  votedFor: optional(node),
});

const peerStatus = struct<PeerStatus>({
  node,
  connected: flag,
  silentMs: real,
  belief: withDefault(word({ unknown: 1, alive: 2, suspect: 3, dead: 4, left: 5 }), 'unknown'),
  phi: withDefault(real, 0),
});

const counterName = text(128);
/** Encoded as a list of pairs. */
export const counters: Leaf<NodeStatus['counters']> = {
  is: 'leaf',
  range: { of: 'custom' },
  write: Object.entries,
  read: (pairs, name) => {
    if (!Array.isArray(pairs)) return malformed(name, 'a list', pairs);
    return Object.fromEntries(
      pairs.map((pair: unknown) => {
        if (!Array.isArray(pair)) return malformed(name, 'pairs', pair);
        return [counterName.read(pair[0], name), count.read(pair[1], name)];
      }),
    );
  },
};

const nodeStatus = struct<NodeStatus>({
  node,
  incarnation,
  uptimeMs: real,
  groups: list(groupStatus, groupsMax),
  peers: list(peerStatus, membersMax),
  keys: count,
  leads: count,
  pendingOneWrites: count,
  conflicts: count,
  counters,
  localHealth: withDefault(count, 0),
  transactions: withDefault(
    list(struct({ name: text(256), group, keys: count, ageMs: real }), listMax),
    [],
  ),
  pbft: optional(
    struct<PbftStatus>({
      view: term,
      primary: node,
      isChanging: flag,
      executed: index,
      checkpoint: index,
    }),
  ),
  advance: optional(struct({ aheadMs: real, settled: list(group, groupsMax) })),
  pins: optional(count),
  isFull: optional(flag),
  requests: optional(list(struct({ group, reads: count, writes: count }), groupsMax)),
});

const topology = struct<Topology>({
  members,
  partitions: count,
  groups: list(struct({ replicas: nodes, leader: nullable(node) }), groupsMax),
});

const replicaHash = struct<ReplicaHash>({
  group,
  appliedIndex: index,
  hash: matching(/^[0-9a-f]{1,64}$/, 'hexadecimal digits'),
});

const scanEntry = struct<ScanEntry>({
  key,
  value,
  version,
  siblings: optional(list(value, listMax)),
  expiresAt: optional(count),
});

const conflictingWrite = struct<ConflictingWrite>({
  value: nullable(value),
  dot: nullable(dot),
  hlc: timestamp,
});
const conflict = struct<Conflict>({
  key,
  winner: conflictingWrite,
  loser: conflictingWrite,
  isOverwritten: flag,
});

const change = struct<Change>({
  key,
  value: nullable(value),
  version,
  txn: nullable(text(256)),
});

const lockStatus = struct<LockStatus>({
  name: lockName,
  holder: nullable(lockHolder),
  client: clientName,
  waiting: count,
  freeInMs: optional(count),
});

const excerpt = { value: nullable(value), bytes: count };
const write = { ...excerpt, what: text(64), delta: nullable(integer) };
const position = { index: count, term: count };

const replicaView = struct<ReplicaView<Excerpt>>({
  ...excerpt,
  partition: count,
  role: word({ leader: 1, follower: 2, candidate: 3, learner: 5 }),
  term: count,
  version: nullable(struct(position)),
  siblings: list(struct<Excerpt>(excerpt), listMax),
  unmerged: list(struct<Write<Excerpt>>(write), listMax),
  unmergedCount: count,
  commitIndex: count,
  lastIndex: count,
  log: nullable(
    list(struct<LoggedEntry<Excerpt>>({ ...write, ...position, key: nullable(key) }), listMax),
  ),
  voters: optional(list(text(64), membersMax)),
});

const page = { entries: list(scanEntry, listMax), next: nullable(keyPrefix) };
const changeList = { upTo: index, changes: list(change, listMax) };

export const deletedRange: Fields<Omit<DeletedRange, 'kind'>> = {
  version,
  count,
  next: nullable(key),
};

export const result = union<Result>({
  written: [1, { version, acks: nodes, number: nullable(integer), via: node }],
  read: [
    2,
    {
      value: nullable(value),
      version: nullable(version),
      via: node,
      siblings: optional(list(value, listMax)),
      expiresAt: optional(count),
      turn: optional(flag),
    },
  ],
  scanned: [
    3,
    {
      ...page,
      isUndecided: optional(flag),
      isPinned: optional(flag),
      others: optional(
        list(struct<GroupPage>({ group, ...page, count: optional(count) }), groupsMax),
      ),
      unserved: someGroups,
      packed: optional(
        struct<PackedEntries>({ keys: list(key, listMax), rows: bytes(limits.frameBytesMax) }),
      ),
      count: optional(count),
      indexes: someIndexes,
    },
  ],
  status: [4, { status: nodeStatus }],
  topology: [5, { topology }],
  hashes: [6, { hashes: list(replicaHash, groupsMax) }],
  refused: [7, { refusal }],
  control: [8, { index, row: controlRow, locks: withDefault(list(lockStatus, listMax), []) }],
  administered: [9, { index }],
  'handed-in': [10, null],
  conflicts: [11, { conflicts: list(conflict, listMax), next: nullable(count) }],
  transacted: [
    12,
    {
      txn: text(256),
      outcome,
      why: nullable(abortCause),
      values: list(readValue, listMax),
      written: optional(list(struct<WrittenPart>({ group, index }), groupsMax)),
    },
  ],
  changes: [
    13,
    {
      ...changeList,
      others: optional(list(struct<GroupChangeList>({ group, ...changeList }), groupsMax)),
      unserved: someGroups,
    },
  ],
  lease: [14, { lease: index }],
  holder: [15, { holder: nullable(lockHolder) }],
  records: [16, { records: struct<Records>({ until: real, text: text(listMax) }) }],
  replica: [17, { view: nullable(replicaView) }],
  pinned: [18, { index, holder: nullable(node) }],
  unpinned: [19, null],
  deleted: [20, deletedRange],
});

export const reply = struct<Reply>({ id: count, result, time: optional(timestamp) });
