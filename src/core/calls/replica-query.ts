// Describes a replica's state of one key (model/replica-view.ts). It is read from the replica on demand;
// nothing is stored for it.

import type { KeyRow } from '../model/applied-state.ts';
import type { Command } from '../model/command.ts';
import type { Entry } from '../model/configuration.ts';
import { isHealthCheck } from '../model/health-check.ts';
import { logIndex } from '../model/ids.ts';
import type { ReplicaQuery, TentativeWrite } from '../model/operation.ts';
import {
  type Excerpt,
  excerptBytes,
  type LoggedEntry,
  listedMax,
  type ReplicaView,
  refusedWrite,
  type Write,
} from '../model/replica-view.ts';
import type { GroupStatus } from '../model/status.ts';
import type { Replica } from '../replicas/replica.ts';

const healthCheck = 'health check';

type View = ReplicaView<Excerpt>;
type Position = Pick<GroupStatus, 'role' | 'term' | 'commitIndex' | 'lastIndex' | 'voters'>;

/** null: this node has no replica of the partition. */
export function viewOfReplica(replica: Replica | undefined, query: ReplicaQuery): View | null {
  if (replica?.machine.kind !== 'data') return null;
  const { journal, partition } = replica.machine;
  const { ofKey: key } = query;
  const position = replica.raft.view();
  const { lastIndex } = position;
  const { voters } = position.configuration;
  const from = logIndex(Math.max(1, lastIndex - listedMax + 1));
  const unmerged = journal.pendingOf(key);
  return {
    ...viewOfRow(journal.read(key, partition, partition.peek(key)), { ...position, voters }, query),
    unmerged: unmerged.slice(-listedMax).map(writeOf),
    unmergedCount: unmerged.length,
    log: replica.raft.entriesBetween(from, lastIndex).map((entry) => {
      const logged = entryOf(entry, key);
      return logged.what !== healthCheck && partition.refusedWrites.includes(entry.index)
        ? { ...logged, what: refusedWrite }
        : logged;
    }),
  };
}

/** A view of only the stored row, without a log or unmerged writes. */
export function viewOfRow(
  row: Pick<KeyRow, 'value' | 'version' | 'siblings'> | null,
  { role, term, commitIndex, lastIndex, voters }: Position,
  { group, valueBytesMax }: ReplicaQuery,
): View {
  return {
    ...excerptOf(row?.value ?? null, valueBytesMax),
    partition: group,
    role: role === 'pre-candidate' ? 'candidate' : role,
    term,
    version: row === null ? null : { index: row.version.index, term: row.version.term },
    siblings: (row?.siblings ?? []).slice(0, listedMax).map(({ value }) => excerptOf(value)),
    unmerged: [],
    unmergedCount: 0,
    commitIndex,
    lastIndex,
    log: null,
    voters,
  };
}

function excerptOf(value: Uint8Array | null, bytesMax = excerptBytes): Excerpt {
  return { value: value?.subarray(0, bytesMax) ?? null, bytes: value?.length ?? 0 };
}

function writeOf({ value, delta }: Pick<TentativeWrite, 'value' | 'delta'>): Write<Excerpt> {
  const what = delta !== undefined ? 'increment' : value === null ? 'delete' : 'put';
  return { ...excerptOf(value), what, delta: delta ?? null };
}

type Content = Omit<LoggedEntry<Excerpt>, 'index' | 'term'>;

const empty = { value: null, bytes: 0, delta: null, key: null };

function entryOf({ index, term, payload }: Entry, asked: string): LoggedEntry<Excerpt> {
  if (payload.kind !== 'command') return { ...empty, what: payload.kind, index, term };
  return { ...contentOf(payload.command, asked), index, term };
}

function contentOf(command: Command, asked: string): Content {
  if (isHealthCheck(command)) return { ...empty, what: healthCheck };
  const what = command.kind;
  switch (command.kind) {
    case 'write': {
      const { operation } = command;
      if (operation.kind === 'delete-range') return { ...empty, what: operation.kind };
      return { ...writeOf({ value: null, ...operation }), key: operation.key };
    }
    case 'merge':
      return { ...writeOf(command.write), what, key: command.write.key };
    case 'expire':
      return { ...empty, what, key: command.key };
    case 'prepare':
    case 'commit': {
      const { writes } = command.part;
      const write = writes.find(({ key }) => key === asked) ?? writes[0];
      return { ...empty, ...excerptOf(write?.value ?? null), what, key: write?.key ?? null };
    }
    default:
      return { ...empty, what };
  }
}
