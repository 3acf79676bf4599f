// `net` and `dns` behave in the simulator as they do on the loopback interface: the same events in the same
// order, with the same errors.

import { AsyncLocalStorage } from 'node:async_hooks';
import dns from 'node:dns';
import { once } from 'node:events';
import fs from 'node:fs';
import net, { type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { bothWays, type Case, type Context } from './harness.ts';

const all = 'lookup connect ready data end finish timeout error close';

/** A connected pair. */
async function pair({ listen }: Context, options: net.ServerOpts = {}): Promise<[Socket, Socket]> {
  const server = net.createServer(options);
  const client = net.connect({ ...(await listen(server)), allowHalfOpen: options.allowHalfOpen });
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
  return [client, accepted];
}

/** A case in which both sides are watched until they have closed. */
function watched(
  act: (client: Socket, server: Socket, context: Context) => unknown,
  options = {},
): Case {
  return async (context) => {
    const [client, server] = await pair(context, options);
    const closed = [context.watch('client', client, all), context.watch('server', server, all)];
    await Promise.all([act(client, server, context), ...closed]);
  };
}

async function closedPort({ listen }: Context) {
  const server = net.createServer();
  const address = await listen(server);
  await once(server.close(), 'close');
  return address;
}

const cases: Record<string, Case> = {
  async 'writes wait for the connection'({ listen, watch, log }) {
    const socket = net.connect(await listen(net.createServer((each) => each.pipe(each))));
    log('client', socket.connecting, socket.pending, socket.readyState);
    socket.end('héllo', () => log('client', 'written', socket.bytesWritten));
    await watch('client', socket, all);
    log('client', socket.bytesRead, socket.bytesWritten, socket.readyState, socket.destroyed);
  },
  async 'a name is looked up'({ listen, watch }) {
    const { port } = await listen(net.createServer((each) => each.end('hi')));
    await watch('client', net.connect({ port, host: 'localhost', family: 4 }), all);
  },
  async 'a closed port refuses'(context) {
    const socket = net.connect(await closedPort(context));
    socket.write('a', (error) => context.log('write', error));
    await context.watch('client', socket, all);
  },
  async 'a refused socket can connect again'(context) {
    const socket = net.connect(await closedPort(context));
    await context.watch('client', socket, all);
    socket.connect(await context.listen(net.createServer((each) => each.end('again'))));
    await once(socket, 'close');
  },
  async 'a server for IPv6 only refuses IPv4'({ watch }) {
    const server = net.createServer().listen({ host: '::', port: 0, ipv6Only: true });
    // A machine without IPv6 cannot listen, and refuses the connection too.
    await once(server, 'listening').catch(() => undefined);
    const { port = 1 } = { ...(server.address() as net.AddressInfo | null) };
    await watch('client', net.connect(port, '127.0.0.1'), 'connect error close');
    server.close();
  },
  async 'a port in use'({ listen, watch, log }) {
    const second = net.createServer().listen(await listen(net.createServer()));
    await watch('server', second, 'listening error');
    log('server', second.listening, second.address());
  },
  async 'an address of another machine'({ watch }) {
    await watch('server', net.createServer().listen(0, '192.0.2.1'), 'listening error');
  },
  async 'invalid arguments'({ log }) {
    const attempts = [
      () => net.connect({ port: 70_000 }),
      () => net.connect({} as never),
      () => new net.Socket().setTimeout(-1),
      () => net.createServer().listen(-1),
      () => net.connect({ port: 1, autoSelectFamily: 'yes' as never }),
      () => dns.lookup('localhost', { hints: 1 << 20 }, () => undefined),
    ];
    for (const attempt of attempts)
      await Promise.resolve()
        .then<unknown>(attempt)
        .catch((error) => log('caller', error));
  },
  async 'destroyed while it connects'({ listen, watch }) {
    const socket = net.connect(await listen(net.createServer()));
    await watch('client', socket.destroy(), all);
  },
  async 'aborted while it connects'({ listen, watch }) {
    const controller = new AbortController();
    const socket = net.connect({
      ...(await listen(net.createServer())),
      signal: controller.signal,
    });
    controller.abort();
    await watch('client', socket, all);
  },
  'one side ends': watched((client) => client.end('bye')),
  'one side is destroyed': watched((client) => client.destroy()),
  'one side is destroyed with an error': watched((client) => client.destroy(new Error('own'))),
  'one side resets': watched((client) => client.resetAndDestroy()),
  'bytes and a reset that arrive before a read': async (context) => {
    const [client, server] = await pair(context, { pauseOnConnect: true });
    const closed = context.watch('server', server, all);
    client.write('last', () => client.resetAndDestroy());
    setTimeout(() => server.resume(), 50);
    await closed;
  },
  'half-open': watched(
    (client, server) => {
      server.on('end', () => server.end('late'));
      client.end('early');
    },
    { allowHalfOpen: true },
  ),
  'a write after the end of the other side': watched(async (client, server, { log }) => {
    server.end();
    await once(client, 'finish');
    client.write('a', (error) => log('write', error));
  }),
  'writes to a side that has closed': watched(
    async (client, server) => {
      server.destroy();
      await once(client, 'end');
      const write = (): unknown => client.write('a', (error) => error ?? setTimeout(write, 1));
      write();
    },
    { allowHalfOpen: true },
  ),
  'corked writes and encodings': watched((client) => {
    client.cork();
    client.write('61', 'hex');
    client.write(new Uint8Array([98]));
    client.write('');
    client.end('Yw==', 'base64');
  }),
  'an idle timeout does not close': watched(async (client, _, { log }) => {
    await once(client.setTimeout(5), 'timeout');
    log('client', client.timeout, client.destroyed);
    client.setTimeout(0).end();
  }),
  async 'a timeout can be turned off'(context) {
    const [client, server] = await pair(context);
    const closed = context.watch('client', client.setTimeout(1).setTimeout(0), all);
    server.setTimeout(20, () => server.end());
    await closed;
  },
  async 'a sender waits for a receiver that does not read'(context) {
    const [client, server] = await pair(context);
    const chunk = Buffer.alloc(32 << 20, 'ab');
    context.log('client', client.write(chunk));
    client.on('drain', () => context.log('client', 'drain', client.end().writableLength));
    await once(server, 'readable');
    context.log('client', 'still writing', client.writableLength > 0);
    context.log('server', Buffer.concat(await server.toArray()).equals(chunk));
    client.destroy();
  },
  async 'a close with unread bytes is a reset'(context) {
    const [client, server] = await pair(context, { pauseOnConnect: true });
    const closed = context.watch('client', client, all);
    client.write('unread');
    setTimeout(() => server.destroy(), 50);
    await closed;
  },
  async addresses(context) {
    const [client, server] = await pair(context);
    for (const socket of [client, server])
      context.log('both', socket.localAddress, socket.remoteAddress, socket.remoteFamily);
    context.log(
      'both',
      client.localPort === server.remotePort,
      client.remotePort === server.localPort,
    );
    client.destroy();
  },
  async 'a closed server keeps its connections'({ listen, watch, log }) {
    const server = net.createServer();
    const address = await listen(server);
    const client = net.connect(address);
    const [accepted] = await once(server, 'connection');
    const closed = watch('server', server.close(), 'close');
    await watch('late', net.connect(address), all);
    log('server', 'before the end');
    accepted.resume();
    client.end();
    await closed;
  },
  async maxConnections({ listen, watch }) {
    const server = Object.assign(net.createServer(), { maxConnections: 1 });
    const address = await listen(server);
    const first = net.connect(address);
    await once(server, 'connection');
    await Promise.all([
      watch('server', server, 'drop'),
      watch('second', net.connect(address), all),
    ]);
    first.destroy();
  },
  async 'a Unix domain socket'({ watch, log }) {
    const path = join(tmpdir(), `dsys-contract-${process.pid}.sock`);
    await watch('early', net.connect(path), all);
    const server = net.createServer((each) => each.end(String(each.remoteAddress))).listen(path);
    log('server', server.address() === path);
    await watch('client', net.connect(path), all);
    server.close();
  },
  async 'the file of a Unix domain socket'({ watch, log }) {
    const path = join(tmpdir(), `dsys-contract-file-${process.pid}.sock`);
    const greeter = (text: string) => net.createServer((each) => each.end(text));
    await watch('no directory', greeter('').listen(join(path, 'inner')), 'listening error');
    fs.writeFileSync(path, '');
    await watch('ordinary file', net.connect(path), all);
    await watch('taken', greeter('').listen(path), 'listening error');
    fs.unlinkSync(path);
    const first = greeter('first').listen({ path, writableAll: true });
    log('file', fs.statSync(path).isSocket(), fs.statSync(path).mode & 0o222);
    fs.renameSync(path, `${path}.old`);
    const second = greeter('second').listen(path);
    await watch('renamed', net.connect(`${path}.old`), all);
    await watch('replaced', net.connect(path), all);
    second.close();
    log('file', fs.existsSync(path));
    first.close();
    await watch('left behind', net.connect(`${path}.old`), all);
    fs.unlinkSync(`${path}.old`);
  },
  async 'the option onread fills the buffers of the program, until it returns false'({
    listen,
    log,
  }) {
    const address = await listen(net.createServer((each) => each.end('abcdefgh')));
    const callback = (count: number, buffer: Uint8Array): boolean => {
      log('client', Buffer.from(buffer.subarray(0, count)));
      setImmediate(() => log('client', 'resumes', socket.resume().bytesRead));
      return false;
    };
    const socket = net.connect({ ...address, onread: { buffer: () => Buffer.alloc(3), callback } });
    await once(socket, 'close');
  },
  async 'a timeout adds no listener'(context) {
    const [client, server] = await pair(context);
    context.log('client', client.setTimeout(60_000).eventNames());
    client.destroy();
    server.destroy();
  },
  async 'events keep the context in which the socket was opened'({ listen, log }) {
    const storage = new AsyncLocalStorage();
    const address = await listen(net.createServer((each) => each.end('a')));
    const socket = storage.run('mine', () => net.connect(address));
    await once(
      socket.on('data', () => log('client', storage.getStore())),
      'close',
    );
  },
  async 'dns.lookup'({ log }) {
    log('dns', await dns.promises.lookup('localhost', 4), await dns.promises.lookup('192.0.2.1'));
    log('dns', (await dns.promises.lookup('localhost', { family: 4, all: true }))[0]);
    await new Promise((resolve) =>
      dns.lookup('127.0.0.1', (...given) => resolve(log('dns', ...given))),
    );
  },
};

test.each(Object.entries(cases))('%s', async (_, run) => {
  const { real, simulated } = await bothWays(run);
  expect(real).not.toEqual({});
  for (const logs of simulated) expect(logs).toEqual(real);
});
