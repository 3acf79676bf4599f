// Accepts the simulated connections to PostgreSQL, and does what a real server does before a session begins:
// it negotiates encryption, passes cancel requests on, and rejects clients while it is starting up.

import net, { type Socket } from 'node:net';
import tls from 'node:tls';
import { account } from '../../../../verification/postgres/sessions.ts';
import {
  openingHeaderBytes,
  openingIn,
  withLength,
} from '../../../../verification/protocols/postgres-frames.ts';
import type { Guest } from '../../../guest/guest.ts';
import type { Connection } from '../../../network/connection.ts';
import type { Network } from '../../../network/network.ts';
import type { Sessions } from './postgres-sessions.ts';

interface ListenerOptions {
  readonly host: string;
  readonly port: number;
  readonly guest: Guest;
  readonly network: Network;
  readonly sessions: Sessions;
  readonly mainDatabase: string;
  isStartingUp(): boolean;
}

export const cannotConnectNow = '57P03';
const startingUp = `SFATAL\0VFATAL\0C${cannotConnectNow}\0Mthe database system is starting up\0\0`;

/**
 * The server notices a client that has lost power through keep-alive probes, and then releases its locks.
 * With Linux's default of two hours, correct programs would appear to hang.
 */
const keepAliveMs = 60_000;
const cancelBytes = openingHeaderBytes + 4;

export function listenAsPostgres(options: ListenerOptions): void {
  // A backend still runs the statements that a client has sent before it closed its side.
  const server = net.createServer({ allowHalfOpen: true }, (socket) => {
    // An error is followed by `close`.
    socket.setKeepAlive(true, keepAliveMs).on('error', () => undefined);
    const { remoteAddress = '', remotePort = 0 } = socket;
    const connection = options.network.connectionFrom({ ip: remoteAddress, port: remotePort });
    if (connection === undefined) socket.destroy();
    else awaitOpening(socket, connection, options);
  });
  server.listen(options.port, '0.0.0.0');
}

function awaitOpening(socket: Socket, connection: Connection, options: ListenerOptions): void {
  let received = Buffer.alloc(0);
  const close = (): void => void socket.destroy();
  const onData = (bytes: Buffer): void => {
    received = Buffer.concat([received, bytes]);
    const opening = openingIn(received);
    if (received.length < (opening?.length ?? openingHeaderBytes)) return;
    socket.off('data', onData).off('end', close);
    if (opening?.kind === 'startup') startSession(socket, connection, received, options);
    else if (opening?.kind === 'tls') {
      socket.write('S');
      const secure = new tls.TLSSocket(socket, { isServer: true });
      secure.once('secure', () => awaitOpening(secure, connection, options));
    } else if (opening?.kind === 'gssapi') {
      socket.write('N');
      awaitOpening(socket, connection, options);
    } else {
      if (opening?.kind === 'cancel' && opening.length >= cancelBytes)
        options.sessions.cancel(received.readInt32BE(openingHeaderBytes));
      close();
    }
  };
  socket.on('data', onData).on('end', close);
}

function startSession(
  socket: Socket,
  connection: Connection,
  startup: Buffer,
  { guest, sessions, mainDatabase, isStartingUp }: ListenerOptions,
): void {
  if (isStartingUp()) {
    socket.end(Buffer.concat([Buffer.from('E'), withLength(Buffer.from(startingUp))]));
    return;
  }
  // Turns end outside the process of the service, so its socket is used in a later event.
  const session = sessions.open(connection, withMainDatabase(startup, mainDatabase), {
    write: (bytes) => guest.after(0, () => socket.writable && socket.write(bytes)),
    close: () => guest.after(0, () => socket.destroySoon()),
  });
  const onGone = (): void => sessions.onClientGone(session);
  socket.on('data', (bytes: Buffer) => sessions.onInput(session, bytes));
  socket.on('end', onGone).on('close', onGone);
}

/** Makes a startup message that asks for the database `postgres` ask for the main database. */
function withMainDatabase(received: Buffer, mainDatabase: string): Buffer {
  if (mainDatabase === account) return received;
  const end = received.readInt32BE();
  const body = received
    .toString('utf8', 4, end)
    .replace(`database\0${account}\0`, () => `database\0${mainDatabase}\0`);
  return Buffer.concat([withLength(Buffer.from(body)), received.subarray(end)]);
}
