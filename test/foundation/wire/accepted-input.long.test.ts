// Every command and request that the decoders accept can be applied, stored, sent in a snapshot and
// read back. A command without this property would keep every replica from restarting with its log.

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { isLockCommand } from '../../../src/core/control/lock-table.ts';
import { lastWriteWins } from '../../../src/core/data/merges.ts';
import { Partition } from '../../../src/core/data/partition.ts';
import type { StateRow } from '../../../src/core/model/applied-state.ts';
import type { Command, ControlCommand, DataCommand } from '../../../src/core/model/command.ts';
import {
  groupId,
  logIndex,
  nodeId,
  type Origin,
  storageId,
  term,
} from '../../../src/core/model/ids.ts';
import { request } from '../../../src/foundation/wire/client-message.ts';
import {
  formatClusterFile,
  newClusterFile,
  parseClusterFile,
} from '../../../src/foundation/wire/cluster-file.ts';
import { command, decodeEntry, encodeEntry } from '../../../src/foundation/wire/entry.ts';
import {
  decodePeerFrame,
  decodeReplies,
  decodeRequests,
  encodePeerFrame,
  encodeReplies,
  encodeRequests,
} from '../../../src/foundation/wire/frame.ts';
import { decodeRow, encodeRow } from '../../../src/foundation/wire/state-row.ts';
import { createControl, member } from '../../core/control/cluster.ts';
import { arbitraryOf } from './arbitrary.ts';
import { cluster, header } from './samples.ts';

const group = groupId(1);
const clusterId = cluster;

const newPartition = () => {
  const partition = new Partition({ group, resolver: lastWriteWins });
  partition.setReplicas([nodeId('node1')]);
  return partition;
};

const dataKinds: Readonly<Record<DataCommand['kind'], true>> = {
  write: true,
  merge: true,
  watermark: true,
  'owner-released': true,
  prepare: true,
  resolve: true,
  commit: true,
  abort: true,
  forget: true,
  raise: true,
  expire: true,
};
const isDataCommand = (one: Command): one is DataCommand => one.kind in dataKinds;
const dataCommand = arbitraryOf(command).filter(isDataCommand);

/** The members of the test cluster have storage ids that are not UUIDs, which no file accepts. */
const someStorage = storageId('11111111-2222-4333-8444-555555555555');
const clusterFile = newClusterFile({
  name: 'lab',
  clusterId,
  createdAt: '2026-01-02T03:04:05.678Z',
  seed: 'a seed',
  basePort: 7400,
  settings: createControl().row.settings,
  clientPublicKey: 'k'.repeat(40),
  members: [{ ...member('node1'), storageId: someStorage }],
});

/** Encodes and decodes the commands as log entries, then applies them. */
function applied(commands: readonly DataCommand[]): Partition {
  const partition = newPartition();
  for (const [i, one] of commands.entries()) {
    const place = { index: logIndex(i + 1), term: term(1) };
    const entry = { ...place, payload: { kind: 'command', command: one }, size: 100 } as const;
    const { payload } = decodeEntry(encodeEntry(entry));
    if (payload.kind !== 'command') throw new Error('expected a command');
    partition.apply(place, payload.command as DataCommand);
  }
  return partition;
}

const storedAndRead = (row: StateRow): StateRow => decodeRow(encodeRow(row));

describe('accepted commands of a partition', () => {
  const commands = fc.array(dataCommand, { minLength: 1, maxLength: 12 });

  test('produce rows that can be stored and read back', async () => {
    await fc.assert(
      fc.property(commands, (list) => {
        const partition = applied(list);
        const rows = partition.snapshotChunks().flat();
        const again = newPartition();
        again.restore(rows.map(storedAndRead));
        expect(again.hash()).toBe(partition.hash());
      }),
      { numRuns: 500 },
    );
  });

  test('produce readable rows even from the largest contexts', () => {
    const wide = (from: number) =>
      Object.fromEntries(Array.from({ length: 1024 }, (_, i) => [`x${from + i}#1`, 1]));
    const hlc = { wallMs: 1, logical: 0 };
    const merges = [0, 500, 5000].map((from, i): DataCommand => {
      const dot = { origin: 'node1#1' as Origin, counter: i + 1 };
      const write = {
        dot,
        key: 'k',
        value: null,
        context: wide(from),
        hlc,
        appliedAt: logIndex(0),
      };
      return { kind: 'merge', write };
    });
    const partition = applied(merges);
    const again = newPartition();
    again.restore(partition.snapshotChunks().flat().map(storedAndRead));
    expect(again.hash()).toBe(partition.hash());
  });

  test('produce a state that can be sent to another replica', async () => {
    await fc.assert(
      fc.property(commands, (list) => {
        for (const rows of applied(list).snapshotChunks()) {
          const configuration = { voters: [nodeId('node1')], votersOutgoing: [], learners: [] };
          const at = { term: term(1), index: logIndex(list.length), snapshotTerm: term(1) };
          const place = { configuration, chunk: 0, chunks: 1 };
          const message = { kind: 'install-snapshot', ...at, ...place, rows } as const;
          const frame = encodePeerFrame(header, [{ kind: 'group', group, message }]);
          expect(decodePeerFrame(frame, { clusterId })).toMatchObject({ kind: 'frame' });
        }
      }),
      { numRuns: 300 },
    );
  });
});

describe('accepted commands of the control group', () => {
  const commands = fc.array(
    arbitraryOf(command).filter((one): one is ControlCommand => !isDataCommand(one)),
    { maxLength: 12 },
  );

  test('produce a row that can be stored, and settings that are valid in cluster.json', async () => {
    await fc.assert(
      fc.property(commands, (list) => {
        const control = createControl({ names: ['node1', 'node2', 'node3', 'a'] });
        for (const [i, one] of list.entries()) {
          if (isLockCommand(one)) control.locks.apply(one, logIndex(i + 1));
          else control.apply(one);
        }
        const locks = control.snapshotChunks().flat().slice(1);
        expect(locks.map(storedAndRead)).toEqual(locks);
        const members = control.row.members.map((one) => ({ ...one, storageId: someStorage }));
        const row = { ...control.row, members, removed: [] };
        expect(storedAndRead(row)).toEqual(row);
        const file = { ...clusterFile, members, settings: row.settings };
        expect(parseClusterFile(formatClusterFile(file), 'cluster.json')).toEqual(file);
      }),
      { numRuns: 300 },
    );
  });
});

describe('accepted requests', () => {
  test('get replies that a client can read', async () => {
    await fc.assert(
      fc.property(fc.array(arbitraryOf(request), { minLength: 1, maxLength: 8 }), (requests) => {
        const frame = decodeRequests(encodeRequests({ clusterId, requests }), { clusterId });
        if (frame.kind !== 'frame') throw new Error(frame.detail);
        const partition = newPartition();
        const replies = frame.requests.flatMap(({ id, operation, session }, i): object[] => {
          const isWrite = ['put', 'delete', 'increment', 'delete-range'].includes(operation.kind);
          if (session === null || !isWrite) return [];
          const write = { kind: 'write', operation, session, hlc: session.issuedAt } as DataCommand;
          const result = partition.apply({ index: logIndex(i + 1), term: term(1) }, write);
          if (result.kind === 'deleted') return [{ id, result }];
          if (result.kind !== 'written') return [];
          const { version, number } = result;
          return [{ id, result: { kind: 'written', version, number, acks: [], via: nodeId('n') } }];
        }) as Parameters<typeof encodeReplies>[0]['replies'];
        const answer = decodeReplies(encodeReplies({ clusterId, replies }), { clusterId });
        expect(answer).toEqual({ kind: 'frame', replies });
      }),
      { numRuns: 300 },
    );
  });
});
