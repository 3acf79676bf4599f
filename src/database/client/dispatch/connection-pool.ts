// The connections to the nodes of the cluster, one for each node, opened when a call first needs
// it. Knows how well each node can be reached at the moment.

import type { Member } from '../../../core/model/control-row.ts';
import { type ClusterId, controlGroup, type NodeId, nodeId } from '../../../core/model/ids.ts';
import type { NodeQuery, Reply } from '../../../core/model/operation.ts';
import type { KeyPair, NodeAddress } from '../api.ts';
import type { ClientPlatform, ConnectionFault } from '../platform/platform.ts';
import type { Attempt, Call, CallOptions, Success } from './call.ts';
import { NodeConnection } from './node-connection.ts';
import type { Reachability, RoutingTable } from './routing.ts';

/** If a handshake takes longer than this, other nodes are tried too. It usually takes 3 ms locally. */
const handshakeMsMax = 100;
/** A node with pending requests that sends nothing for this long is considered paused or cut off. */
const silenceMsMax = 500;
/**
 * The assumed write speed of a busy disk. A node may stay silent for an extra millisecond for each
 * `bytesPerMs` bytes of its pending requests, because it may still be writing them.
 */
const bytesPerMs = 10_000;

/** How long a client keeps away from a node that accepts no more clients. */
const nodeFullMs = 2000;

interface PoolEvents {
  onUp(node: NodeId): void;
  onDown(node: NodeId, unsent: readonly Attempt[], lost: readonly Attempt[]): void;
  onAnswer(attempt: Attempt, reply: Reply): void;
}

export interface PoolOptions {
  readonly nodes: readonly NodeAddress[];
  readonly keys: KeyPair;
  readonly clusterId: ClusterId;
  readonly platform: ClientPlatform;
}

/** Why nodes cannot be used, for error messages. */
export type NodeFaults = ReadonlyMap<
  NodeId,
  { readonly address: string; readonly fault: ConnectionFault | null }
>;

export class ConnectionPool {
  readonly #options: PoolOptions;
  readonly #addresses: Map<NodeId, NodeAddress>;
  readonly #connections = new Map<NodeId, NodeConnection>();
  readonly #events: PoolEvents;
  /** Connections to nodes that have left the cluster but still have pending requests. */
  readonly #leaving = new Set<NodeConnection>();

  constructor(options: PoolOptions, events: PoolEvents) {
    this.#options = options;
    this.#events = events;
    this.#addresses = new Map(options.nodes.map((address) => [nodeId(address.node), address]));
  }

  /** All known nodes, sorted. */
  get nodes(): NodeId[] {
    return [...this.#addresses.keys()].sort();
  }

  knows(node: NodeId): boolean {
    return this.#addresses.has(node);
  }

  /** True if the connection to the node broke, or if a different node now has its address. */
  isLost(node: NodeId): boolean {
    const fault = this.#connections.get(node)?.fault ?? null;
    return fault !== null && fault !== 'unreachable';
  }

  /** Adds the nodes that are not known yet. */
  learn(nodes: readonly NodeAddress[]): void {
    for (const address of nodes)
      if (!this.knows(nodeId(address.node))) this.#addresses.set(nodeId(address.node), address);
  }

  /**
   * Adds and updates nodes from cluster.json, and returns true if anything changed. Nodes that are missing
   * from the file are kept, because only the cluster itself knows who has left.
   */
  update(nodes: readonly NodeAddress[]): boolean {
    const changed = nodes.filter((address) => {
      const known = this.#addresses.get(nodeId(address.node));
      return known === undefined || !isSame(known, address);
    });
    for (const address of changed) {
      this.#addresses.set(nodeId(address.node), address);
      this.#disconnect(nodeId(address.node), 'now');
    }
    return changed.length > 0;
  }

  /**
   * Replaces all nodes by the members of the cluster. A node that has left gets no more requests
   * but may still answer old ones; a node with a new key or address is connected again.
   */
  setMembers(nodes: readonly NodeAddress[]): void {
    const members = new Map(nodes.map((address) => [nodeId(address.node), address]));
    for (const [node, known] of this.#addresses) {
      const next = members.get(node);
      if (next !== undefined && isSame(known, next)) continue;
      this.#addresses.delete(node);
      this.#disconnect(node, next === undefined ? 'when answered' : 'now');
    }
    this.learn(nodes);
  }

  reachabilityOf(node: NodeId): Reachability {
    if (!this.knows(node)) return 'down';
    const connection = this.#current(node);
    if (connection === undefined) return 'fresh';
    if (connection.fault !== null) return 'down';
    const { platform } = this.#options;
    const waitedMs = connection.isAwaited ? platform.nowMs() - connection.heardAt : 0;
    if (!connection.isUp) return waitedMs > handshakeMsMax ? 'slow' : 'fresh';
    return waitedMs > silenceMsMax + connection.bytesInFlight / bytesPerMs ? 'slow' : 'up';
  }

  /** The nodes that have pending requests but have gone silent. */
  slowNodes(): ReadonlySet<NodeId> {
    const nodes = [...this.#connections.keys()];
    return new Set(nodes.filter((node) => this.reachabilityOf(node) === 'slow'));
  }

  /** Reports the requests to a former member as lost if it is silent. Its connection may never break. */
  giveUpSilentLeavers(now: number): void {
    for (const connection of this.#leaving)
      if (now - connection.heardAt > 4 * silenceMsMax) connection.giveUp();
  }

  /** The connection to a known node, which is opened if there is none. */
  connection(node: NodeId): NodeConnection {
    return this.#current(node) ?? this.#open(node);
  }

  faults(nodes: readonly NodeId[]): NodeFaults {
    const faultOf = (node: NodeId) => ({
      address: this.#addresses.get(node)?.address ?? 'an unknown address',
      fault: this.#connections.get(node)?.fault ?? null,
    });
    return new Map(nodes.map((node) => [node, faultOf(node)]));
  }

  async close(): Promise<void> {
    const connections = [...this.#connections.values(), ...this.#leaving];
    await Promise.all(connections.map((connection) => connection.close()));
  }

  /**
   * Forgets a connection that a full node refused a while ago, so that the next call tries again. If idle
   * clients tried by themselves, their attempts would take the node's last descriptors.
   */
  #current(node: NodeId): NodeConnection | undefined {
    const connection = this.#connections.get(node);
    if (connection?.fault !== 'node-full') return connection;
    if (this.#options.platform.nowMs() - connection.heardAt < nodeFullMs) return connection;
    this.#connections.delete(node);
    void connection.close();
    return undefined;
  }

  #disconnect(node: NodeId, when: 'now' | 'when answered'): void {
    const connection = this.#connections.get(node);
    if (connection === undefined) return;
    this.#connections.delete(node);
    if (when === 'now' || connection.fault !== null || !connection.isAwaited) {
      connection.giveUp();
      void connection.close();
    } else this.#leaving.add(connection);
  }

  #open(node: NodeId): NodeConnection {
    const { keys, clusterId, platform } = this.#options;
    const address = this.#addresses.get(node) ?? { node, address: '', publicKey: '' };
    const connection: NodeConnection = new NodeConnection({
      address,
      keys,
      clusterId,
      platform,
      events: {
        onUp: () => this.#events.onUp(node),
        onDown: (unsent, lost) => {
          if (this.#leaving.delete(connection)) void connection.close();
          this.#events.onDown(node, unsent, lost);
        },
        onAnswer: (attempt, reply) => this.#events.onAnswer(attempt, reply),
      },
    });
    this.#connections.set(node, connection);
    return connection;
  }
}

function isSame(a: NodeAddress, b: NodeAddress): boolean {
  return a.address === b.address && a.publicKey === b.publicKey;
}

const queryMs = 1000;
/** How long a fetched list of members counts as up to date. */
const freshMs = 1000;
/** How often cluster.json is read again while no node responds. */
const rereadMs = 500;

type ControlState = Extract<Success, { readonly kind: 'control' }>;

export interface DiscoveryOptions {
  readonly platform: ClientPlatform;
  readonly routing: RoutingTable;
  readonly pool: ConnectionPool;
  /** Reads cluster.json again, or returns the addresses that the program gave. */
  readonly readNodes: () => readonly NodeAddress[];
  readonly submit: (options: CallOptions) => Promise<Success>;
  readonly onMembersChanged: () => void;
}

/**
 * Queries that the client makes for itself, to know which nodes there are and which of them leads
 * what:
 *
 *   when                                   query
 *   the first node is connected            its topology, in the frame of the first operation
 *   a node is silent                       its topology, to see whether it is alive
 *   a connection broke                     the members, from any node
 *   a refusal names an unreachable leader  the members, from the node that refused
 *   a refusal names an unknown replica     the same
 *   no known node can be reached           cluster.json, because all known nodes may have left
 *   too few replicas are reachable         cluster.json, because the node may count former ones
 *
 * The control group decides who is a member. Its responses carry an index, and older ones are
 * ignored.
 */
export class Discovery {
  readonly #options: DiscoveryOptions;
  readonly #askedForTopology = new Set<NodeId>();
  readonly #askedForMembers = new Set<NodeId | null>();
  #refreshedAt: number;
  /** When the last query for the members ended, with or without a response. */
  #askedAt = Number.NEGATIVE_INFINITY;
  #rereadAt = Number.NEGATIVE_INFINITY;

  constructor(options: DiscoveryOptions) {
    this.#options = options;
    this.#refreshedAt = options.platform.nowMs();
  }

  onConnected(node: NodeId): void {
    if (!this.#options.routing.isLearned) this.#askForTopology(node);
  }

  /**
   * Sends a topology query to a node that has gone silent. The client avoids such a node for other requests,
   * so it needs this query to notice when the node responds again.
   */
  onSlow(node: NodeId): void {
    this.#askForTopology(node);
  }

  /** Fetches the members, because the node may have left or been replaced by one with the same name. */
  onDisconnected(): void {
    void this.#askForMembersOnce(null);
  }

  onUnknownNode(from: NodeId): void {
    void this.#askForMembersOnce(from);
  }

  /**
   * Starts fetching the members and returns true. Returns false if they were fetched since the call began.
   */
  mayKnowMore({ startedAt }: Pick<Call, 'startedAt'>): boolean {
    if (Math.max(this.#refreshedAt, this.#askedAt) > startedAt) return false;
    this.onDisconnected();
    return true;
  }

  /**
   * Reads cluster.json again when no known node is reachable. Returns true if it lists other nodes to try.
   */
  findNodes(): boolean {
    const { platform, pool, routing, readNodes } = this.#options;
    const now = platform.nowMs();
    if (now - this.#rereadAt < rereadMs) return false;
    this.#rereadAt = now;
    const nodes = readNodes();
    if (!pool.update(nodes)) return false;
    routing.addNodes(nodes.map(({ node }) => nodeId(node)));
    this.onDisconnected();
    return true;
  }

  /**
   * Checks whether a "no majority" refusal came from an outdated node. A node that was cut off while its
   * replicas moved still counts members that have left. Returns true if cluster.json no longer lists one of
   * `replicas` or has news of them, and has another node to ask.
   */
  findNewerNodes(replicas: readonly NodeId[], outdated: readonly NodeId[]): boolean {
    const { pool, routing, readNodes } = this.#options;
    const listed = readNodes();
    const names = listed.map(({ node }) => nodeId(node));
    const canAsk = (node: NodeId) =>
      !outdated.includes(node) && pool.reachabilityOf(node) !== 'down';
    const areAllListed = replicas.every((node) => names.includes(node));
    if (areAllListed && replicas.some(canAsk)) return false;
    // If this client can reach none of the other replicas, they may have joined since it read the file.
    if (!pool.update(listed) && areAllListed) return false;
    if (!names.some(canAsk)) return false;
    routing.addNodes(names);
    return true;
  }

  /** Asks for the members unless that was done recently. Never rejects. */
  async refresh(timeoutMs: number, ageMsMax = freshMs): Promise<void> {
    if (this.#options.platform.nowMs() - this.#refreshedAt >= ageMsMax)
      await this.#askForMembers(null, timeoutMs);
  }

  /**
   * Updates the members from any response that contains them, including responses to the caller's own
   * queries.
   */
  learnMembers({ index, row }: ControlState): void {
    const { platform, pool, routing, onMembersChanged } = this.#options;
    this.#refreshedAt = platform.nowMs();
    const nodes = row.members.map(({ node }) => node);
    if (!routing.learnMembers(index, nodes)) return;
    pool.setMembers(row.members.map(addressOf));
    onMembersChanged();
  }

  #askForTopology(node: NodeId): void {
    const { pool, routing } = this.#options;
    if (this.#askedForTopology.has(node)) return;
    this.#askedForTopology.add(node);
    void this.#ask({ kind: 'topology' }, node, queryMs).then((result) => {
      this.#askedForTopology.delete(node);
      if (result?.kind !== 'topology' || routing.isLearned) return;
      routing.learn(result.topology);
      if (!routing.hasMembers) pool.learn(result.topology.members.map(addressOf));
    });
  }

  /** Asks `node` for the members, or any node if it is null. Does nothing while the same query is pending. */
  async #askForMembersOnce(node: NodeId | null): Promise<void> {
    if (this.#askedForMembers.has(node)) return;
    this.#askedForMembers.add(node);
    await this.#askForMembers(node, queryMs);
    this.#askedForMembers.delete(node);
    if (node === null) this.#askedAt = this.#options.platform.nowMs();
  }

  async #askForMembers(node: NodeId | null, timeoutMs: number): Promise<void> {
    await this.#ask({ kind: 'control' }, node, timeoutMs);
  }

  /** null when there was no response. */
  #ask(operation: NodeQuery, via: NodeId | null, timeoutMs: number): Promise<Success | null> {
    const group = operation.kind === 'control' ? controlGroup : null;
    const options = { operation, consistency: 'one', group, via, timeoutMs } as const;
    return this.#options.submit(options).catch(() => null);
  }
}

function addressOf({ node, addresses, publicKey }: Member): NodeAddress {
  return { node, address: addresses.client, publicKey };
}
