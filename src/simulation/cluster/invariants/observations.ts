// Translates what the simulator reports into what invariants need: how a replica changed, and which
// response belongs to which request. This is computed once for all invariants.

import type { Input, Ready } from '../../../core/contract.ts';
import type { Control } from '../../../core/control/control.ts';
import type { Journal } from '../../../core/data/journal.ts';
import type { Partition } from '../../../core/data/partition.ts';
import type { ConnectionId, GroupId, LogIndex, NodeId } from '../../../core/model/ids.ts';
import { controlGroup, groupId } from '../../../core/model/ids.ts';
import type { Request, Result } from '../../../core/model/operation.ts';
import type { Recovered } from '../../../core/model/records.ts';
import type { RaftView } from '../../../core/raft/contract.ts';
import type { Raft } from '../../../core/raft/raft.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';
import {
  combine,
  type EndReason,
  type MachineView,
  type Observer,
  observerHooks,
} from '../observers/observers.ts';

/** A replica as the invariants see it. */
export interface ReplicaView {
  readonly group: GroupId;
  /** Applied index of the state. Raft may be ahead of it until the next Ready. */
  readonly appliedIndex: LogIndex;
  readonly raft: Pick<Raft, 'role' | 'term' | 'view' | 'termAt' | 'entriesBetween'>;
  readonly machine:
    | {
        readonly kind: 'data';
        readonly partition: Pick<
          Partition,
          'read' | 'peek' | 'hasMerged' | 'hash' | 'conflictRows' | 'transactions' | 'changes'
        >;
        readonly journal: Pick<Journal, 'pendingCount' | 'pending'>;
      }
    | { readonly kind: 'control'; readonly control: Pick<Control, 'row' | 'locks'> };
}

export interface ReplicaChange {
  /** The previous view, or null if this is the first one since the node started. */
  readonly before: RaftView | null;
  readonly now: RaftView;
}

/** A request that a node has not answered yet. */
export interface ObservedRequest {
  readonly request: Request;
  /** The partition of the key or scan; null for queries about the node. */
  readonly group: GroupId | null;
  /** Did the node lead the group when the request arrived? If so, it responds from its own state. */
  readonly asLeader: boolean;
  /** Could the node's own replica serve reads? If not, it forwards even reads at `one`. */
  readonly asCopy: boolean;
  /** The highest index of the group that any node had committed when the request arrived. */
  readonly committed: number;
}

/**
 * An observer that is also notified of replica changes and responses. It throws a Violation when its rule
 * is broken.
 */
export interface Invariant extends Observer {
  /** Called when a running node creates a replica. */
  onReplicaCreated?(machine: MachineView, replica: ReplicaView): void;
  /** The node has dropped its replica. Comes before `onReplicaCreated` of a new one. */
  onReplicaDropped?(machine: MachineView, group: GroupId): void;
  /** The replica has changed. Comes before `onReady`. */
  onView?(machine: MachineView, replica: ReplicaView, change: ReplicaChange): void;
  /** Called after `onReady` when the node responds to a request of a client or another node. */
  onResponse?(machine: MachineView, asked: ObservedRequest, result: Result): void;
}

const invariantHooks: Readonly<Record<keyof Invariant, true>> = {
  ...observerHooks,
  onReplicaCreated: true,
  onReplicaDropped: true,
  onView: true,
  onResponse: true,
};

interface WatchOptions {
  readonly partitions: number;
  /** Highest index of the group that any node has committed. */
  readonly committed: (group: GroupId) => number;
  readonly invariants: readonly Invariant[];
}

interface Held {
  readonly replica: ReplicaView;
  view: RaftView | null;
}

interface Watched {
  readonly machine: MachineView;
  /** The replicas of the node, indexed by group. */
  readonly held: (Held | undefined)[];
  /** A scan of several partitions counts as a request for each. */
  readonly asked: Map<string, readonly ObservedRequest[]>;
}

export class Observations implements Observer {
  readonly #options: WatchOptions;
  readonly #nodes = new Map<NodeId, Watched>();
  readonly #all: Required<Invariant>;
  readonly onStartRefused: Required<Observer>['onStartRefused'];
  readonly onStepped: Required<Observer>['onStepped'];
  readonly onFault: Required<Observer>['onFault'];
  readonly onDrop: Required<Observer>['onDrop'];
  readonly onRecovery: Required<Observer>['onRecovery'];
  readonly onTick: Required<Observer>['onTick'];

  constructor(options: WatchOptions) {
    this.#options = options;
    this.#all = combine(options.invariants, invariantHooks);
    this.onStartRefused = this.#all.onStartRefused;
    this.onStepped = this.#all.onStepped;
    this.onFault = this.#all.onFault;
    this.onDrop = this.#all.onDrop;
    this.onRecovery = this.#all.onRecovery;
    this.onTick = this.#all.onTick;
  }

  onStart(machine: MachineView, recovered: Recovered): void {
    const held: (Held | undefined)[] = [];
    for (const replica of replicasOf(machine, this.#options.partitions)) {
      held[replica.group] = { replica, view: null };
    }
    this.#nodes.set(machine.name, { machine, held, asked: new Map() });
    this.#all.onStart(machine, recovered);
  }

  onEnd(machine: MachineView, how: EndReason): void {
    this.#nodes.delete(machine.name);
    this.#all.onEnd(machine, how);
  }

  onInput(machine: MachineView, input: Input): void {
    if (input.kind === 'request') {
      this.#addRequest(machine, nameOfClient(input.connection, input.request.id), input.request);
    } else if (input.kind === 'message' && input.message.kind === 'forward') {
      const { request } = input.message;
      this.#addRequest(machine, nameOfPeer(input.from, request.id), request);
    }
    // A peer with a new disk restarts its request ids, so forget its old requests.
    if (input.kind === 'peer-up') this.#forgetRequests(machine, nameOfPeer(input.peer, ''));
    this.#all.onInput(machine, input);
  }

  #forgetRequests({ name }: MachineView, prefix: string): void {
    const asked = this.#nodes.get(name)?.asked;
    for (const request of asked?.keys() ?? [])
      if (request.startsWith(prefix)) asked?.delete(request);
  }

  onReady(machine: MachineView, ready: Ready): void {
    const watched = this.#nodes.get(machine.name);
    if (watched === undefined) return;
    this.#compareViews(watched);
    this.#all.onReady(machine, ready);
    for (const { connection, reply } of ready.replies) {
      this.#onReply(watched, nameOfClient(connection, reply.id), reply.result);
    }
    for (const { to, message } of ready.messages) {
      if (message.kind !== 'forwarded') continue;
      this.#onReply(watched, nameOfPeer(to, message.reply.id), message.reply.result);
    }
  }

  #compareViews(watched: Watched): void {
    const { machine } = watched;
    for (let number = 0; number <= this.#options.partitions; number++) {
      const held = this.#currentReplica(watched, groupId(number));
      if (held === undefined) continue;
      const { replica, view: before } = held;
      const now = replica.raft.view();
      if (before !== null && isSame(before, now)) continue;
      held.view = now;
      this.#all.onView(machine, replica, { before, now });
    }
  }

  /** Replicas are created and dropped while a node runs. */
  #currentReplica({ machine, held }: Watched, group: GroupId): Held | undefined {
    const replica = machine.node?.replica(group);
    const known = held[group];
    if (known?.replica === replica) return known;
    if (known !== undefined) {
      held[group] = undefined;
      this.#all.onReplicaDropped(machine, group);
    }
    if (replica === undefined) return undefined;
    const created: Held = { replica, view: null };
    held[group] = created;
    this.#all.onReplicaCreated(machine, replica);
    return created;
  }

  #addRequest(machine: MachineView, name: string, request: Request): void {
    const watched = this.#nodes.get(machine.name);
    // If the network delivers a request twice, keep the first copy, and check the response against that.
    if (watched === undefined || watched.asked.has(name)) return;
    const { partitions, committed } = this.#options;
    const observe = (group: GroupId | null): ObservedRequest => {
      const replica = group === null ? undefined : watched.machine.node?.replica(group);
      return {
        request,
        group,
        asLeader: replica?.raft.view().role === 'leader',
        asCopy: replica !== undefined && !replica.hasLeftGroup && replica.isReadable(machine.name),
        committed: group === null ? 0 : committed(group),
      };
    };
    const own = observe(groupOf(request, partitions));
    const { operation } = request;
    const others = own.asLeader && operation.kind === 'scan' ? (operation.others ?? []) : [];
    // The node answers for these from its own state, whether it leads them or not.
    watched.asked.set(name, [own, ...others.map((each) => ({ ...observe(each), asLeader: true }))]);
  }

  #onReply(watched: Watched, name: string, result: Result): void {
    const [own, ...others] = watched.asked.get(name) ?? [];
    if (own === undefined) return;
    watched.asked.delete(name);
    const unserved = result.kind === 'scanned' ? result.unserved : undefined;
    const served = others.filter(({ group }) => unserved?.every((each) => each !== group));
    for (const asked of [own, ...served]) this.#all.onResponse(watched.machine, asked, result);
  }
}

/** The replicas of the node, in order of group. */
export function replicasOf({ node }: MachineView, partitions: number): readonly ReplicaView[] {
  const replicas: ReplicaView[] = [];
  for (let number = 0; number <= partitions; number++) {
    const replica = node?.replica(groupId(number));
    if (replica !== undefined) replicas.push(replica);
  }
  return replicas;
}

function groupOf({ operation }: Request, partitions: number): GroupId | null {
  if (operation.kind === 'scan' || operation.kind === 'pin' || operation.kind === 'delete-range')
    return operation.group;
  if (operation.kind === 'lease-renew' || operation.kind === 'observe') return controlGroup;
  return 'key' in operation ? groupOfKey(operation.key, partitions) : null;
}

function nameOfClient(connection: ConnectionId, id: number): string {
  return `client ${connection} ${id}`;
}

function nameOfPeer(node: NodeId, id: number | ''): string {
  return `node ${node} ${id}`;
}

function isSame(a: RaftView, b: RaftView): boolean {
  return (
    a.commitIndex === b.commitIndex &&
    a.appliedIndex === b.appliedIndex &&
    a.lastIndex === b.lastIndex &&
    a.term === b.term &&
    a.role === b.role &&
    a.votedFor === b.votedFor &&
    a.start.index === b.start.index &&
    a.configurationIndex === b.configurationIndex &&
    a.standing === b.standing
  );
}
