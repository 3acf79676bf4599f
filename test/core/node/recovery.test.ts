// Tests the start of a node after a crash between two writes to its disk.

import { describe, expect, it } from 'vitest';
import { type AppliedPoint, inMemoryItems } from '../../../src/core/model/applied-state.ts';
import type { Entry } from '../../../src/core/model/configuration.ts';
import {
  clusterId,
  groupId,
  incarnation,
  logIndex,
  nodeId,
  storageId,
  term,
} from '../../../src/core/model/ids.ts';
import { GroupReplay, type RecoveredGroup } from '../../../src/core/model/records.ts';
import { Node } from '../../../src/core/node.ts';
import { hashText } from '../../../src/foundation/wire/key-hash.ts';

const group = groupId(1);
const names = ['node1', 'node2', 'node3'].map(nodeId);
const leader = nodeId('node1');
const self = nodeId('node2');

const entries = (first: number, last: number, inTerm: number): Entry[] =>
  Array.from({ length: last - first + 1 }, (_, i) => ({
    index: logIndex(first + i),
    term: term(inTerm),
    payload: { kind: 'noop' },
    size: 16,
  }));

const point: AppliedPoint = {
  index: logIndex(4),
  term: term(2),
  configuration: { voters: names, votersOutgoing: [], learners: [] },
};

function recoveredFrom(replay: GroupReplay): RecoveredGroup {
  const joined = replay.join(point);
  if (joined.kind === 'hole') throw new Error(joined.why);
  const items = inMemoryItems([]);
  return { group, point, rows: [], items, ...joined, tentative: [] };
}

function nodeWith(found: RecoveredGroup): Node {
  const members = names.map((node) => ({
    node,
    storageId: storageId(node),
    addresses: { peer: '', client: '', bulk: '' },
    publicKey: '',
    zone: '',
  }));
  return new Node({
    self,
    storageId: storageId(self),
    incarnation: incarnation(2),
    bootstrap: {
      clusterId: clusterId('00000000-0000-4000-8000-000000000001'),
      members,
      featureLevel: 1,
      settings: {
        replicationFactor: 3,
        partitions: 1,
        resolver: 'lww',
        deadNodeTimeoutMs: 600_000,
      },
    },
    members,
    recovered: { groups: [found] },
    seed: 'recovery',
    hash: hashText,
    wallMs: 0,
    counters: () => ({}),
  });
}

/** Makes everything durable that the node wants to persist in its group. */
function persistAll(node: Node, into: GroupReplay): void {
  for (let batch = node.takeReady().persist; batch; batch = node.takeReady().persist) {
    for (const record of batch.records) {
      if (record.group === group && record.kind !== 'group-dropped') into.apply(record);
    }
    node.step({ kind: 'persisted', number: batch.number });
  }
}

describe('a crash after a snapshot was installed but before the log recorded that', () => {
  it('loses no entry that is acknowledged after the restart, even if the log had different ones', () => {
    const log = new GroupReplay();
    log.apply({ kind: 'entries', group, entries: entries(1, 6, 1) });
    const node = nodeWith(recoveredFrom(log));
    node.step({
      kind: 'peer-up',
      peer: leader,
      storageId: storageId('disk'),
      incarnation: incarnation(1),
    });
    const append = {
      kind: 'append',
      term: term(3),
      prevIndex: point.index,
      prevTerm: point.term,
      entries: entries(5, 7, 3),
      commitIndex: logIndex(4),
    } as const;
    node.step({
      kind: 'message',
      from: leader,
      message: { kind: 'group', group, message: append },
    });
    persistAll(node, log);
    expect(node.replica(group)?.raft.view().persistedIndex).toBe(7);
    const { start, entries: left } = recoveredFrom(log);
    expect(start).toEqual({ index: 4, term: 2 });
    expect(left.map((entry) => `${entry.index}.${entry.term}`)).toEqual(['5.3', '6.3', '7.3']);
  });
});
