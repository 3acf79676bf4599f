// Knows which programs must listen again after the faults, and whether a fault explains a refused connection.

import type { Address } from '../network/address.ts';
import { ephemeralPorts, type Host } from '../network/host.ts';
import type { Cause } from './causes/event-causes.ts';
import type { FaultHistory } from './causes/fault-history.ts';
import type { FaultName } from './types.ts';

type Port = Address['port'];

interface Server {
  readonly host: Host;
  /** Those on which its process has listened. */
  readonly ports: Set<Port>;
  /** Those that it has lost, each with the fault that is the reason. */
  readonly lost: Map<Port, FaultName>;
  /** Those on which it first listened after a fault, as a standby does when it takes over. */
  readonly takenOver: Set<Port>;
  /** Those whose refusal has excused an error. The excuse holds only if it listens on them in the end. */
  readonly promised: Set<Port>;
  /** On how many ports it must listen again. Their numbers may be different at each start. */
  portsNeeded: number;
  /** Another program has taken over its port, so it may come back as a standby that does not listen. */
  isReplaced: boolean;
}

export class Servers {
  /** Programs that stop listening by themselves. After a crash, they may find that their work is done. */
  readonly temporary: Set<string>;
  readonly #history: FaultHistory;
  readonly #servers = new Map<string, Server>();
  #listeners: (() => void)[] = [];

  constructor(history: FaultHistory, temporary: readonly string[]) {
    this.#history = history;
    this.temporary = new Set(temporary);
  }

  add(host: Host): void {
    const sets = { ports: new Set<Port>(), takenOver: new Set<Port>(), promised: new Set<Port>() };
    this.#servers.set(host.name, {
      host,
      lost: new Map(),
      portsNeeded: 0,
      isReplaced: false,
      ...sets,
    });
  }

  onListen(program: string): void {
    const server = this.#serverOf(program);
    for (const { port } of server.host.boundAddresses) {
      const isBack = server.lost.delete(port) && !server.isReplaced;
      if (!isBack && !server.ports.has(port) && this.#history.latestFault !== null)
        server.takenOver.add(port);
      server.ports.add(port);
      server.promised.delete(port);
    }
    server.isReplaced = false;
    this.#findReplacedServers();
    for (const listener of this.#listeners.splice(0)) listener();
  }

  /** It has crashed, or has closed its ports in response to a failure. */
  onDown(program: string, fault: FaultName): void {
    const server = this.#serverOf(program);
    const { host, ports, lost, takenOver } = server;
    // A port that the system has chosen may be one for a single transfer.
    const fixed = host.boundAddresses.filter(({ port }) => !isEphemeral(port));
    const needed = Math.max(new Set(fixed.map(({ port }) => port)).size, Math.min(ports.size, 1));
    server.portsNeeded = Math.max(server.portsNeeded, needed);
    for (const port of ports) lost.set(port, fault);
    ports.clear();
    takenOver.clear();
    this.#findReplacedServers();
  }

  /** Those that have listened, and have closed all their ports without a crash. */
  get closed(): readonly string[] {
    return [...this.#servers.values()]
      .filter(({ host, ports }) => ports.size > 0 && host.boundAddresses.length === 0)
      .map(({ host }) => host.name);
  }

  /** From now on, no fault explains a closed port. */
  onHealed(): void {
    for (const { lost } of this.#servers.values()) lost.clear();
  }

  /** Resolves when some program begins to listen. */
  nextListen(): Promise<void> {
    return new Promise((resolve) => this.#listeners.push(resolve));
  }

  isMissing(program: string): boolean {
    return this.#describe(program) !== null;
  }

  /** Why the run cannot pass yet; null: all servers listen. `except`: a program that waits for the others. */
  describeMissing(except = ''): { readonly program: string; readonly what: string } | null {
    for (const program of this.#servers.keys()) {
      const what = program === except ? null : this.#describe(program);
      if (what !== null) return { program, what };
    }
    return null;
  }

  /** True if some port is still closed. A server may choose other ports at each start, so this can last. */
  hasLostPorts(except: string): boolean {
    return [...this.#servers].some(([program, { lost }]) => program !== except && lost.size > 0);
  }

  explainRefusal(program: string, port: number): Cause | null {
    const server = this.#servers.get(program);
    // Any fault may have delayed the first start of a server.
    const isStarting = server?.host.hasListened === false;
    const fault = isStarting ? this.#history.latestFault : server?.lost.get(port);
    return fault ? { fault, resource: program, isOwnRequest: true, closedPort: port } : null;
  }

  onExcused({ resource, closedPort }: Cause): void {
    const server = this.#servers.get(resource ?? '');
    if (closedPort === undefined || server === undefined || server.ports.has(closedPort)) return;
    // After a restart, a server that lets the system choose its port gets another one.
    if (!isEphemeral(closedPort)) server.promised.add(closedPort);
  }

  #serverOf(program: string): Server {
    return this.#servers.get(program) as Server;
  }

  #describe(program: string): string | null {
    const { ports, portsNeeded, lost, promised, isReplaced } = this.#serverOf(program);
    if (isReplaced || this.temporary.has(program)) return null;
    const [port] = [...(ports.size < portsNeeded ? lost.keys() : []), ...promised];
    return port === undefined ? null : `does not listen on ${nameOf(port)} after the faults`;
  }

  #findReplacedServers(): void {
    const servers = [...this.#servers.values()];
    const ports = servers.flatMap(({ takenOver }) => [...takenOver]);
    for (const server of servers) server.isReplaced ||= ports.some((port) => server.lost.has(port));
  }
}

function isEphemeral(port: Port): boolean {
  return typeof port === 'number' && port >= ephemeralPorts.first;
}

function nameOf(port: Port): string {
  return typeof port === 'number' ? `port ${port}` : port;
}
