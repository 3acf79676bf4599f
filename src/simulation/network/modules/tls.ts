// `node:tls` for guests, and with it `https`. After a handshake of one message each way (tls-handshake.ts),
// the same socket goes on as a plain stream. Every peer is trusted.

import net, { type Server, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import tls from 'node:tls';
import type { Guest } from '../../guest/guest.ts';
import { type Call, replace } from '../../guest/replacement.ts';
import { greetClient, greetServer, type ServerSettings } from './tls-handshake.ts';

const handshakeMsDefault = 120_000;

/** Stubs for the TLSSocket methods that would call OpenSSL, which a simulated connection does not use. */
const methods = {
  getProtocol: () => 'TLSv1.3',
  getCipher: () => ({
    name: 'TLS_AES_256_GCM_SHA384',
    standardName: 'TLS_AES_256_GCM_SHA384',
    version: 'TLSv1.3',
  }),
  getCertificate: () => ({}),
  getPeerCertificate: () => ({}),
  getEphemeralKeyInfo: () => ({}),
  getSharedSigalgs: () => [],
  isSessionReused: () => false,
  setMaxSendFragment: () => true,
  ...Object.fromEntries(
    [
      ...['getX509Certificate', 'getPeerX509Certificate', 'getFinished', 'getPeerFinished'],
      ...['getSession', 'getTLSTicket', 'setSession', 'setServername', 'setKeyCert', 'enableTrace'],
    ].map((name) => [name, () => undefined]),
  ),
};

const securePrototype = Object.assign(Object.create(tls.TLSSocket.prototype), methods);

export function replaceTls(): void {
  replace(tls, { connect, TLSSocket: construct });
  replace(securePrototype, {
    renegotiate: refusal('socket.renegotiate', 'open a new connection'),
    exportKeyingMaterial: refusal('socket.exportKeyingMaterial', 'use a fixed key in the test'),
  });
}

function refusal(what: string, hint: string) {
  return ({ guest }: Pick<Call, 'guest'>): never => {
    throw guest.refuse(what, hint);
  };
}

/** Gives a TLS server the simulated handshake. */
export function simulateHandshakes(server: Server, guest: Guest): void {
  if (!(server instanceof tls.Server)) return;
  const handshake = server
    .listeners('connection')
    .find(({ name }) => name === 'tlsConnectionListener');
  if (handshake === undefined) return;
  server.off('connection', handshake as () => void);
  server.on('connection', (socket: Socket) => accept(server, socket, guest));
}

function accept(server: tls.Server, socket: Socket, guest: Guest): void {
  const onError = (error: Error): void => {
    socket.on('error', () => undefined);
    server.emit('tlsClientError', error, socket);
  };
  const timeout = Object.getOwnPropertySymbols(server).find(
    ({ description }) => description === 'handshake-timeout',
  );
  const cancel = guest.after((timeout && Reflect.get(server, timeout)) || handshakeMsDefault, () =>
    socket.destroy(
      Object.assign(new Error('TLS handshake timeout'), { code: 'ERR_TLS_HANDSHAKE_TIMEOUT' }),
    ),
  );
  socket.once('error', onError).once('close', cancel);
  greetClient(asSecure(socket), server as ServerSettings, () => {
    cancel();
    server.emit('secureConnection', socket.off('error', onError));
  });
}

/** Takes `(options)`, `(port, host, options)` or `(path, options)`, each with an optional callback. */
function connect(_: Call, ...given: unknown[]): Socket {
  const [first, second] = given;
  const isPath = typeof first === 'string' && Number.isNaN(Number(first));
  const options: net.TcpNetConnectOpts & tls.ConnectionOptions = Object.assign(
    typeof first === 'object' ? {} : isPath ? { path: first } : { port: first },
    typeof second === 'string' ? { host: second } : {},
    ...given.filter((each) => typeof each === 'object'),
  );
  const socket = asSecure((options.socket as Socket | undefined) ?? net.connect(options));
  const onSecure = given.find((each) => typeof each === 'function');
  if (onSecure !== undefined) socket.once('secureConnect', onSecure as () => void);
  greetServer(socket, options, () => socket.emit('secureConnect'));
  return socket;
}

function construct(call: Call, stream?: Socket, options?: tls.TLSSocketOptions): unknown {
  if (stream && options?.isServer) {
    greetClient(asSecure(stream), options, () => undefined);
    return stream;
  }
  const refuse = () => refusal('new tls.TLSSocket for a client', 'use tls.connect')(call);
  // Let the constructor succeed, because some packages create a TLSSocket only to get at an internal class of
  // Node.js. Refuse only the methods that would use the socket.
  const unused = { _start: refuse, _write: refuse, _writev: refuse, connect: refuse };
  // Give Node.js a plain stream. For a socket it would need the real handle, and without a stream it would
  // open a real one.
  const isPlain = stream && !(stream instanceof net.Socket);
  const socket = call.real(isPlain ? stream : new PassThrough(), options) as Socket;
  return Object.assign(socket, unused).once('close', () => stream?.destroy());
}

function asSecure(socket: Socket): Socket {
  if (socket instanceof net.Socket) Object.setPrototypeOf(socket, securePrototype);
  else Object.assign(socket, methods);
  return Object.assign(socket, {
    encrypted: true,
    secureConnecting: true,
    authorized: false,
    authorizationError: null,
    alpnProtocol: null,
    servername: null,
  });
}
