// The ZeroMQ socket of a client, with a fake of the package's socket.

import { EventEmitter } from 'node:events';
import { expect, it, vi } from 'vitest';
import type { Dealer } from 'zeromq';
import { ZeroMqSocket } from '../../../../src/database/client/platform/real-platform.ts';

const frame = Uint8Array.of(7);
const gone = Object.assign(new Error('Operation was not possible'), { code: 'EAGAIN' });

function fakeDealer(send: () => Promise<void>) {
  const events = new EventEmitter();
  const silence = { [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => {}) }) };
  return { events, connect: () => {}, send, closed: false, ...silence };
}

it('sends a frame again when ZeroMQ loses the connection after reporting that it can send', async () => {
  const send = vi.fn().mockRejectedValueOnce(gone).mockResolvedValue(undefined);
  const events = { onUp: vi.fn(), onDown: vi.fn(), onFrame: vi.fn() };
  const socket = new ZeroMqSocket(fakeDealer(send) as unknown as Dealer, 'tcp://a:1', events);
  await socket.send(frame);
  expect(send.mock.calls).toEqual([[frame], [frame]]);
});

function watched() {
  const dealer = fakeDealer(vi.fn());
  const onDown = vi.fn();
  const events = { onUp: vi.fn(), onDown, onFrame: vi.fn() };
  new ZeroMqSocket(dealer as unknown as Dealer, 'tcp://a:1', events);
  const emit = (...names: readonly string[]) => {
    for (const name of names) dealer.events.emit(name);
  };
  return { emit, faults: () => onDown.mock.calls.flat() };
}

const failure = ['connect', 'handshake:error:other'];

it('reports a wrong node after six failed handshakes in a row', () => {
  const { emit, faults } = watched();
  for (let i = 0; i < 5; i++) emit(...failure);
  // It was a node that is being restarted.
  emit('close');
  for (let i = 0; i < 5; i++) emit(...failure);
  emit('connect', 'handshake');
  for (let i = 0; i < 5; i++) emit(...failure);
  expect(faults()).toEqual(Array(15).fill('unreachable'));
  emit(...failure);
  expect(faults().at(-1)).toBe('wrong-node');
});

it('reports no fault of a node that is paused, however long', () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const { emit, faults } = watched();
  for (let minutes = 0; minutes < 5; minutes++) {
    emit('connect');
    now.mockReturnValue((minutes + 1) * 60_000);
    emit('handshake:error:other', 'disconnect', 'connect:retry');
  }
  expect(faults()).toEqual([]);
  emit('close', 'connect:retry');
  expect(faults()).toEqual(['unreachable']);
  now.mockRestore();
});
