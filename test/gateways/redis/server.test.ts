// The connection to one client: what arrives at its socket, and when.

import { once } from 'node:events';
import { type AddressInfo, connect, type Server } from 'node:net';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { serveRedis } from '../../../src/gateways/redis/server.ts';
import { Gateway } from '../../../src/gateways/redis/session.ts';
import { MemoryStore } from './memory-store.ts';

let store: MemoryStore;
let server: Server;

beforeEach(async () => {
  store = new MemoryStore();
  server = await serveRedis(new Gateway(store), 0);
});
afterEach(() => {
  server.close();
});

const socketTo = (options: { readonly allowHalfOpen?: boolean } = {}) =>
  connect({ port: (server.address() as AddressInfo).port, host: '127.0.0.1', ...options });

/** Everything until the gateway closes the connection. */
async function answersTo(request: string | Buffer, { ends = false } = {}): Promise<string> {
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
    expect(await answersTo(request)).toBe(`-ERR Protocol error: ${reason}\r\n`);
  });

  it('after the answers to earlier requests', async () => {
    expect(await answersTo('PING\r\nGET a\r\n*x\r\n')).toBe(
      '+PONG\r\n$-1\r\n-ERR Protocol error: invalid multibulk length\r\n',
    );
  });

  it('also while the client still sends a value that is too large', async () => {
    const value = Buffer.alloc(17 << 20);
    const start = `*3\r\n$3\r\nSET\r\n$1\r\na\r\n$${value.length}\r\n`;
    const request = Buffer.concat([Buffer.from(start), value, Buffer.from('\r\n')]);
    expect(await answersTo(request)).toBe('-ERR Protocol error: invalid bulk length\r\n');
  });
});

it('a client that has ended its side gets all answers', async () => {
  store.gate = new Promise((resolve) => setImmediate(resolve));
  expect(await answersTo('SET a 1\r\nGET a\r\nPING\r\n', { ends: true })).toBe(
    '+OK\r\n$1\r\n1\r\n+PONG\r\n',
  );
});

it('answers keep the order of the requests', async () => {
  let open: (value: unknown) => void = () => undefined;
  store.gate = new Promise((resolve) => {
    open = resolve;
  });
  const answers = answersTo('GET a\r\nPING\r\nHELLO 3\r\nGET b\r\nQUIT\r\nPING\r\n');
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
