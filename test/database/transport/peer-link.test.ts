// The connection to a peer, with a fake of the package's socket.

import { EventEmitter } from 'node:events';
import { expect, it, vi } from 'vitest';
import { limits } from '../../../src/core/model/limits.ts';
import { PeerLink } from '../../../src/database/transport/peer-link.ts';
import type { Dealer } from '../../../src/database/transport/zeromq.ts';

it('has room for new frames after ZeroMQ has refused many', async () => {
  const gone = Object.assign(new Error('no connection'), { code: 'EAGAIN' });
  const send = vi.fn().mockRejectedValue(gone);
  const events = new EventEmitter();
  const socket = { events, connect: () => {}, send, closed: false } as unknown as Dealer;
  const onDrop = vi.fn();
  const reported = { onDrop, onConnected: () => {}, onDisconnected: () => {} };
  const link = new PeerLink({ socket, address: 'tcp://a:1', events: reported });
  link.connect();
  events.emit('handshake');
  const frame = new Uint8Array(limits.frameBytesMax);
  const count = Math.ceil(limits.peerCreditBytes / frame.length) + 1;
  for (let i = 1; i <= count; i++) {
    link.send(frame);
    await vi.waitFor(() => expect(onDrop).toHaveBeenCalledTimes(i));
  }
  expect(new Set(onDrop.mock.calls.map(([reason]) => reason))).toEqual(new Set(['send-failed']));
  expect(send).toHaveBeenCalledTimes(count);
});
