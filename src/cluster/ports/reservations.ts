// Keeps processes of dsys from choosing the same random ports. A check for free ports is not enough, because
// the ports of a node that has not started yet, or was killed, look free.
//
// The ports from 20,000 to 29,999 are divided into slots. A process reserves slot i by binding the UDP port
// 30,000 + i. Unlike a lock file, that works across users and ends with the process.

import { createSocket, type Socket } from 'node:dgram';
import { sep } from 'node:path';
import { hasCode } from '../../foundation/atomic-files.ts';

export const lowestPort = 20_000;
export const highestPort = 30_000;
const portsPerSlot = 50;

export interface Reservation {
  readonly first: number;
  release(): void;
}

/** The reservations of this process, each with the directory of the cluster that it is for. */
const owners = new Map<Reservation, string>();

/** Reserves `size` ports at a random place. Returns null if some of them are already reserved. */
export async function reserveRandomPorts(size: number, owner: string): Promise<Reservation | null> {
  const count = Math.ceil(size / portsPerSlot);
  const slots = (highestPort - lowestPort) / portsPerSlot;
  const slot = Math.floor(Math.random() * (slots - count + 1));
  const sockets = Array.from({ length: count }, () => createSocket('udp4').unref());
  const reservation = {
    first: lowestPort + slot * portsPerSlot,
    release(): void {
      if (owners.delete(reservation)) for (const socket of sockets) socket.close();
    },
  };
  const isTaken = await Promise.all(
    sockets.map((socket, offset) => isInUse(socket, highestPort + slot + offset)),
  );
  owners.set(reservation, owner);
  if (!isTaken.includes(true)) return reservation;
  reservation.release();
  return null;
}

/** Releases the ports that this process has reserved for the clusters in this directory. */
export function releasePorts(directory: string): void {
  for (const [reservation, owner] of owners)
    if (`${owner}${sep}`.startsWith(`${directory}${sep}`)) reservation.release();
}

/** Binds the port. Other errors are ignored, so that clusters can start in a sandbox that forbids UDP. */
function isInUse(socket: Socket, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    socket.on('error', (cause) => resolve(hasCode(cause, 'EADDRINUSE')));
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(false));
  });
}
