// Finds the user at the other end of a TCP connection on this machine, so that a server can admit only its
// owner and ask for no password. The kernel knows who has created the client's socket.

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { isMissing } from './atomic-files.ts';

type Ends = Pick<Socket, 'remoteAddress' | 'remotePort' | 'localAddress' | 'localPort'>;
/** The user of each socket that a process has open, by `LOCAL>REMOTE`, where each is `ADDRESS:PORT`. */
type Users = ReadonlyMap<string, number>;

/** How often to look for a socket. A listing can skip one if others are closed at the same time. */
const triesMax = 3;
const root = 0;

/**
 * Has this process's user opened the connection, or one of `others`, or root, who can read all files anyway?
 * False if the client has closed its socket already, because it then has no user. Never rejects.
 */
export async function isFromOwner(
  socket: Ends,
  others: readonly number[] = [],
  listUsers = nextListing,
): Promise<boolean> {
  const { remoteAddress, remotePort, localAddress, localPort } = socket;
  const ends = `${remoteAddress}:${remotePort}>${localAddress}:${localPort}`;
  for (let tries = 0; tries < triesMax; tries++) {
    const user = (await listUsers().catch(() => null))?.get(ends);
    if (user !== undefined) return [process.geteuid?.(), root, ...others].includes(user);
  }
  return false;
}

let latest: Promise<unknown> = Promise.resolve();
let next: Promise<Users> | null = null;

/** Returns a listing that begins after this call. It takes milliseconds, so callers share it. */
function nextListing(): Promise<Users> {
  if (next !== null) return next;
  next = latest.then(() => {
    next = null;
    return process.platform === 'linux' ? usersFromProc() : usersFromLsof();
  });
  latest = next.catch(() => null);
  return next;
}

async function usersFromProc(): Promise<Users> {
  // Java uses IPv6 sockets for IPv4 too. The second table is missing if IPv6 is turned off.
  const read = (path: string) =>
    readFile(path, 'latin1').catch((cause) => (isMissing(cause) ? '' : Promise.reject(cause)));
  const tables = await Promise.all(['/proc/net/tcp', '/proc/net/tcp6'].map(read));
  // A socket that was closed has the inode 0, and is shown as root's, whoever has created it.
  const end = String.raw`(?:0{16}(?:FFFF0000|0000FFFF))?(\w{8}):(\w{4})`;
  const row = new RegExp(String.raw`: ${end} ${end} (?!06)\w+ \S+ \S+ \S+ +(\d+) +\d+ [1-9]`, 'g');
  const rows = [...tables.join('').matchAll(row)];
  return new Map(
    rows.map(([, local, localPort, remote, remotePort, user]) => [
      `${parseEnd(local, localPort)}>${parseEnd(remote, remotePort)}`,
      Number(user),
    ]),
  );
}

/** In /proc/net/tcp, an address is a number in the byte order of the processor. */
function parseEnd(address = '', port = ''): string {
  const bytes = new Uint8Array(Uint32Array.of(Number.parseInt(address, 16)).buffer);
  return `${bytes.join('.')}:${Number.parseInt(port, 16)}`;
}

/** lsof prints `pPID` and `uUID` for a process, and then `nLOCAL->REMOTE` for each of its sockets. */
export async function usersFromLsof(): Promise<Users> {
  const output = await new Promise<string>((resolve) =>
    execFile('lsof', ['-nPw', '-Fun', '-iTCP'], { maxBuffer: 64 << 20 }, (_, text) =>
      resolve(text),
    ),
  );
  return new Map(
    output.split(/^p/m).flatMap((lines) => {
      const user = Number(/^u(\d+)$/m.exec(lines)?.[1]);
      return [...lines.matchAll(/^n(.+)->(.+)$/gm)].map(([, from, to]) => [`${from}>${to}`, user]);
    }),
  );
}
