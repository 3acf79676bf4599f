// What programs see of TLS is the same in the simulator as on the loopback interface. The real connections
// use a shared key, so that they need no certificate.

import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import tls, { type TLSSocket } from 'node:tls';
import { expect, test } from 'vitest';
import { bothWays, type Case } from './harness.ts';

const psk = Buffer.alloc(32, 1);
const serverKey = { ciphers: 'PSK+HIGH', pskCallback: () => psk };
const clientKey = {
  ciphers: 'PSK+HIGH',
  pskCallback: () => ({ psk, identity: 'test' }),
  checkServerIdentity: () => undefined,
  rejectUnauthorized: false,
};

const factsOf = (socket: TLSSocket) => [
  socket instanceof tls.TLSSocket,
  socket.encrypted,
  socket.alpnProtocol,
  typeof socket.getCipher().name,
];

/** The exact reason depends on the version of OpenSSL. */
const kindOf = ({ code = '' }: NodeJS.ErrnoException) => code.replace(/^ERR_SSL_.*/, 'ERR_SSL');

const echo = () => tls.createServer(serverKey, (socket) => socket.pipe(socket));

const cases: Record<string, Case> = {
  async 'both sides agree on a name and a protocol'({ listen, log, watch }) {
    const server = tls.createServer({ ...serverKey, ALPNProtocols: ['b', 'a'] }, (socket) => {
      log('server', ...factsOf(socket), Reflect.get(socket, 'servername'));
      socket.pipe(socket);
    });
    const options = { ...clientKey, servername: 'shop.test', ALPNProtocols: ['a', 'b'] };
    const socket = tls.connect({ ...(await listen(server)), ...options });
    socket.on('secureConnect', () => log('client', ...factsOf(socket)));
    await watch('client', socket.end('early'), 'connect secureConnect data end error close');
  },
  async 'they have no protocol in common'({ listen, log }) {
    const server = tls.createServer({ ...serverKey, ALPNProtocols: ['a'] });
    const socket = tls.connect({ ...(await listen(server)), ...clientKey, ALPNProtocols: ['b'] });
    log('client', kindOf((await once(socket, 'error'))[0]));
  },
  async 'https to a plain server'({ listen, log }) {
    const url = (await listen(http.createServer())).url.replace('http', 'https');
    log('https', kindOf((await once(https.get(url), 'error'))[0]));
    log('fetch', await fetch(url).catch(({ cause }) => kindOf(cause)));
  },
  async 'http to a secure server'({ listen, log }) {
    const server = https.createServer(serverKey);
    const failed = once(server, 'tlsClientError');
    log('client', ...(await once(http.get((await listen(server)).url), 'error')));
    log('server', kindOf((await failed)[0]));
  },
  async 'a server closes during the handshake'({ listen, log }) {
    const socket = tls.connect(await listen(net.createServer((each) => each.resume().end())));
    log('client', ...(await once(socket, 'error')));
  },
  async 'through a plain proxy'({ listen, log }) {
    const target = await listen(echo());
    const proxy = net.createServer((each) => each.pipe(net.connect(target)).pipe(each));
    const socket = tls.connect({ ...(await listen(proxy)), ...clientKey });
    socket.setEncoding('utf8').write('a');
    log('client', ...(await once(socket, 'data')));
    socket.end();
  },
  async 'a plain connection becomes secure'({ listen, log }) {
    const server = net.createServer(async (plain) => {
      await once(plain, 'data');
      plain.write('go on');
      new tls.TLSSocket(plain, { ...serverKey, isServer: true }).end('secret');
    });
    const plain = net.connect(await listen(server));
    plain.write('STARTTLS');
    log('client', ...(await once(plain, 'data')));
    log('client', await text(tls.connect({ ...clientKey, socket: plain })));
  },
  async 'a client that is never used closes its connection'({ listen, log }) {
    const plain = net.connect(await listen(net.createServer((each) => each.resume())));
    await once(plain, 'connect');
    const closed = once(plain, 'close');
    log('client', new tls.TLSSocket(plain).destroy().encrypted);
    await closed;
  },
  async 'a socket around a stream that is never used'({ log }) {
    const socket = new tls.TLSSocket(new PassThrough() as never);
    log('caller', Reflect.get(socket, '_handle')._parentWrap.constructor.name);
  },
};

test.each(Object.entries(cases))('%s', async (_, run) => {
  const { real, simulated } = await bothWays(run);
  expect(real).not.toEqual({});
  for (const logs of simulated) expect(logs).toEqual(real);
});
