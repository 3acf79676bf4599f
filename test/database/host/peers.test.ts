// When a peer is up, and whose frames are rejected.

import { describe, expect, it } from 'vitest';
import type { Member } from '../../../src/core/model/control-row.ts';
import { incarnation, nodeId, storageId } from '../../../src/core/model/ids.ts';
import { Peers } from '../../../src/database/host/peers.ts';

const node2 = nodeId('node2');
const addresses = { peer: '', client: '', bulk: '' };

function member(node: string, storage: string): Member {
  return { node: nodeId(node), storageId: storageId(storage), addresses, publicKey: '', zone: '' };
}

const known = member('node2', 's2');

function newPeers(): Peers {
  return new Peers([known]);
}

function frame(options: { inc: number; sender?: string; storage?: string }) {
  return {
    sender: nodeId(options.sender ?? 'node2'),
    storageId: storageId(options.storage ?? 's2'),
    incarnation: incarnation(options.inc),
  };
}

describe('peers', () => {
  it('are up after a frame has arrived while they are connected', () => {
    const peers = newPeers();
    expect(peers.onFrame(frame({ inc: 1 })).kind).toBe('not-connected');
    peers.onConnected(node2);
    expect(peers.onFrame(frame({ inc: 1 })).kind).toBe('up');
    expect(peers.onFrame(frame({ inc: 1 })).kind).toBe('unchanged');
  });

  it('come up again after a restart', () => {
    const peers = newPeers();
    peers.onConnected(node2);
    peers.onFrame(frame({ inc: 1 }));
    expect(peers.onFrame(frame({ inc: 2 })).kind).toBe('up');
  });

  it('do not return to an earlier incarnation when a late frame arrives', () => {
    const peers = newPeers();
    peers.onConnected(node2);
    peers.onFrame(frame({ inc: 2 }));
    expect(peers.onFrame(frame({ inc: 1 })).kind).toBe('rejected');
    expect(peers.onFrame(frame({ inc: 2 })).kind).toBe('unchanged');
  });

  it('are down from a lost connection to the next frame on a new one', () => {
    const peers = newPeers();
    peers.onConnected(node2);
    peers.onFrame(frame({ inc: 1 }));
    peers.onDisconnected(node2);
    expect(peers.onFrame(frame({ inc: 1 })).kind).toBe('not-connected');
    peers.onConnected(node2);
    expect(peers.onFrame(frame({ inc: 1 })).kind).toBe('up');
  });

  it('are rejected with an earlier incarnation, even on a new connection', () => {
    const peers = newPeers();
    peers.onConnected(node2);
    peers.onFrame(frame({ inc: 5 }));
    peers.onDisconnected(node2);
    peers.onConnected(node2);
    expect(peers.onFrame(frame({ inc: 3 })).kind).toBe('rejected');
    expect(peers.onFrame(frame({ inc: 6 })).kind).toBe('up');
  });

  it('are rejected with another data directory than the cluster knows', () => {
    const peers = newPeers();
    peers.onConnected(node2);
    const wiped = peers.onFrame(frame({ inc: 9, storage: 'made-later' }));
    expect(wiped).toMatchObject({
      kind: 'rejected',
      detail: expect.stringContaining('made-later'),
    });
  });

  it('are rejected if they are not members', () => {
    expect(newPeers().onFrame(frame({ inc: 1, sender: 'node9' })).kind).toBe('rejected');
  });
});

describe('peers, when the members change,', () => {
  it('keep their state if they keep their data directory', () => {
    const peers = newPeers();
    peers.onConnected(node2);
    peers.onFrame(frame({ inc: 5 }));
    peers.setMembers([member('node3', 's3'), known], []);
    expect(peers.onFrame(frame({ inc: 5 })).kind).toBe('unchanged');
    expect(peers.onFrame(frame({ inc: 4 })).kind).toBe('rejected');
    expect(peers.onFrame(frame({ inc: 1, sender: 'node3', storage: 's3' })).kind).toBe(
      'not-connected',
    );
  });

  it('start with a new state if they have a new data directory', () => {
    const peers = newPeers();
    peers.onConnected(node2);
    peers.onFrame(frame({ inc: 5 }));
    peers.setMembers([member('node2', 'made-later')], [known]);
    expect(peers.onFrame(frame({ inc: 1, storage: 'made-later' })).kind).toBe('up');
    expect(peers.onFrame(frame({ inc: 5 }))).toMatchObject({
      kind: 'removed',
      detail: 'node2 with storage s2 was removed',
      notify: false,
    });
  });

  it('may have been connected before they became members', () => {
    const peers = newPeers();
    peers.setMembers([], [known]);
    peers.onConnected(node2);
    expect(peers.onDisconnected(nodeId('node9'))).toBe(false);
    peers.setMembers([known], []);
    expect(peers.onFrame(frame({ inc: 1 })).kind).toBe('up');
    expect(peers.onDisconnected(node2)).toBe(true);
    expect(peers.onFrame(frame({ inc: 1 })).kind).toBe('not-connected');
  });

  it('are notified of their removal at most once a second', () => {
    const peers = newPeers();
    peers.setMembers([], [known]);
    const isNotified = () => {
      const state = peers.onFrame(frame({ inc: 1 }));
      return state.kind === 'removed' && state.notify;
    };
    expect([isNotified(), isNotified()]).toEqual([true, false]);
    peers.onTicks(99);
    peers.setMembers([], [known, member('node3', 's3')]);
    expect(isNotified()).toBe(false);
    peers.onTicks(1);
    expect([isNotified(), isNotified()]).toEqual([true, false]);
  });

  it('are rejected when their removal has been forgotten', () => {
    const peers = newPeers();
    peers.setMembers([], [known]);
    peers.setMembers([], []);
    expect(peers.onFrame(frame({ inc: 1 })).kind).toBe('rejected');
  });
});
