// `http` and `fetch` behave in the simulator as they do on the loopback interface: the same events in the same
// order, with the same errors.

import { once } from 'node:events';
import http, { type IncomingMessage, type RequestListener } from 'node:http';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { bothWays, type Case, type Context } from './harness.ts';

/** How servers misbehave. Each is tried with `http.request` and with `fetch`. */
const servers: Record<string, RequestListener> = {
  responds: (request, response) => request.pipe(response.setHeader('set-cookie', ['a=1', 'b=2'])),
  'responds without a body': (_, response) => response.writeHead(204).end(),
  'asks to close': (_, response) => response.setHeader('connection', 'close').end('bye'),
  'closes before it responds': (request) => request.resume().on('end', () => request.socket.end()),
  'resets before it responds': (request) =>
    request.resume().on('end', () => request.socket.resetAndDestroy()),
  'closes within the body': (request, response) => {
    response.setHeader('content-length', 10).write('abc');
    request.resume().on('end', () => request.socket.end());
  },
  'closes within a chunked body': (request, response) => {
    response.write('abc');
    request.resume().on('end', () => request.socket.end());
  },
};

async function viaHttp({ log, watch }: Context, url: string): Promise<void> {
  const request = http.request(url, { method: 'POST', agent: false }).end('ping');
  request.on('response', (response) => {
    log('request', response.statusCode, response.rawHeaders.map(withoutDate));
    void watch('response', response.resume(), 'end aborted error close');
  });
  await watch('request', request, 'socket finish error close');
  await new Promise(setImmediate);
}

async function viaFetch({ log }: Context, url: string, init: RequestInit = {}): Promise<void> {
  try {
    const response = await fetch(url, { method: 'POST', body: 'ping', ...init });
    log('fetch', response.status, response.statusText, response.redirected);
    log('fetch', [...response.headers].flat().map(withoutDate));
    log('fetch', await response.text());
  } catch (error) {
    log('fetch', error);
  }
}

const withoutDate = (value: string): string => value.replace(/^\w{3}, \d\d \w{3} .* GMT$/, 'DATE');

/** What a server with these timeouts sends to a client that stops after `sent`. */
function slowClient(options: http.ServerOptions, sent: string): Case {
  return async ({ listen, log }) => {
    const server = http.createServer(
      { connectionsCheckingInterval: 10, ...options },
      (request, response) =>
        request
          .on('error', () => undefined)
          .resume()
          .on('end', () => response.end()),
    );
    const socket = net.connect(await listen(server));
    socket.write(sent);
    let received = '';
    // On a busy machine, the server may close before it has read the request, which is a reset.
    socket.on('data', (data) => (received += data)).on('error', () => undefined);
    await new Promise((resolve) => socket.on('close', resolve));
    log('client', received.split('\r\n')[0]);
  };
}

const cases: Record<string, Case> = {
  ...Object.fromEntries(
    Object.entries(servers).flatMap(([name, listener]) =>
      Object.entries({ http: viaHttp, fetch: viaFetch }).map(([client, via]): [string, Case] => [
        `${client}: the server ${name}`,
        async (context) => via(context, (await context.listen(http.createServer(listener))).url),
      ]),
    ),
  ),
  async 'a closed port'(context) {
    const server = http.createServer();
    const { url } = await context.listen(server);
    await once(server.close(), 'close');
    await viaHttp(context, url);
    await viaFetch(context, url);
  },
  async 'the global agent reuses its connection'({ listen, log }) {
    const { url } = await listen(http.createServer((_, response) => response.end()));
    for (const _ of [1, 2]) {
      const request = http.get(url).on('response', (response) => response.resume());
      await once(request, 'close');
      await new Promise(setImmediate);
      log('client', request.reusedSocket);
    }
  },
  async 'the names of the pools of an agent'({ listen, log }) {
    const agent = new http.Agent({ keepAlive: true });
    const { url, port } = await listen(http.createServer((_, response) => response.end()));
    const request = http.get(url, { agent }).on('response', (response) => response.resume());
    await once(request, 'close');
    await new Promise(setImmediate);
    log(
      'client',
      Object.keys(agent.freeSockets).map((name) => name.replace(`${port}`, 'PORT')),
    );
    agent.destroy();
  },
  async 'promises run between the body of a request and its end'({ listen, log }) {
    const server = http.createServer();
    const socket = net.connect(await listen(server));
    socket.write('PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc');
    const [request, response] = await once(server, 'request');
    log('server', request.complete);
    await once(request, 'readable');
    await once(response.writeHead(202).end(), 'close');
    log('server', request.complete, request.read());
    socket.destroy();
  },
  async 'requests wait for a free socket'({ listen, log }) {
    const agent = new http.Agent({ maxSockets: 1, keepAlive: true });
    const server = http.createServer((request, response) => response.end(request.url));
    const { url } = await listen(server.on('connection', () => log('server', 'connection')));
    const get = async (path: string) =>
      text((await once(http.get(url + path, { agent }), 'response'))[0]);
    log('client', await Promise.all(['/a', '/b', '/c'].map(get)));
    agent.destroy();
  },
  async 'a request times out, and the server sees it go'({ listen, watch }) {
    const server = http.createServer();
    const request = http.get((await listen(server)).url, { agent: false });
    const [incoming, response] = await once(server, 'request');
    request.setTimeout(5, () => request.destroy());
    await Promise.all([
      watch('client', request, 'timeout error close'),
      watch('request', incoming, 'aborted error close'),
      watch('response', response, 'finish close'),
    ]);
  },
  async '100 Continue'({ listen, watch, log }) {
    const { url } = await listen(http.createServer((request, response) => request.pipe(response)));
    const request = http.request(url, {
      method: 'PUT',
      agent: false,
      headers: { expect: '100-continue' },
    });
    request.on('continue', () => request.end('body'));
    request.on('response', (response) => response.on('data', (data) => log('body', data)));
    await watch('client', request, 'continue finish response close');
  },
  async 'an upgrade'({ listen, watch }) {
    const server = http.createServer().on('upgrade', (_, socket) => {
      socket.write(
        'HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: echo\r\n\r\n',
      );
      socket.pipe(socket);
    });
    const headers = { connection: 'upgrade', upgrade: 'echo' };
    const [, socket] = await once(http.get((await listen(server)).url, { headers }), 'upgrade');
    await watch('client', socket.end('raw'), 'data end close');
  },
  headersTimeout: slowClient({ headersTimeout: 20, requestTimeout: 0 }, 'GET / HT'),
  requestTimeout: slowClient(
    { requestTimeout: 20, headersTimeout: 0 },
    'PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nabc',
  ),
  keepAliveTimeout: slowClient({ keepAliveTimeout: 1 }, 'GET / HTTP/1.1\r\nHost: a\r\n\r\n'),
  'a malformed request': slowClient({}, 'nonsense\r\n\r\n'),
  async 'fetch: what the server gets'(context) {
    const server = http.createServer(async (request, response) => {
      const { host, ...headers } = request.headers;
      context.log('server', request.method, request.url, headers, await text(request));
      response.end();
    });
    const { url } = await context.listen(server);
    await viaFetch(context, `${url}/a?b=%20#c`, { method: 'GET', body: null });
    await viaFetch(context, url, { headers: { 'X-Own': '1' } });
    await viaFetch(context, url, { body: null });
    await viaFetch(context, url, { body: new Blob(['a', 'b']).stream(), duplex: 'half' });
    await fetch(url, new Request(url, { method: 'DELETE' }));
  },
  async 'fetch: requests that it rejects, or sends unchanged'(context) {
    const server = http.createServer((request, response) => request.pipe(response));
    const { url } = await context.listen(server);
    const headers = { 'transfer-encoding': 'chunked', 'keep-alive': 'a', expect: '100-continue' };
    for (const header of Object.entries(headers))
      await viaFetch(context, url, { headers: [header] });
    await viaFetch(context, url, { headers: { 'content-length': '9' } });
    await viaFetch(context, url, {
      method: 'DELETE',
      body: new Blob(['a']).stream(),
      duplex: 'half',
    });
  },
  async 'fetch: responses that it cannot use'(context) {
    for (const sent of [
      'HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: a\r\n\r\n',
      'nonsense',
    ]) {
      const server = net.createServer((socket) => socket.once('data', () => socket.end(sent)));
      await viaFetch(context, (await context.listen(server)).url, { method: 'GET', body: null });
    }
  },
  async 'fetch: a redirect and a compressed body'(context) {
    const server = http.createServer(({ url }, response) =>
      url === '/'
        ? response.writeHead(303, { location: '/there' }).end()
        : response.setHeader('content-encoding', 'gzip').end(gzipSync('small')),
    );
    await viaFetch(context, (await context.listen(server)).url);
  },
  async 'fetch: an abort closes the connection'(context) {
    const server = http.createServer();
    const controller = new AbortController();
    const done = viaFetch(context, (await context.listen(server)).url, {
      signal: controller.signal,
    });
    const [request]: IncomingMessage[] = await once(server, 'request');
    controller.abort();
    await Promise.all([done, context.watch('server', request?.socket ?? server, 'close')]);
  },
  async 'a parser that a process has changed is not used by another'({ listen, log }) {
    const server = http.createServer(({ socket }, response) => {
      const parser = Reflect.get(socket, 'parser');
      log('server', parser.isChanged);
      parser.isChanged = true;
      response.end();
    });
    const request = http.get((await listen(server)).url, { agent: false }, (response) =>
      response.resume(),
    );
    await once(request, 'close');
  },
  async 'fetch: a timeout'(context) {
    const { url } = await context.listen(http.createServer());
    await viaFetch(context, url, { signal: AbortSignal.timeout(20) });
  },
  async 'fetch: a large body'({ listen, log }) {
    const body = Buffer.alloc(4 << 20, 'xyz');
    const server = http.createServer(async (request, response) =>
      response.end(await text(request)),
    );
    const response = await fetch((await listen(server)).url, { method: 'POST', body });
    log('fetch', body.equals(Buffer.from(await response.arrayBuffer())));
  },
};

test.each(Object.entries(cases))('%s', async (_, run) => {
  const { real, simulated } = await bothWays(run);
  expect(real).not.toEqual({});
  for (const logs of simulated) expect(logs).toEqual(real);
});
