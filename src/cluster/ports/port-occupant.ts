// Finds the process that listens on a TCP port, and the sockets of given processes. On Linux it looks up
// the socket's inode in /proc/net and the process that has it open; elsewhere, or for processes of other
// users, it tries `lsof`.

import { spawnSync } from 'node:child_process';
import { readdirSync, readlinkSync } from 'node:fs';
import { hasCode, listDirectory, readTextIfPossible } from '../../foundation/atomic-files.ts';
import { isRoot, nobody, searchVariables } from '../../foundation/nobody.ts';
import { processCommand } from '../../foundation/running-programs.ts';
import { runProgram } from '../processes/child-process.ts';

export interface Occupant {
  readonly pid: number;
  readonly command: string;
}

export async function portOccupant(port: number): Promise<Occupant | null> {
  const pid =
    (process.platform === 'linux' ? pidFromProc(port) : null) ?? (await pidFromLsof(port));
  if (pid === null) return null;
  return { pid, command: processCommand(pid) ?? 'unknown command' };
}

/** Describes the process, for example `pid 17 (redis-server *:6379)`. */
export function occupantText(occupant: Occupant | null): string {
  if (occupant === null) return 'another process';
  return `pid ${occupant.pid} (${occupant.command.replace(/\s+/g, ' ')})`;
}

const listening = '0A';

/** Parses /proc/net/tcp or tcp6. */
export function listeningInodes(table: string, port: number): string[] {
  return socketsIn(table)
    .filter(({ local, state }) => local === port && state === listening)
    .map(({ inode }) => inode);
}

/** Parses a socket table of /proc/net, leaving out sockets that no process has open any more. */
function socketsIn(table: string) {
  // Most rows can be in the state TIME_WAIT (06), so these are rejected early.
  const row = /^ *\d+: \w+:(\w+) \w+:(\w+) (?!06)(\w+)(?: +\S+){5} +([1-9]\d*)/gm;
  return [...table.matchAll(row)].map(([, local = '', remote = '', state, inode = '']) => {
    return { local: Number.parseInt(local, 16), remote: Number.parseInt(remote, 16), state, inode };
  });
}

/** The local and the remote port of a socket. */
export type PortPair = `${number}>${number}`;
type Protocol = 'tcp' | 'udp';

export interface OpenSocket<Owner> {
  readonly protocol: Protocol;
  readonly local: number;
  /** The remote port, or 0 if the socket is not connected. */
  readonly remote: number;
  /** The owner, or null if none of the given processes had the socket open when the listing began. */
  readonly owner: Owner | null;
  /** The socket's inode, which is known only on Linux. */
  readonly inode?: string;
}

export interface SocketListing<Owner> {
  readonly sockets: readonly OpenSocket<Owner>[];
  /** Why sockets or their owners may be missing; null: the listing is complete. */
  readonly problem: string | null;
}

const tableFiles = ['/proc/net/tcp', '/proc/net/tcp6'];
const lsofMsMax = 5000;

/** Lists all sockets that some process has open. `owners` maps pids to the owners to report. */
export function listSockets<Owner>(
  owners: ReadonlyMap<number, Owner>,
  protocols: readonly Protocol[],
  platform = process.platform,
): SocketListing<Owner> {
  return platform === 'linux'
    ? socketsFromProc(owners, protocols)
    : socketsFromLsof(owners, protocols);
}

/**
 * Reads the owners before the sockets, so a socket that is closed in between is left out instead of
 * appearing ownerless.
 */
function socketsFromProc<Owner>(
  owners: ReadonlyMap<number, Owner>,
  protocols: readonly Protocol[],
): SocketListing<Owner> {
  const byInode = new Map<string, Owner>();
  let problem: string | null = null;
  const byPid = inodesByPid([...owners.keys()]);
  for (const [pid, owner] of owners) {
    const inodes = byPid.get(pid);
    if (inodes === null) problem = `no permission to read /proc/${pid}/fd`;
    for (const inode of inodes ?? []) byInode.set(inode, owner);
  }
  const sockets = protocols.flatMap((protocol) => {
    const tables = [`/proc/net/${protocol}`, `/proc/net/${protocol}6`].map(readText);
    if (tables[0] === '') problem = `cannot read /proc/net/${protocol}`;
    return tables.flatMap(socketsIn).map(({ local, remote, inode }) => {
      return { protocol, local, remote, inode, owner: byInode.get(inode) ?? null };
    });
  });
  return { sockets, problem };
}

/** lsof prints `pPID` for a process, then `PPROTOCOL` and `nHOST:PORT[->HOST:PORT]` for each socket. */
function socketsFromLsof<Owner>(
  owners: ReadonlyMap<number, Owner>,
  protocols: readonly Protocol[],
): SocketListing<Owner> {
  const args = ['-nPw', '-FpPn', ...protocols.map((protocol) => `-i${protocol.toUpperCase()}`)];
  const options = { encoding: 'utf8', timeout: lsofMsMax, maxBuffer: 64 << 20 } as const;
  const { stdout, stderr, error, signal } = spawnSync('lsof', args, options);
  // Ignore the exit code, because lsof also exits with 1 if a protocol has no sockets.
  const failure = error?.message ?? signal ?? stderr.trim().split('\n')[0];
  if (failure) return { sockets: [], problem: `lsof failed: ${failure}` };
  const sockets = stdout.split(/^p/m).flatMap((lines) => {
    const owner = owners.get(Number.parseInt(lines, 10)) ?? null;
    const rows = lines.matchAll(/^P(TCP|UDP)\nn.*?:(\d+)(?:->.*:(\d+))?$/gm);
    return [...rows].map(([, name, local, remote = 0]): OpenSocket<Owner> => {
      const protocol = name === 'TCP' ? 'tcp' : 'udp';
      return { protocol, local: Number(local), remote: Number(remote), owner };
    });
  });
  return { sockets, problem: null };
}

function pidFromProc(port: number): number | null {
  const tables = tableFiles.map(readText);
  const inodes = new Set(tables.flatMap((table) => listeningInodes(table, port)));
  if (inodes.size === 0) return null;
  const pids = listDirectory('/proc').filter((name) => /^\d+$/.test(name));
  const owner = pids.find((pid) => inodesOf(Number(pid))?.some((inode) => inodes.has(inode)));
  return owner === undefined ? null : Number(owner);
}

/**
 * Like `inodesOf`, for several processes. In a container, root usually may not inspect the processes of other
 * users, so `ls` does that as `nobody` for the servers that run as that user.
 */
export function inodesByPid(
  pids: readonly number[],
): ReadonlyMap<number, readonly string[] | null> {
  const found = new Map(pids.map((pid) => [pid, inodesOf(pid)]));
  const hidden = isRoot() ? pids.filter((pid) => found.get(pid) === null) : [];
  if (hidden.length === 0) return found;
  // With a second directory, `ls` prints the name of each before its entries.
  const args = ['-ln', '/proc/self/fd', ...hidden.map((pid) => `/proc/${pid}/fd`)];
  const options = { ...nobody, cwd: '/', env: searchVariables(process.env), maxBuffer: 64 << 20 };
  const { stdout } = spawnSync('ls', args, options);
  const listings = String(stdout).split(/^\/proc\//m);
  for (const pid of hidden) {
    const listing = listings.find((each) => each.startsWith(`${pid}/`));
    const inodes = listing?.includes(' -> ') && (listing.match(/(?<=socket:\[)\d+/g) ?? []);
    // If it is not listed, it may have ended meanwhile.
    found.set(pid, inodes || inodesOf(pid));
  }
  return found;
}

/**
 * Returns the inodes of the process's sockets, or null if it belongs to another user or has changed its
 * user.
 */
function inodesOf(pid: number): readonly string[] | null {
  try {
    const links = readdirSync(`/proc/${pid}/fd`).map((fd) => readLink(`/proc/${pid}/fd/${fd}`));
    return links.flatMap((link) => /^socket:\[(\d+)\]$/.exec(link)?.[1] ?? []);
  } catch (cause) {
    // EACCES can also mean that the process is exiting, because its /proc directory then belongs to root. An
    // exiting process is recognized by its empty command line.
    return hasCode(cause, 'EACCES') && readText(`/proc/${pid}/cmdline`) !== '' ? null : [];
  }
}

async function pidFromLsof(port: number): Promise<number | null> {
  const args = ['-nP', `-iTCP:${port}`, '-sTCP:LISTEN', '-t'];
  const { output } = await runProgram({ file: 'lsof', args, timeoutMs: 2000 });
  const pid = Number(output.split('\n')[0]);
  return Number.isInteger(pid) && pid > 0 ? pid : null;
}

export function readText(path: string): string {
  return readTextIfPossible(path) ?? '';
}

function readLink(path: string): string {
  try {
    return readlinkSync(path);
  } catch (cause) {
    if (hasCode(cause, 'EACCES')) throw cause;
    return '';
  }
}
