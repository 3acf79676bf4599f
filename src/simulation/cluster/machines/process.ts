// The process that a simulated machine runs: the real node and its host (src/core, src/database/host) on a
// simulated disk and network. It refuses to start as a real node does: a wiped or damaged disk must
// not vote.

import type { Bootstrap, ListedMembers, NodeOptions } from '../../../core/contract.ts';
import type { Member } from '../../../core/model/control-row.ts';
import {
  type ConnectionId,
  type Incarnation,
  incarnation as incarnationOf,
  type NodeId,
  type StorageId,
} from '../../../core/model/ids.ts';
import type { Bounds } from '../../../core/model/limits.ts';
import { seededRandom } from '../../../core/model/random.ts';
import type { Recovered } from '../../../core/model/records.ts';
import { Node } from '../../../core/node.ts';
import { PbftNode, type PbftNodeOptions } from '../../../core/pbft-node.ts';
import { type Forge, PbftForge } from '../../../database/faults/byzantine.ts';
import { FaultyTransport, type Timer } from '../../../database/faults/faulty-transport.ts';
import { type DrivenNode, Host } from '../../../database/host/host.ts';
import { Peers } from '../../../database/host/peers.ts';
import type { Storage, TransportEvents } from '../../../foundation/io.ts';
import { isOldCopy } from '../../../foundation/wire/json-file.ts';
import { hashText } from '../../../foundation/wire/key-hash.ts';
import {
  type SealOptions,
  Seals,
  StateDigest,
  signingKeyOf,
} from '../../../foundation/wire/seals.ts';
import type { MachineView, Observer } from '../observers/observers.ts';
import { type SimulatedDisk, SimulatedDiskError } from './disk.ts';
import type { Endpoint } from './endpoint.ts';
import { openSimulatedStorage } from './storage.ts';

/** Holds back what arrives while the process is paused, as the buffers of its sockets would. */
class Gate implements TransportEvents {
  readonly #inner: TransportEvents;
  #held: (() => void)[] | null = null;

  constructor(inner: TransportEvents) {
    this.#inner = inner;
  }

  close(): void {
    this.#held ??= [];
  }

  /** Delivers everything that was held back. */
  open(): void {
    const held = this.#held ?? [];
    this.#held = null;
    for (const pass of held) pass();
  }

  onPeerFrame(frame: Uint8Array, connection: string): void {
    this.#pass(() => this.#inner.onPeerFrame(frame, connection));
  }

  onClientFrame(frame: Uint8Array, connection: ConnectionId): void {
    this.#pass(() => this.#inner.onClientFrame(frame, connection));
  }

  onPeerConnected(peer: NodeId): void {
    this.#pass(() => this.#inner.onPeerConnected(peer));
  }

  onPeerDisconnected(peer: NodeId): void {
    this.#pass(() => this.#inner.onPeerDisconnected(peer));
  }

  onDrop(reason: string, detail: string): void {
    this.#pass(() => this.#inner.onDrop(reason, detail));
  }

  #pass(deliver: () => void): void {
    if (this.#held === null) deliver();
    else this.#held.push(deliver);
  }
}

/** Wraps the node so that its inputs and outputs are reported to the observer. */
function observed(
  node: DrivenNode,
  machine: MachineView,
  observer: Required<Observer>,
): DrivenNode {
  return {
    step(input) {
      observer.onInput(machine, input);
      node.step(input);
      observer.onStepped(machine);
    },
    takeReady() {
      const ready = node.takeReady();
      observer.onReady(machine, ready);
      return ready;
    },
    takeReleasable: () => node.takeReleasable(),
    get wantsMembers() {
      return node.wantsMembers;
    },
    get removed() {
      return node.removed;
    },
    get hasOutput() {
      return node.hasOutput;
    },
  };
}

/** The options that stay the same across restarts of a machine. */
export interface ProcessOptions {
  readonly name: NodeId;
  readonly storageId: StorageId;
  readonly bootstrap: Bootstrap;
  readonly bounds: Bounds;
  /** Set if the cluster runs PBFT. */
  readonly pbft?: Pick<PbftNodeOptions, 'pbftBounds'> & Pick<SealOptions, 'verify'>;
  readonly seed: string;
  /** Reads the cluster file. */
  readonly readMembers: () => ListedMembers;
  readonly disk: SimulatedDisk;
  readonly observer: Required<Observer>;
}

interface OpenDisk {
  readonly incarnation: Incarnation;
  readonly storage: Storage;
  readonly recovered: Recovered;
}

export interface Process {
  readonly node: Node | PbftNode;
  readonly host: Host;
  readonly gate: Gate;
  readonly endpoint: Endpoint;
  readonly transport: FaultyTransport;
  readonly storage: Storage;
}

/** Opens the disk and increments its incarnation. Rejects with the same errors as the real storage. */
export async function openDisk({ disk, storageId }: ProcessOptions): Promise<OpenDisk> {
  const { identity, failure } = disk;
  if (failure !== null) throw failure;
  if (identity === null || identity.storageId !== storageId) {
    const message = `the directory is not the storage ${storageId} that the cluster expects`;
    throw new SimulatedDiskError(identity === null ? 'storage-wiped' : 'storage-foreign', message);
  }
  const counts = { incarnation: identity.incarnation, stops: 0 };
  if (isOldCopy(counts, { incarnation: disk.starts, stops: 0 }))
    throw new SimulatedDiskError('storage-restored', 'the directory is an old copy');
  disk.backUp();
  const incarnation = incarnationOf(identity.incarnation + 1);
  disk.starts = incarnation;
  disk.identity = { storageId, incarnation };
  const storage = await openSimulatedStorage(disk);
  try {
    return { incarnation, storage, recovered: await storage.recover() };
  } catch (error) {
    await storage.close();
    throw error;
  }
}

interface StartOptions {
  /** The members from the cluster file, including this machine. */
  readonly members: readonly Member[];
  readonly opened: OpenDisk;
  readonly machine: MachineView;
  readonly endpoint: Endpoint;
  readonly timer: Timer;
  readonly wallMs: () => number;
  readonly aheadMs: () => number;
  readonly onWork: () => void;
  readonly onFatal: (error: unknown) => void;
}

interface CreatedNode {
  readonly node: Node | PbftNode;
  /** Forges the node's messages while it is corrupt. */
  readonly forge?: Forge;
}

function createNode({ pbft }: ProcessOptions, options: NodeOptions): CreatedNode {
  const { clusterId, pbft: members } = options.bootstrap;
  if (members === undefined) return { node: new Node(options) };
  const { self } = options;
  const seals = new Seals({ clusterId, members, key: signingKeyOf(self), ...pbft });
  const newDigester = () => new StateDigest();
  const node = new PbftNode({ ...options, ...pbft, seals, newDigester });
  return { node, forge: new PbftForge(seals, self) };
}

/** Creates the node and its host. Nothing runs yet. */
export function createProcess(options: ProcessOptions, start: StartOptions): Process {
  const { name: self, storageId, bootstrap, observer } = options;
  const { opened, machine, endpoint, members, onWork, onFatal } = start;
  const { incarnation, recovered, storage } = opened;
  const { node, forge } = createNode(options, {
    self,
    storageId,
    incarnation,
    bootstrap,
    members,
    recovered,
    seed: `${options.seed}/${incarnation}`,
    bounds: options.bounds,
    hash: hashText,
    wallMs: start.wallMs(),
    counters: () => ({}),
  });
  const transport = new FaultyTransport({
    inner: endpoint,
    self,
    members,
    clusterId: bootstrap.clusterId,
    latencies: bootstrap.latencies,
    timer: start.timer,
    random: seededRandom(`${options.seed}/${incarnation}/faults`),
    ...(forge && { forge }),
  });
  const host = new Host({
    node: observed(node, machine, observer),
    storage,
    transport,
    trace: { event: () => undefined },
    wallMs: start.wallMs,
    aheadMs: start.aheadMs,
    counters: { drop: (reason) => observer.onDrop(machine, reason) },
    peers: new Peers(members),
    // Plans do not scale the messages of PBFT to a small frame.
    ...(node instanceof Node && { frameBytesMax: options.bounds.nodeFrameBytesMax }),
    readMembers: options.readMembers,
    identity: { clusterId: bootstrap.clusterId, self, storageId, incarnation },
    onWork,
    onFatal,
  });
  return { node, host, gate: new Gate(transport.attach(host)), endpoint, transport, storage };
}
