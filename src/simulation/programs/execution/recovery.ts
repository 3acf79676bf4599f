// Tracks which programs must listen again after the faults, and whether a fault explains a refused
// connection.

import { type Address, isLoopback } from '../../network/address.ts';
import type { Host } from '../../network/host.ts';
import type { ServerRoles } from '../../search/stored-plan.ts';
import type { FaultName } from '../types.ts';
import type { Cause } from './excuses/event-causes.ts';
import type { FaultHistory } from './excuses/fault-history.ts';

type Port = Address['port'];

interface Server {
  readonly host: Host;
  /** The addresses on which the server's process has listened. */
  readonly opened: Set<Address>;
  /** The ports that the server has lost, each with the fault that caused the loss. */
  readonly lost: Map<Port, FaultName>;
  /** The ports that the server first opened after a fault, as a standby does when it takes over. */
  readonly takenOver: Set<Port>;
  /**
   * The ports that refused a connection and thereby excused an error. The excuse holds only if the server has
   * opened them by the end of the run.
   */
  readonly promised: Set<Port>;
  /**
   * The addresses that the server had before a fault. It must listen on as many ports again, but the port
   * numbers may differ.
   */
  needed: readonly Address[];
  /**
   * True if the server's process has received a request. The server then counts as recovered, even if it
   * stops listening later.
   */
  hasServed: boolean;
  /** True if the server exited with code 0 in response to a failure, before it ever listened. */
  hasGivenUp: boolean;
  /** True if a failed start was excused on the condition that a later one works. */
  owesStart: boolean;
  /**
   * True if another program has taken over the server's port. The server may then come back as a standby that
   * does not listen.
   */
  isReplaced: boolean;
}

interface MissingServer {
  readonly program: string;
  readonly what: string;
}

export class Recovery {
  /** Empty except after the fault-free run. The other runs get the roles from their plan. */
  learnedRoles: ServerRoles = {};
  readonly #history: FaultHistory;
  #roles: ServerRoles;
  readonly #servers = new Map<string, Server>();
  /** The programs that are waiting for servers to listen again. The empty name stands for the run itself. */
  readonly #waiters = new Set<string>();
  #listeners: (() => void)[] = [];

  constructor(history: FaultHistory, roles: ServerRoles) {
    this.#history = history;
    this.#roles = roles;
  }

  add(host: Host): void {
    this.#servers.set(host.name, {
      host,
      opened: new Set(),
      lost: new Map(),
      takenOver: new Set(),
      promised: new Set(),
      needed: [],
      hasServed: false,
      hasGivenUp: false,
      owesStart: false,
      isReplaced: false,
    });
  }

  /** Called at the end of the fault-free run, to learn which servers stop by themselves. */
  learnRoles(): void {
    const names = (isListening: boolean) =>
      [...this.#servers.values()]
        .filter(({ host, opened }) => opened.size > 0 && host.isListening === isListening)
        .map(({ host }) => host.name);
    const temporaryServers = names(false);
    const permanentServers = names(true);
    this.#roles = {
      ...(temporaryServers.length > 0 && { temporaryServers }),
      ...(permanentServers.length > 0 && { permanentServers }),
    };
    this.learnedRoles = this.#roles;
  }

  onListen(program: string): void {
    const server = this.#serverOf(program);
    for (const address of server.host.boundAddresses) {
      const { port } = address;
      const isBack = server.lost.delete(port) && !server.isReplaced;
      if (!isBack && !portsOf(server.opened).has(port) && this.#history.latestFault !== null)
        server.takenOver.add(port);
      server.opened.add(address);
      server.promised.delete(port);
    }
    server.isReplaced = false;
    server.hasGivenUp = false;
    server.owesStart = false;
    this.#findReplacedServers();
    for (const listener of this.#listeners.splice(0)) listener();
  }

  onRequest(program: string): void {
    this.#serverOf(program).hasServed = true;
  }

  /** Records that the program has crashed, or has closed its ports in response to a failure. */
  onDown(program: string, fault: FaultName): void {
    const server = this.#serverOf(program);
    const { host, opened, lost, takenOver } = server;
    // Prefer fixed ports, because a port that the system chose may have been for a single transfer.
    const fixed = host.boundAddresses.filter(({ port }) => !host.hasChosen(port));
    const needed = fixed.length > 0 ? fixed : [...opened].slice(0, 1);
    if (portsOf(needed).size > portsOf(server.needed).size) server.needed = needed;
    for (const { port } of opened) lost.set(port, fault);
    opened.clear();
    takenOver.clear();
    server.hasServed = false;
    this.#findReplacedServers();
  }

  /** Records that the program exited with code 0 without having recovered from a failure. */
  onGiveUp(program: string): void {
    const server = this.#serverOf(program);
    server.hasGivenUp = !server.host.hasListened && this.#isPermanent(server);
  }

  /** Called when all faults are healed. From now on, no fault explains a closed port. */
  onHealed(): void {
    for (const { lost } of this.#servers.values()) lost.clear();
  }

  /** Waits until all servers but the waiter listen again. The watchdog ends a wait that takes too long. */
  async untilAllListen(waiter = ''): Promise<void> {
    this.#waiters.add(waiter);
    while (this.describeMissing(waiter) !== null)
      await new Promise<void>((resolve) => this.#listeners.push(resolve));
    this.#waiters.delete(waiter);
  }

  /** The missing server that somebody is waiting for, if any. */
  get awaited(): MissingServer | null {
    const [waiter] = this.#waiters;
    return waiter === undefined ? null : this.describeMissing(waiter);
  }

  /** True if the test has ended, and the run continues only to see whether other servers recover. */
  isBystander(program: string): boolean {
    return this.#waiters.has('') && this.#describe(this.#serverOf(program)) === null;
  }

  /**
   * Describes a server that is not listening yet, or returns null if all are. `except` names a program to
   * ignore.
   */
  describeMissing(except = ''): MissingServer | null {
    for (const [program, server] of this.#servers) {
      const what = program === except ? null : this.#describe(server);
      if (what !== null) return { program, what };
    }
    return null;
  }

  /**
   * Has a server other than `except` lost a port to a fault and not reopened it? That may never happen,
   * because a server may choose different ports at each start.
   */
  hasLostPorts(except: string): boolean {
    return [...this.#servers].some(([program, { lost }]) => program !== except && lost.size > 0);
  }

  explainRefusal(program: string, port: number): Cause | null {
    const server = this.#servers.get(program);
    // If the server has never listened, blame the latest fault, because any fault may have delayed its start.
    const isStarting = server?.host.hasListened === false;
    const fault = isStarting ? this.#history.latestFault : server?.lost.get(port);
    return fault ? { fault, resource: program, isOwnRequest: true, closedPort: port } : null;
  }

  onExcused(program: string, { resource, closedPort, isFailedStart }: Cause): void {
    if (isFailedStart) this.#serverOf(program).owesStart = true;
    const server = this.#servers.get(resource ?? '');
    if (closedPort === undefined || server === undefined) return;
    // Require the server to reopen this port, unless it already has or the system chose the port for it. A
    // port that the system chooses is different after each restart.
    if (!portsOf(server.opened).has(closedPort) && !server.host.hasChosen(closedPort))
      server.promised.add(closedPort);
  }

  #serverOf(program: string): Server {
    return this.#servers.get(program) as Server;
  }

  #isPermanent({ host }: Server): boolean {
    return this.#roles.permanentServers?.includes(host.name) === true;
  }

  #describe(server: Server): string | null {
    const { host, opened, needed, promised, hasServed, hasGivenUp, isReplaced } = server;
    if (isReplaced || this.#roles.temporaryServers?.includes(host.name)) return null;
    const open = hasServed ? [...opened] : host.boundAddresses;
    const [port] = [...lacking(needed, open), ...promised];
    if (port !== undefined) return `does not listen on ${nameOf(port)} after the faults`;
    const [local] = lacking(needed.filter(isPublic), open.filter(isPublic));
    if (local !== undefined)
      return `accepts only its own connections on ${nameOf(local)} after the faults`;
    if (server.owesStart) return 'does not start after the faults';
    const standbys = [...this.#servers.values()].filter((other) => !this.#isPermanent(other));
    return hasGivenUp && !standbys.some(({ takenOver }) => takenOver.size > 0)
      ? 'exited with code 0 after a failure, and never listened'
      : null;
  }

  /**
   * Marks each server whose port another program has taken over, as a standby does. Two servers that both
   * listen until the end of the fault-free run are peers, so neither counts as replacing the other.
   */
  #findReplacedServers(): void {
    const servers = [...this.#servers.values()];
    for (const server of servers)
      server.isReplaced ||= servers.some(
        (other) =>
          !(this.#isPermanent(server) && this.#isPermanent(other)) &&
          [...other.takenOver].some((port) => server.lost.has(port)),
      );
  }
}

function portsOf(addresses: Iterable<Address>): ReadonlySet<Port> {
  return new Set(Array.from(addresses, ({ port }) => port));
}

/** Returns the needed ports that are closed, or none if at least as many ports are open. */
function lacking(needed: readonly Address[], open: readonly Address[]): readonly Port[] {
  const neededPorts = portsOf(needed);
  const openPorts = portsOf(open);
  if (openPorts.size >= neededPorts.size) return [];
  return [...neededPorts].filter((port) => !openPorts.has(port));
}

function isPublic({ ip }: Address): boolean {
  return ip !== null && !isLoopback(ip);
}

function nameOf(port: Port): string {
  return typeof port === 'number' ? `port ${port}` : port;
}
