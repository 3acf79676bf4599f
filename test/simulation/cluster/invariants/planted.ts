// Fabricated observations for the tests of invariants.

import type { Ready } from '../../../../src/core/contract.ts';
import type { Partition } from '../../../../src/core/data/partition.ts';
import type { PeerEnvelope } from '../../../../src/core/messages.ts';
import {
  type ConflictRow,
  type ItemRow,
  inMemoryItems,
} from '../../../../src/core/model/applied-state.ts';
import type { Command } from '../../../../src/core/model/command.ts';
import type { Configuration, Entry } from '../../../../src/core/model/configuration.ts';
import {
  clientId,
  groupId,
  incarnation,
  logIndex,
  type NodeId,
  nodeId,
  type Origin,
  term,
  type Version,
} from '../../../../src/core/model/ids.ts';
import type {
  Request,
  Result,
  TentativeWrite,
  WriteOperation,
} from '../../../../src/core/model/operation.ts';
import type { LogRecord, RecoveredGroup } from '../../../../src/core/model/records.ts';
import type { RaftMessage, RaftView } from '../../../../src/core/raft/contract.ts';
import type {
  ObservedRequest,
  ReplicaView,
} from '../../../../src/simulation/cluster/invariants/observations.ts';
import type { Applied } from '../../../../src/simulation/cluster/invariants/reference.ts';
import { storageOf } from '../../../../src/simulation/cluster/machines/initial-cluster.ts';
import type { MachineView } from '../../../../src/simulation/cluster/observers/observers.ts';

export const group = groupId(1);
export const node1 = nodeId('node1');
export const node2 = nodeId('node2');
export const node3 = nodeId('node3');

export function machine(name: NodeId, options: Partial<MachineView> = {}): MachineView {
  return {
    name,
    node: null,
    pbft: null,
    incarnation: incarnation(1),
    state: 'up',
    refusal: null,
    diskSurvived: true,
    wallMs: 0,
    storageId: storageOf(name),
    isMember: true,
    membersAtStart: [],
    ...options,
  };
}

export function view(options: {
  role?: RaftView['role'];
  term?: number;
  start?: number;
  last?: number;
  commit?: number;
  applied?: number;
  configuration?: Partial<Configuration>;
  configurationIndex?: number;
}): RaftView {
  const commit = options.commit ?? 0;
  return {
    role: options.role ?? 'follower',
    term: term(options.term ?? 1),
    votedFor: null,
    leader: null,
    start: { index: logIndex(options.start ?? 0), term: term(0) },
    lastIndex: logIndex(options.last ?? commit),
    persistedIndex: logIndex(options.last ?? commit),
    commitIndex: logIndex(commit),
    appliedIndex: logIndex(options.applied ?? commit),
    configuration: {
      voters: [node1, node2, node3],
      votersOutgoing: [],
      learners: [],
      ...options.configuration,
    },
    configurationIndex: logIndex(options.configurationIndex ?? 0),
    standing: 'voter',
    logBytes: 0,
    quiet: false,
  };
}

/** A replica whose log has these terms from index 1 on, or these entries. */
export function replica(
  log: readonly (number | Entry)[],
  options: {
    view?: RaftView;
    hash?: string;
    items?: readonly ItemRow[];
    hasMerged?: boolean;
    conflicts?: readonly ConflictRow[];
  } = {},
): ReplicaView {
  const entries = log.map((each, at) =>
    typeof each === 'number' ? entry({ index: at + 1, term: each }) : each,
  );
  const at = (index: number): Entry | undefined => entries.find((each) => each.index === index);
  const seen = options.view ?? view({ commit: entries.length });
  return {
    group,
    appliedIndex: seen.appliedIndex,
    raft: {
      role: seen.role,
      term: seen.term,
      view: () => seen,
      termAt: (index) => (index === 0 ? term(0) : at(index)?.term),
      entriesBetween: (from, to) => entries.filter(({ index }) => index >= from && index <= to),
    },
    machine: {
      kind: 'data',
      partition: {
        peek: () => null,
        read: (key) => options.items?.find((item) => item.key === key) ?? null,
        hasMerged: () => options.hasMerged ?? true,
        conflictRows: () => options.conflicts ?? [],
        hash: () => options.hash ?? 'same',
        ...({} as Pick<Partition, 'transactions' | 'changes'>),
      },
      journal: { pending: () => [], pendingCount: 0 },
    },
  };
}

/** A reference that says what a test plants. */
export function reference() {
  const listeners: ((applied: Applied) => void)[] = [];
  return {
    wasLocked: () => false,
    onApplied: (listener: (applied: Applied) => void) => void listeners.push(listener),
    /** The entry was applied. `rows` are there afterwards. */
    apply(
      { index, payload }: Entry,
      rows: readonly ItemRow[],
      {
        before = null,
        conflicts = [],
      }: { before?: ItemRow | null; conflicts?: ConflictRow[] } = {},
    ): void {
      const partition = {
        read: (key: string) => rows.find((row) => row.key === key) ?? null,
        conflictRows: () => conflicts,
      };
      const changes = rows.filter(({ version: { index: at } }) => at === index);
      const command = payload.kind === 'command' ? payload.command : null;
      const facts = {
        group,
        index,
        term: term(1),
        command,
        result: { kind: 'applied' },
        partition,
      };
      const applied = { ...facts, before, changes, lockedBy: new Map() } as unknown as Applied;
      for (const listener of listeners) listener(applied);
    },
  };
}

export function entry(options: { index: number; term?: number; command?: Command }): Entry {
  const { index, command } = options;
  const payload = command === undefined ? { kind: 'noop' } : { kind: 'command', command };
  const size = 16;
  return {
    index: logIndex(index),
    term: term(options.term ?? 1),
    payload: payload as Entry['payload'],
    size,
  };
}

export function put(key: string, value = 'v'): WriteOperation {
  const bytes = Uint8Array.from(value, (letter) => letter.charCodeAt(0));
  return { kind: 'put', key, value: bytes, ifVersion: null, context: null };
}

export function session(seq: number) {
  const issuedAt = { wallMs: 1, logical: seq };
  return { clientId: clientId('client1'), seq, firstUnanswered: 1, issuedAt };
}

export function write(seq: number, key = 'k'): Command {
  const hlc = { wallMs: 5, logical: seq };
  return { kind: 'write', operation: put(key), session: session(seq), hlc };
}

export function tentative(counter: number, value = 'v'): TentativeWrite {
  return {
    dot: { origin: 'node1#1' as Origin, counter },
    key: 'k',
    value: Uint8Array.from(value, (letter) => letter.charCodeAt(0)),
    context: {},
    hlc: { wallMs: 7, logical: counter },
    appliedAt: logIndex(0),
  };
}

export function version(index: number): Version {
  return { index: logIndex(index), term: term(1), vector: {}, hlc: { wallMs: 5, logical: 0 } };
}

export function item(key: string, index: number): ItemRow {
  return { kind: 'item', key, value: new Uint8Array(), version: version(index), dot: null };
}

export function written(index: number, number: number | null = null): Result {
  return { kind: 'written', version: version(index), acks: [], number, via: node1 };
}

export function asked(
  options: Partial<Request> & { committed?: number; asLeader?: boolean },
): ObservedRequest {
  const { committed = 0, asLeader = true, ...request } = options;
  return {
    request: {
      id: 1,
      operation: put('k'),
      consistency: 'quorum',
      timeoutMs: 1000,
      session: null,
      forward: false,
      ...request,
    },
    group,
    asLeader,
    asCopy: true,
    committed,
  };
}

export function ready(options: {
  records?: readonly LogRecord[];
  number?: number;
  sent?: readonly [NodeId, RaftMessage][];
}): Ready {
  const { records, number = 1, sent = [] } = options;
  const messages = sent.map(
    ([to, message]): PeerEnvelope => ({
      to,
      lane: 'raft',
      message: { kind: 'group', group, message },
    }),
  );
  const persist = records === undefined ? null : { number, snapshots: [], drops: [], records };
  return {
    persist,
    state: null,
    messages,
    replies: [],
    addressBook: null,
    events: [],
    decisions: [],
  };
}

export function entriesRecord(...entries: Entry[]): LogRecord {
  return { kind: 'entries', group, entries };
}

export function hardState(inTerm: number, votedFor: NodeId | null): LogRecord {
  return { kind: 'hard-state', group, hardState: { term: term(inTerm), votedFor } };
}

export function recovered(options: {
  term?: number;
  votedFor?: NodeId | null;
  start?: number;
  point?: number;
  entries?: readonly Entry[];
  tentative?: readonly TentativeWrite[];
  life?: number;
}): RecoveredGroup {
  const { voters, votersOutgoing, learners } = view({}).configuration;
  const configuration = { voters, votersOutgoing, learners };
  const point = { index: logIndex(options.point ?? 0), term: term(0), configuration };
  return {
    group,
    life: options.life ?? 0,
    point: options.point === undefined ? null : point,
    rows: [],
    items: inMemoryItems([]),
    hardState: { term: term(options.term ?? 0), votedFor: options.votedFor ?? null },
    start: { index: logIndex(options.start ?? 0), term: term(0) },
    entries: options.entries ?? [],
    tentative: options.tentative ?? [],
  };
}

export function vote(options: { term: number; granted?: boolean; pre?: boolean }): RaftMessage {
  const { granted = true, pre = false } = options;
  return { kind: 'vote', term: term(options.term), granted, pre };
}

export function appended(inTerm: number, index: number): RaftMessage {
  return {
    kind: 'appended',
    term: term(inTerm),
    success: true,
    index: logIndex(index),
    hintIndex: logIndex(0),
    hintTerm: term(0),
    appliedIndex: logIndex(0),
  };
}

export function heartbeat(inTerm: number): RaftMessage {
  const commitIndex = logIndex(0);
  return { kind: 'heartbeat', term: term(inTerm), commitIndex, readRound: 0, quiesce: false };
}
