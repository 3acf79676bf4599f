// Frames that contain only an "alive" message are encoded and decoded once.

import { describe, expect, it } from 'vitest';
import type { PeerMessage } from '../../../src/core/messages.ts';
import { clusterId, incarnation, nodeId, storageId } from '../../../src/core/model/ids.ts';
import { AliveFrames } from '../../../src/database/host/frames.ts';

const cluster = clusterId('00000000-0000-4000-8000-000000000001');
const header = {
  clusterId: cluster,
  sender: nodeId('node1'),
  storageId: storageId('00000000-0000-4000-8000-000000000002'),
  incarnation: incarnation(1),
};
const alive: readonly PeerMessage[] = [{ kind: 'alive' }];
const { storageId: storage } = header;
const announce: readonly PeerMessage[] = [
  { kind: 'announce-start', incarnation: incarnation(1), storageId: storage, featureLevel: 1 },
];

describe('alive frames', () => {
  it('are encoded once, and decoded once', () => {
    const sender = new AliveFrames(cluster);
    const receiver = new AliveFrames(cluster);
    const frame = sender.encode(header, alive);
    expect(sender.encode(header, alive)).toBe(frame);
    const first = receiver.decode(frame, 'a');
    expect(first).toMatchObject({ kind: 'frame', messages: alive });
    expect(receiver.decode(Buffer.from(frame), 'a')).toBe(first);
  });

  it('are not confused with frames that contain other messages', () => {
    const frames = new AliveFrames(cluster);
    frames.decode(frames.encode(header, alive), 'a');
    const frame = frames.encode(header, announce);
    expect(frames.decode(frame, 'a')).toMatchObject({ kind: 'frame', messages: announce });
  });

  it('are decoded again after the sender has restarted', () => {
    const receiver = new AliveFrames(cluster);
    receiver.decode(new AliveFrames(cluster).encode(header, alive), 'a');
    const later = new AliveFrames(cluster).encode(
      { ...header, incarnation: incarnation(2) },
      alive,
    );
    expect(receiver.decode(later, 'a')).toMatchObject({ header: { incarnation: 2 } });
  });

  it('are dropped if they are damaged', () => {
    const frames = new AliveFrames(cluster);
    const frame = frames.encode(header, alive);
    frames.decode(frame, 'a');
    const damaged = Buffer.from(frame);
    damaged[damaged.length - 1] = (damaged.at(-1) ?? 0) ^ 1;
    expect(frames.decode(damaged, 'a').kind).toBe('dropped');
  });
});
