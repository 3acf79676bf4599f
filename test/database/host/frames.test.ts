// Which messages share a frame.

import { describe, expect, it } from 'vitest';
import type { PeerEnvelope } from '../../../src/core/messages.ts';
import type { ControlRow } from '../../../src/core/model/control-row.ts';
import {
  connectionId,
  groupId,
  logIndex,
  logOrigin,
  nodeId,
  storageId,
  term,
} from '../../../src/core/model/ids.ts';
import { packMessages, packReplies } from '../../../src/database/host/frames.ts';
import { version } from '../client/responses.ts';

const node2 = nodeId('node2');
const node3 = nodeId('node3');

function append(to: typeof node2, group: number, size: number): PeerEnvelope {
  const entry = { index: logIndex(1), term: term(1), payload: { kind: 'noop' }, size } as const;
  const message = {
    kind: 'append',
    term: term(1),
    prevIndex: logIndex(0),
    prevTerm: term(0),
    entries: [entry],
    commitIndex: logIndex(0),
  } as const;
  return { to, lane: 'raft', message: { kind: 'group', group: groupId(group), message } };
}

const controlRow: ControlRow = {
  kind: 'control',
  members: [],
  incarnations: [],
  departures: [],
  removed: [],
  featureLevel: 2,
  settings: { replicationFactor: 3, partitions: 1, resolver: 'lww', deadNodeTimeoutMs: 1000 },
  epoch: 1,
  placement: [[node2, node3]],
};

describe('frames', () => {
  it('contain the messages of all groups to one peer', () => {
    const envelopes = [1, 2, 3].flatMap((group) => [
      append(node2, group, 100),
      append(node3, group, 100),
    ]);
    const batches = packMessages(envelopes);
    expect(batches.map(({ peer, messages }) => [peer, messages.length])).toEqual([
      ['node2', 3],
      ['node3', 3],
    ]);
  });

  it('are different for each lane', () => {
    const bulk = { ...append(node2, 1, 100), lane: 'bulk' as const };
    expect(packMessages([append(node2, 1, 100), bulk])).toHaveLength(2);
  });

  it('are split at about 64 KiB, and keep the order of the messages', () => {
    const batches = packMessages([1, 2, 3, 4].map((group) => append(node2, group, 40_000)));
    expect(batches.map(({ messages }) => messages.length)).toEqual([2, 2]);
    const groups = batches.flatMap(({ messages }) =>
      messages.map((message) => (message.kind === 'group' ? message.group : null)),
    );
    expect(groups).toEqual([1, 2, 3, 4]);
  });

  it('are split by size for every kind of message and reply that can be large', () => {
    const someMember = {
      node: node2,
      storageId: storageId('s'),
      addresses: { peer: '', client: '', bulk: '' },
      publicKey: '',
      zone: '',
    };
    const members = Array.from({ length: 300 }, () => someMember);
    const dots = Array.from({ length: 3000 }, (_, i) => ({ origin: logOrigin, counter: i }));
    const group = groupId(1);
    const key = 'k'.repeat(4096);
    const asked = { consistency: 'quorum', timeoutMs: 0, session: null, forward: false } as const;
    const batch = Array.from({ length: 20 }, (_, id) => {
      return { id, operation: { kind: 'get', key }, ...asked } as const;
    });
    const large = [
      { kind: 'pbft', message: { kind: 'batch', batch } },
      { kind: 'address-book', index: logIndex(1), members, removed: [] },
      { kind: 'ask-release', group, pending: dots },
      { kind: 'released', group, merged: dots, released: false },
    ] as const;
    for (const message of large) {
      const envelopes = [message, message].map((each) => {
        return { to: node2, lane: 'raft', message: each } as const;
      });
      expect(packMessages(envelopes), message.kind).toHaveLength(2);
    }
    const row = { ...controlRow, members };
    const result = { kind: 'control', index: logIndex(1), row, locks: [] } as const;
    const reply = { id: 1, result };
    const connection = connectionId('c1');
    const replies = [reply, reply].map((each) => ({ connection, reply: each }));
    expect(packReplies(replies)).toHaveLength(2);
  });

  it('contain the replies to one client, split by size', () => {
    const connection = connectionId('c1');
    const small = {
      id: 1,
      result: { kind: 'read', value: null, version: null, via: node2 },
    } as const;
    const page = (bytes: number) => ({
      group: groupId(1),
      entries: [{ key: 'k', value: new Uint8Array(bytes), version: version(1) }],
      next: null,
    });
    const narrow = { id: 2, result: { kind: 'scanned', ...page(1) } } as const;
    const wide = {
      id: 3,
      result: { kind: 'scanned', ...page(1), others: [page(1 << 20)] },
    } as const;
    const replies = [small, narrow, wide, small].map((reply) => ({ connection, reply }));
    expect(packReplies(replies).map((batch) => batch.replies.length)).toEqual([3, 1]);
  });
});
