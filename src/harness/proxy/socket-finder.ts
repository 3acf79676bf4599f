// Finds the owners of TCP connections. Linux lists sockets only all at once, which takes milliseconds, and
// far longer after many short connections. Listing the open files of a process is cheap. So the finder
// remembers what each socket of a node is, and a node without new sockets is ruled out without the big list.

import { readdirSync } from 'node:fs';
import {
  inodesByPid,
  listSockets,
  type OpenSocket,
  type PortPair,
  readText,
  type SocketListing,
} from '../../cluster/ports/port-occupant.ts';
import { ProcessTable } from '../../cluster/processes/processes.ts';
import type { NodeId } from '../../core/model/ids.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import type { SocketQuery } from './callers.ts';

/** The column that holds the inode in each of the non-TCP socket tables. */
const otherTables = { unix: 6, udp: 9, udp6: 9, netlink: 9 };
/** How long the process table is cached. The system does not reuse a pid within this time. */
const processTableMsMax = 1000;

export class SocketFinder {
  readonly #nodesByPid: (table: ProcessTable) => ReadonlyMap<number, NodeId>;
  /**
   * The ports of each socket by inode, or null for non-TCP sockets. TCP sockets that are not yet connected
   * are absent.
   */
  #known = new Map<string, PortPair | null>();
  #processes: {
    readonly table: ProcessTable;
    readonly pids: string;
    readonly atMs: number;
  } | null = null;

  constructor(nodesByPid: (table: ProcessTable) => ReadonlyMap<number, NodeId>) {
    this.#nodesByPid = nodesByPid;
  }

  /** Lists the wanted sockets. Returns null if none of the suspects owns any of them. */
  find({ wanted, suspects }: SocketQuery): SocketListing<NodeId> | null {
    const isLinux = process.platform === 'linux';
    const owners = this.#nodesByPid(isLinux ? this.#processTable() : new ProcessTable());
    const pairs = new Set(wanted);
    if (isLinux && suspects !== null && this.#rulesOut(owners, suspects, pairs)) return null;
    const { sockets, problem } = listSockets(owners, ['tcp']);
    if (isLinux) this.#remember(owners, sockets);
    return { sockets: sockets.filter((socket) => pairs.has(portsOf(socket))), problem };
  }

  #rulesOut(
    owners: ReadonlyMap<number, NodeId>,
    suspects: readonly NodeId[],
    pairs: ReadonlySet<PortPair>,
  ): boolean {
    const isOther = (inode: string): boolean => {
      const ports = this.#known.get(inode);
      return ports === null || (ports !== undefined && !pairs.has(ports));
    };
    const pids = [...owners].filter(([, node]) => suspects.includes(node)).map(([pid]) => pid);
    return [...inodesByPid(pids).values()].every((inodes) => inodes?.every(isOther));
  }

  #remember(owners: ReadonlyMap<number, NodeId>, sockets: readonly OpenSocket<NodeId>[]): void {
    const former = this.#known;
    this.#known = new Map();
    for (const socket of sockets)
      if (socket.owner !== null && socket.inode !== undefined)
        this.#known.set(socket.inode, portsOf(socket));
    let others: ReadonlySet<string | undefined> | undefined;
    for (const inode of [...inodesByPid([...owners.keys()]).values()].flatMap(
      (each) => each ?? [],
    )) {
      if (this.#known.has(inode)) continue;
      if (former.get(inode) !== null) others ??= otherInodes();
      if (former.get(inode) === null || others?.has(inode)) this.#known.set(inode, null);
    }
  }

  /**
   * Returns the process table. Reading it is the most expensive step, so it is cached until a process
   * starts or ends.
   */
  #processTable(): ProcessTable {
    const pids = readdirSync('/proc').join();
    const atMs = monotonicMs();
    if (this.#processes?.pids !== pids || atMs - this.#processes.atMs > processTableMsMax)
      this.#processes = { table: new ProcessTable(), pids, atMs };
    return this.#processes.table;
  }
}

function portsOf({ local, remote }: OpenSocket<NodeId>): PortPair {
  return `${local}>${remote}`;
}

function otherInodes(): ReadonlySet<string | undefined> {
  return new Set(
    Object.entries(otherTables).flatMap(([name, column]) =>
      readText(`/proc/net/${name}`)
        .split('\n')
        .map((row) => row.trim().split(/\s+/)[column]),
    ),
  );
}
