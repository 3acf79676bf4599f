// The simulated TLS handshake, on any duplex stream. It agrees on a server name and a protocol, and fails
// with the errors of Node.js if the other side does not speak TLS.

import type { Duplex } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { decodeHello, encodeHello, type Hello } from '../../../verification/protocols/tls.ts';
import { systemError } from '../system-errors.ts';

export interface ServerSettings {
  readonly ALPNProtocols?: ConnectionOptions['ALPNProtocols'];
  readonly ALPNCallback?: ConnectionOptions['ALPNCallback'];
  readonly requestCert?: boolean | undefined;
}

const disconnected =
  'Client network socket disconnected before secure TLS connection was established';

/** Runs the client's side of the handshake. */
export function greetServer(socket: Duplex, options: ConnectionOptions, onDone: () => void): void {
  const servername = options.servername || undefined;
  const hello = encodeHello({ servername, protocols: namesIn(options.ALPNProtocols) });
  const releaseWrites = writeAndHold(socket, hello);
  const fail = (reason: string): void => {
    const error = sslError(reason);
    const isWriting = socket.writableLength > hello.length;
    const message = `write EPROTO ${error.message}`;
    socket.destroy(isWriting ? Object.assign(systemError('write', 'EPROTO'), { message }) : error);
  };
  readHello(socket, (reply) => {
    if (reply === 'end') socket.destroy(resetError(disconnected));
    else if (reply === 'invalid') fail('wrong version number');
    else if (reply.isRejected) fail('tlsv1 alert no application protocol');
    else {
      establish(socket, { servername, protocols: reply.protocols }, true);
      onDone();
      socket.emit('secure');
      releaseWrites();
    }
  });
}

/** Runs the server's side of the handshake. */
export function greetClient(socket: Duplex, settings: ServerSettings, onDone: () => void): void {
  const releaseWrites = writeAndHold(socket, Buffer.alloc(0));
  readHello(socket, (hello) => {
    if (hello === 'end') return void socket.destroy(resetError('socket hang up'));
    if (hello === 'invalid') return void socket.destroy(sslError('wrong version number'));
    const reply = replyTo(hello, settings);
    // Write the reply directly, ahead of anything that the program has written in the meantime.
    socket._write(encodeHello(reply), 'buffer' as BufferEncoding, (error) => {
      if (error || reply.isRejected) socket.destroy(error ?? sslError('no application protocol'));
    });
    if (socket.destroyed || reply.isRejected) return;
    establish(socket, reply, settings.requestCert === true);
    releaseWrites();
    onDone();
    socket.emit('secure');
  });
}

function replyTo({ servername, protocols }: Hello, settings: ServerSettings): Hello {
  const own = namesIn(settings.ALPNProtocols);
  if (protocols.length === 0 || (own.length === 0 && !settings.ALPNCallback))
    return { servername, protocols: [] };
  const chosen = settings.ALPNCallback
    ? settings.ALPNCallback({ servername: servername ?? '', protocols: [...protocols] })
    : own.find((name) => protocols.includes(name));
  return { servername, protocols: chosen ? [chosen] : [], isRejected: !chosen };
}

function establish(socket: Duplex, { servername, protocols }: Hello, authorized: boolean): void {
  Object.assign(socket, {
    secureConnecting: false,
    _secureEstablished: true,
    authorized,
    servername: servername ?? false,
    alpnProtocol: protocols[0] ?? false,
  });
}

/** Returns the ALPN protocol names. In the binary form, each name is preceded by its length. */
function namesIn(protocols: ServerSettings['ALPNProtocols']): readonly string[] {
  if (!ArrayBuffer.isView(protocols)) return (protocols ?? []).map(String);
  const bytes = Buffer.from(protocols.buffer, protocols.byteOffset, protocols.byteLength);
  const names: string[] = [];
  for (let at = 0; at < bytes.length; at += 1 + bytes.readUInt8(at))
    names.push(bytes.toString('latin1', at + 1, at + 1 + bytes.readUInt8(at)));
  return names;
}

/**
 * Writes `bytes` and leaves that write unfinished, so the stream holds back later writes. Returns a
 * function that finishes it.
 */
function writeAndHold(socket: Duplex, bytes: Buffer): () => void {
  const { _write: write } = socket;
  let finish: ((error?: Error | null) => void) | null = null;
  socket._write = (chunk, encoding, done) => {
    if (chunk !== bytes) return write.call(socket, chunk, encoding, done);
    finish = done;
    if (bytes.length > 0)
      write.call(socket, chunk, encoding, (error) => error && socket.destroy(error));
  };
  const release = (error?: Error | null): void => {
    socket._write = write;
    socket.off('close', onClose);
    finish?.(error);
  };
  const onClose = (): void => release(socket.errored);
  socket.once('close', onClose).write(bytes);
  return release;
}

/** Takes the first message out of the stream before any listener of the program sees it. */
function readHello(socket: Duplex, onResult: (result: Hello | 'invalid' | 'end') => void): void {
  const { push } = socket;
  let received = Buffer.alloc(0);
  const early: Buffer | null = socket.readableLength > 0 ? socket.read() : null;
  socket.push = (chunk: Buffer | null): boolean => {
    received = Buffer.concat([received, chunk ?? Buffer.alloc(0)]);
    const result = chunk === null ? 'end' : decodeHello(received);
    if (result === 'partial') return push.call(socket, Buffer.alloc(0));
    socket.push = push;
    onResult(typeof result === 'string' ? result : result.hello);
    return typeof result !== 'string' && socket.push(result.rest);
  };
  // Defer this to the next tick, because the caller has not added its listeners yet.
  process.nextTick(() => (early === null ? socket.read(0) : socket.push(early)));
}

function sslError(reason: string): Error {
  const code = `ERR_SSL_${reason.toUpperCase().replaceAll(' ', '_')}`;
  const library = 'SSL routines';
  return Object.assign(new Error(`${library}: ${reason}`), { library, reason, code });
}

function resetError(message: string): Error {
  return Object.assign(new Error(message), { code: 'ECONNRESET' });
}
