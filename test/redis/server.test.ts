// The connection to one client: what arrives at its socket, and when.

import { once } from 'node:events';
import { connect, type Server } from 'node:net';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Losses } from '../../src/foundation/faults/losses.ts';
import { GatewayFaults } from '../../src/redis/faults.ts';
import { RedisServer } from '../../src/redis/server.ts';
import { Gateway } from '../../src/redis/session.ts';
import { MemoryStore } from './memory-store.ts';
import { RawClient } from './raw-client.ts';

let store: MemoryStore;
let server: Server;
let port: number;

beforeEach(async () => {
  store = new MemoryStore();
  const redis = new RedisServer(
    new Gateway(store),
    new GatewayFaults('', new Losses(() => () => false)),
  );
  port = await redis.start(0);
  server = redis.listener;
});
afterEach(() => {
  server.close();
});

const socketTo = (options: { readonly allowHalfOpen?: boolean } = {}) =>
  connect({ port, host: '127.0.0.1', ...options });

/** Everything until the gateway closes the connection. */
async function responsesTo(request: string | Buffer, { ends = false } = {}): Promise<string> {
  const socket = socketTo({ allowHalfOpen: true });
  if (ends) socket.end(request);
  else socket.write(request);
  const chunks: Buffer[] = [];
  for await (const chunk of socket) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}

describe('protocol errors arrive before the connection closes', () => {
  it.each([
    ['*x\r\n', 'invalid multibulk length'],
    ['*1\r\n$-1\r\n', 'invalid bulk length'],
    ['set """a""" b\r\n', 'unbalanced quotes in request'],
  ])('%j', async (request, reason) => {
    expect(await responsesTo(request)).toBe(`-ERR Protocol error: ${reason}\r\n`);
  });

  it('after the responses to earlier requests', async () => {
    expect(await responsesTo('PING\r\nGET a\r\n*x\r\n')).toBe(
      '+PONG\r\n$-1\r\n-ERR Protocol error: invalid multibulk length\r\n',
    );
  });

  it('also while the client still sends a value that is too large', async () => {
    const value = Buffer.alloc(17 << 20);
    const start = `*3\r\n$3\r\nSET\r\n$1\r\na\r\n$${value.length}\r\n`;
    const request = Buffer.concat([Buffer.from(start), value, Buffer.from('\r\n')]);
    expect(await responsesTo(request)).toBe('-ERR Protocol error: invalid bulk length\r\n');
  });
});

it('a client that has ended its side gets all answers', async () => {
  store.gate = new Promise((resolve) => setImmediate(resolve));
  expect(await responsesTo('SET a 1\r\nGET a\r\nPING\r\n', { ends: true })).toBe(
    '+OK\r\n$1\r\n1\r\n+PONG\r\n',
  );
});

it('a reply that is too large says that the writes took effect', async () => {
  store.values.set('large', Buffer.alloc(1 << 20, 'x'));
  const request = `MULTI\r\nINCR n\r\nMGET${' large'.repeat(256)}\r\nEXEC\r\nGET n\r\n`;
  expect(await responsesTo(request, { ends: true })).toMatch(
    /\n-NOREPLY the command took effect.*\r\n\$1\r\n1\r\n$/,
  );
});

it('answers keep the order of the requests', async () => {
  let open: (value: unknown) => void = () => undefined;
  store.gate = new Promise((resolve) => {
    open = resolve;
  });
  const answers = responsesTo('GET a\r\nPING\r\nHELLO 3\r\nGET b\r\nQUIT\r\nPING\r\n');
  await vi.waitFor(() => expect(store.asked).toEqual(['get a', 'get b']));
  open(null);
  expect(await answers).toMatch(/^\$-1\r\n\+PONG\r\n%7\r\n.*\r\n_\r\n\+OK\r\n$/s);
});

it('a client that reads slowly gets everything, and leaves no listeners behind', async () => {
  store.values.set('large', Buffer.alloc(1_000_000, 'x'));
  const accepted = once(server, 'connection');
  const client = socketTo();
  client.write('GET large\r\n'.repeat(20));
  const [socket] = await accepted;
  const before = socket.listenerCount('close');
  let bytes = 0;
  for await (const chunk of client) {
    bytes += chunk.length;
    expect(socket.listenerCount('drain') + socket.listenerCount('close')).toBeLessThan(before + 3);
    if (bytes === 20 * '$1000000\r\n\r\n'.length + 20_000_000) break;
  }
  expect(bytes).toBe(20_000_240);
});

const often = { interval: 1 };

it.each(['end', 'resetAndDestroy'] as const)(
  'a blocked client that has gone (%s) takes no element',
  async (leave) => {
    using gone = new RawClient(port);
    using other = new RawClient(port);
    const shows = (text: string) =>
      vi.waitFor(async () => expect(await other.call('info')).toContain(text), often);
    gone.send('blpop jobs 0');
    await shows('blocked_clients:1');
    gone.send('ping');
    gone.socket[leave]();
    await shows('connected_clients:1');
    await other.call('rpush jobs a');
    expect(await other.call('llen jobs')).toBe(':1\r\n');
  },
);

it('a subscriber that never reads is disconnected, and the publisher does not wait', async () => {
  using lazy = new RawClient(port);
  using publisher = new RawClient(port);
  await lazy.call('subscribe news');
  const publish = ['publish', 'news', 'x'.repeat(4 << 20)];
  let count = 0;
  while (count < 30 && (await publisher.call(publish)) === ':1\r\n') count += 1;
  expect(count).toBeGreaterThanOrEqual(8);
  expect(await publisher.call('publish news x')).toBe(':0\r\n');
});

it('CLIENT KILL closes a connection, and CLIENT UNBLOCK ends its wait', async () => {
  using victim = new RawClient(port);
  using other = new RawClient(port);
  const id = (await victim.call('client id')).slice(1, -2);
  victim.send('blpop jobs 0');
  await vi.waitFor(
    async () => expect(await other.call(`client unblock ${id}`)).toBe(':1\r\n'),
    often,
  );
  expect(await victim.read()).toBe('*-1\r\n');
  expect(await other.call(`client kill id ${id}`)).toBe(':1\r\n');
  await expect(victim.read()).rejects.toThrow('closed');
});
