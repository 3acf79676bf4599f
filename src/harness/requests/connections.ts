// Follows the connections that the nodes open, as the launcher logs them. They show that a worker has
// started, and that a request uses a server which dsys does not control.

import { existsSync } from 'node:fs';
import type { Cluster } from '../../cluster/cluster.ts';
import { inodesByPid, listSockets } from '../../cluster/ports/port-occupant.ts';
import { nodesByPid } from '../../cluster/processes/node-process.ts';
import { readFrom } from '../../foundation/atomic-files.ts';
import { matchesPattern } from '../../verification/effects/words.ts';
import type { Limitation } from '../../verification/requests/runs/observations.ts';
import { serversOf } from '../servers/endpoints.ts';
import { connectionLog } from '../servers/launcher/launcher.ts';
import { type AllowedServers, nameServices } from './servers.ts';

export class Connections {
  readonly #cluster: Cluster;
  readonly #allowed: AllowedServers;
  readonly #offsets = new Map<string, number>();
  /** The nodes that have tried to connect since their start. */
  readonly #connected = new Set<string>();
  /** The allowed servers to which a socket may still be open, by its inode. */
  readonly #sockets = new Map<string, string>();
  #used = new Map<string, Limitation['kind']>();

  constructor(cluster: Cluster, allowed: AllowedServers) {
    this.#cluster = cluster;
    this.#allowed = allowed;
  }

  /** What the applications contact only while they start is not the work of a request. */
  async duringStart(start: () => Promise<void>): Promise<void> {
    this.#read();
    this.#connected.clear();
    const used = new Map(this.#used);
    await start();
    this.#read();
    this.#used = used;
  }

  hasConnected(node: string): boolean {
    this.#read();
    // Without the launcher, only the connections that are open at this moment can be seen.
    if (serversOf(this.#cluster).allowed === undefined)
      for (const { owner, remote } of listSockets(nodesByPid(this.#cluster), ['tcp']).sockets)
        if (owner !== null && remote !== 0) this.#connected.add(owner);
    return this.#connected.has(node);
  }

  /** dsys cannot see what is sent to an allowed server, so an open connection counts as used. */
  beginTrial(): void {
    this.#read();
    this.#used.clear();
    if (this.#sockets.size === 0) return;
    const open = new Set([...inodesByPid([...nodesByPid(this.#cluster).keys()]).values()].flat());
    for (const [inode, server] of this.#sockets)
      if (open.has(inode)) this.#used.set(server, 'allowed-server');
      else this.#sockets.delete(inode);
  }

  /** Returns the servers that were used since `beginTrial`. */
  listLimitations(): readonly Limitation[] {
    this.#read();
    return [...this.#used].sort().map(([detail, kind]) => ({ kind, detail }));
  }

  #read(): void {
    for (const node of this.#cluster.nodes) {
      const lines = this.#readNewLines(connectionLog(this.#cluster, node));
      for (const [, outcome, inode = '', address = ''] of lines.matchAll(/^(\w+) (\d+) (.+)$/gm)) {
        const matches = (pattern: string) => matchesPattern(pattern, address);
        if (!nameServices.some(matches)) this.#connected.add(node);
        if (outcome === 'refused') this.#used.set(address, 'refused-server');
        const [, server] = [...this.#allowed].find(([pattern]) => matches(pattern)) ?? [];
        if (server === undefined) continue;
        this.#used.set(server, 'allowed-server');
        this.#sockets.set(inode, server);
      }
    }
  }

  #readNewLines(path: string): string {
    if (!existsSync(path)) return '';
    const offset = this.#offsets.get(path) ?? 0;
    const bytes = readFrom(path, offset);
    const length = bytes.lastIndexOf('\n') + 1;
    this.#offsets.set(path, offset + length);
    return bytes.toString('utf8', 0, length);
  }
}
