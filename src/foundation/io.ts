// The interfaces through which a node uses the network, the disk and the clock. The real process and the
// simulator implement them.

import type { Member } from '../core/model/control-row.ts';
import type { ConnectionId, GroupId, Lane, LogIndex, NodeId } from '../core/model/ids.ts';
import type { NodeEvent, PersistBatch, Recovered, StateBatch } from '../core/model/records.ts';

/** The callbacks through which a transport reports received frames and changes of its connections. */
export interface TransportEvents {
  /** `connection` identifies the socket of the sender, for logs. */
  onPeerFrame(frame: Uint8Array, connection: string): void;
  onClientFrame(frame: Uint8Array, connection: ConnectionId): void;
  /** This node's connection to the peer's Raft socket is established and authenticated. */
  onPeerConnected(peer: NodeId): void;
  onPeerDisconnected(peer: NodeId): void;
  /** A frame or a connection was rejected or dropped. */
  onDrop(reason: string, detail: string): void;
}

export interface ClientFrame {
  readonly connection: ConnectionId;
  readonly frame: Uint8Array;
  /** Called if the frame cannot be delivered. */
  readonly onLost: () => void;
}

/**
 * Sends frames to other nodes and to clients. Frames can get lost, which is not an error. They are
 * delivered at most once, and in order for each peer and lane.
 */
export interface Transport {
  /** Opens the three server sockets and connects to every peer. Rejects with `port-busy`. */
  start(events: TransportEvents): Promise<void>;
  /**
   * Sets the nodes to communicate with, including this one. Can be called at any time. Connects to
   * new members, disconnects from removed ones, and reconnects to those with a new key or address.
   * Reports lost connections before it returns. Frames from other nodes, or from old keys, are
   * dropped. The addresses of this node's own sockets do not change.
   */
  setMembers(members: readonly Member[]): void;
  /** Drops the frame if the peer is not connected, or has too many unsent bytes. */
  sendToPeer(options: { peer: NodeId; lane: Lane; frame: Uint8Array }): void;
  sendToClient(options: ClientFrame): void;
  /**
   * Closes the socket for clients, which breaks their connections, or opens it again. The most recent call
   * wins.
   */
  acceptClients(isAccepting: boolean): Promise<void>;
  close(): Promise<void>;
}

/**
 * The durable storage of a node. There are two implementations: files and an embedded engine in
 * database/storage/, and a simulated disk that can lose unsynced writes in simulation/. Both pass the tests
 * in test/foundation/io/storage.contract.ts.
 */
export interface Storage {
  /**
   * Reads everything that is durable. Called once, before any write. A dropped group is found either
   * as it was before the drop, or completely dropped. Rejects with `storage-corrupt`.
   */
  recover(): Promise<Recovered>;
  /**
   * Resolves when this batch and all earlier ones are durable. Batches come in the order of their
   * `number`, even while earlier ones are still being written; they may then share a sync. If the
   * promise rejects, the node must stop.
   */
  persist(batch: PersistBatch): Promise<void>;
  /**
   * Resolves when the batch is in the engine, and on disk if `sync` is set. A batch is written
   * atomically, in the order of its `number`, and after the snapshots and drops of all earlier calls
   * of `persist`. Otherwise a late drop could delete the rows of a group that was created again.
   */
  saveState(batch: StateBatch): Promise<void>;
  /** The log entries up to these indexes are no longer needed, because the synced state has them. */
  release(applied: ReadonlyMap<GroupId, LogIndex>): Promise<void>;
  /** The size of the log, for monitoring. */
  readonly logBytes: number;
  /** How often the log was written and synced. */
  readonly logWrites: number;
  /** Completes the writes in progress and closes all files. */
  close(): Promise<void>;
}

/** The clock of a host. The state machine has no clock: the host passes time to it as ticks. */
export interface Clock {
  /** Milliseconds since the epoch. May jump. */
  wallMs(): number;
  /** Milliseconds since an arbitrary time, the same for all nodes of a machine. Never decreases. */
  monotonicMs(): number;
  /** Calls `callback` after about `ms` milliseconds. Returns a function that cancels the call. */
  after(ms: number, callback: () => void): () => void;
}

/**
 * Receives the events of a node. The real node writes them to a file, the simulator to its transcript.
 */
export interface Trace {
  event(event: NodeEvent): void;
}
