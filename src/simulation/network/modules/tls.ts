// `node:tls` for guests, and with it `https`. Connections are plain streams, and every peer is trusted.

import net, { type Server, type Socket } from 'node:net';
import tls from 'node:tls';
import { type Call, replace } from '../../runtime/replacement.ts';

export function replaceTls(): void {
  replace(tls, {
    connect,
    TLSSocket({ guest }) {
      throw guest.refuse('new tls.TLSSocket', 'use tls.connect or tls.createServer');
    },
  });
}

/** Skips the handshake of a TLS server. */
export function acceptPlainStreams(server: Server): void {
  if (!(server instanceof tls.Server)) return;
  const handshake = server
    .listeners('connection')
    .find(({ name }) => name === 'tlsConnectionListener');
  if (handshake === undefined) return;
  server.off('connection', handshake as () => void);
  server.on('connection', (socket) => server.emit('secureConnection', asSecure(socket)));
}

/** Takes `(options)`, `(port, host, options)` or `(path, options)`, each with an optional callback. */
function connect(_: Call, ...given: unknown[]): Socket {
  const [first, second] = given;
  const isPath = typeof first === 'string' && Number.isNaN(Number(first));
  const options: net.TcpNetConnectOpts & { readonly socket?: Socket } = Object.assign(
    typeof first === 'object' ? {} : isPath ? { path: first } : { port: first },
    typeof second === 'string' ? { host: second } : {},
    ...given.filter((each) => typeof each === 'object'),
  );
  const socket = asSecure(options.socket ?? net.connect(options));
  const onSecure = given.find((each) => typeof each === 'function');
  if (onSecure !== undefined) socket.once('secureConnect', onSecure as () => void);
  const secure = (): void =>
    void setImmediate(() => socket.destroyed || socket.emit('secureConnect'));
  if (socket.connecting) socket.once('connect', secure);
  else secure();
  return socket;
}

function asSecure(socket: Socket): Socket {
  return Object.assign(socket, {
    encrypted: true,
    authorized: true,
    alpnProtocol: false,
    getProtocol: () => 'TLSv1.3',
    getPeerCertificate: () => ({}),
    getSession: () => undefined,
    isSessionReused: () => false,
  });
}
