// One connection through the proxy: real sockets, and a clock that the test moves.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import type { StreamRule } from '../../../src/foundation/faults/proxy/stream.ts';
import { loopback, Relay, socketOptions } from '../../../src/harness/proxy/tcp-relay.ts';
import { eventually } from '../../commands/lab.ts';

class ManualClock {
  readonly timers = new Map<() => void, number>();
  #nowMs = 0;
  readonly wallMs = () => this.#nowMs;
  readonly monotonicMs = () => this.#nowMs;

  after(ms: number, callback: () => void): () => void {
    this.timers.set(callback, this.#nowMs + ms);
    return () => void this.timers.delete(callback);
  }

  /** Waits for a timer, and returns the time at which it was due. */
  async fire(): Promise<number> {
    await eventually(() => this.timers.size > 0);
    for (const [callback, dueMs] of [...this.timers]) {
      this.#nowMs = dueMs;
      callback();
    }
    return this.#nowMs;
  }
}

async function listen() {
  const server = createServer(socketOptions).listen(0, loopback);
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const accepted = once(server, 'connection').then(([socket]) => socket as Socket);
  return { port: (server.address() as AddressInfo).port, accepted };
}

/** `losses`: whether each transmission is lost, in turn. */
async function open(losses: boolean[] = []) {
  const front = await listen();
  const back = await listen();
  const clock = new ManualClock();
  const random = Object.assign(seededRandom('relay'), { chance: () => losses.shift() ?? false });
  const client = connect({ host: loopback, port: front.port, ...socketOptions });
  const inlet = await front.accepted;
  const state = { isOver: false };
  const relay = new Relay(inlet, { host: '127.0.0.1', port: back.port }, { clock, random }, () => {
    state.isOver = true;
  });
  const treat = (...requests: StreamRule[]) => relay.apply({ requests, responses: [] });
  treat();
  const server = await back.accepted;
  for (const socket of [client, server]) socket.on('error', () => undefined);
  onTestFinished(() => {
    for (const socket of [client, server]) socket.destroy();
    relay.reset();
  });
  return { client, server, inlet, clock, treat, state };
}

test('a client that has closed its half still gets the response', async () => {
  const { client, server, state } = await open();
  client.end('question');
  await once(server.resume(), 'end');
  server.end('answer');
  expect(await text(client)).toBe('answer');
  await eventually(() => state.isOver);
});

test('a cut holds a bounded number of bytes, and loses none', async () => {
  const { client, server, inlet, treat } = await open();
  const sent = randomBytes(8 << 20);
  treat({ isCut: true });
  client.end(sent);
  await eventually(() => inlet.isPaused());
  server.write('the other direction works');
  await once(client, 'data');
  expect(inlet.bytesRead).toBeLessThan(1 << 20);
  expect(server.bytesRead).toBe(0);
  treat();
  expect((await buffer(server)).equals(sent)).toBe(true);
});

test.each([
  ['a delay', { delayMs: 100 }, [], 100],
  ['one loss', { loss: 0.5 }, [true], 200],
  ['three losses', { loss: 0.5 }, [true, true, true], 1400],
])('bytes are late after %s', async (_, rule, losses, lateMs) => {
  const { client, server, clock, treat } = await open(losses);
  treat(rule);
  client.write('x');
  expect(await clock.fire()).toBe(lateMs);
  expect(String(await once(server, 'data'))).toBe('x');
});

test('a delay ends with its fault', async () => {
  const { client, server, clock, treat } = await open();
  treat({ delayMs: 60_000 });
  client.end('x');
  await eventually(() => clock.timers.size > 0);
  treat();
  expect(await text(server)).toBe('x');
});

test('the fourth loss in a row resets the connection', async () => {
  const { client, treat } = await open([true, true, true, true]);
  treat({ loss: 0.5 });
  client.write('x');
  await expect(text(client)).rejects.toMatchObject({ code: 'ECONNRESET' });
});

test('a stream does not continue after bytes were discarded', async () => {
  const { client, server, inlet, treat } = await open();
  treat({ limit: { bytes: 0, action: 'discard' } });
  client.write('x');
  await once(inlet, 'data');
  treat();
  await expect(text(client)).rejects.toMatchObject({ code: 'ECONNRESET' });
  expect(server.bytesRead).toBe(0);
});
