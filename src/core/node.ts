// A node as one machine without I/O, driven by the real runtime and by the simulator. Inputs go in through
// `step`, and `takeReady` returns everything that the host must do (contract.ts). This file connects the
// parts and passes inputs to them:
//
//   request ─► calls/router ─► writes · reads · tentative writes · forwarding ─► a replica's raft machine
//   message ─► the group's raft machine ─► committed entries ─► calls/applier ─► answers
//   tick    ─► raft machines that are awake, deadlines, retries, rebalancing/

import { Administration, Leases } from './calls/administration.ts';
import { Applier } from './calls/applier.ts';
import { type Call, Calls } from './calls/calls.ts';
import { Confirmations } from './calls/confirmations.ts';
import { ForwardArrivals, Forwarding } from './calls/forwarding.ts';
import { Heaps } from './calls/heaps.ts';
import { Holds } from './calls/holds.ts';
import { Load } from './calls/load.ts';
import { Reads, Turns } from './calls/reads.ts';
import { Router } from './calls/router.ts';
import { StatusQueries } from './calls/status-queries.ts';
import { TentativeWrites } from './calls/tentative-writes.ts';
import { TransactionCalls } from './calls/transaction-calls.ts';
import { Watches } from './calls/watches.ts';
import { AllReplicas, Expirations, Writes } from './calls/writes.ts';
import { ClusterTime, HybridClock } from './clocks/hlc.ts';
import type { Input, NodeOptions, Ready } from './contract.ts';
import type { PeerMessage } from './messages.ts';
import { assertNever } from './model/assert.ts';
import { hasFeature, type Supports } from './model/control-row.ts';
import type { GroupId, LogIndex, NodeId, NodeProcess } from './model/ids.ts';
import { latencyMsOfLink } from './model/latencies.ts';
import { limits } from './model/limits.ts';
import { seededRandom } from './model/random.ts';
import type { NodeStatus } from './model/status.ts';
import { LateMembers } from './raft/progress.ts';
import { Rebalancer } from './rebalancing/rebalancing.ts';
import { Announcements } from './replicas/announcements.ts';
import { Durability, Outbox, StateSaver } from './replicas/durability.ts';
import { newStarts, ReplicaFactory } from './replicas/factory.ts';
import { KnownLeases } from './replicas/known-leases.ts';
import { PreferredLeaders } from './replicas/leadership.ts';
import { Detector, Liveness } from './replicas/liveness.ts';
import { type Replica, Replicas } from './replicas/replica.ts';

/** Every tenth heartbeat carries this node's clock to the peers. */
const heartbeatsPerClock = 10;

/** Creates the parts that most of a node shares, and those that implement the consistency levels. */
function createParts(node: NodeOptions) {
  const { self, members, bounds = limits } = node;
  const replicas = new Replicas();
  const outbox = new Outbox();
  const durability = new Durability();
  const clock = new HybridClock();
  clock.wallMs = node.wallMs;
  const liveness = new Liveness(
    self,
    members.map((member) => member.node),
  );
  const time = new ClusterTime(clock, () => liveness.peers);
  const calls = new Calls(outbox, liveness, bounds, clock);
  // A joining node has no control state yet. The initial level is safe, because levels never decrease.
  const supports: Supports = (feature) =>
    hasFeature(replicas.controlRow?.featureLevel ?? node.bootstrap.featureLevel, feature);
  const { latencies = [] } = node.bootstrap;
  const latencyMsTo = (to: NodeId) =>
    latencyMsOfLink(latencies, replicas.controlRow?.members ?? members, { from: self, to });
  const shared = { self, node, replicas, outbox, durability, clock, time, liveness, calls, bounds };
  const holds = new Holds(calls);
  const saver = new StateSaver(shared);
  const allReplicas = new AllReplicas(calls, liveness);
  const writes = new Writes(calls, allReplicas, liveness, clock, time, bounds, supports);
  const confirmations = new Confirmations({ ...shared, supports, latencyMsTo });
  const reads = new Reads({ ...shared, writes, allReplicas, confirmations });
  return {
    ...shared,
    supports,
    lateMembers: new LateMembers(() => calls.now, latencyMsTo),
    latencyMsTo,
    knownLeases: new KnownLeases(replicas, time),
    saver,
    heaps: new Heaps(liveness),
    load: new Load(),
    holds,
    allReplicas,
    writes,
    confirmations,
    reads,
    turns: new Turns(calls, reads),
    administration: new Administration(calls, liveness),
    tentativeWrites: new TentativeWrites({ ...shared, holds, supports }),
    transactions: new TransactionCalls({ ...shared, writes, supports }),
    leases: new Leases(calls, reads, replicas, clock),
    watches: new Watches(calls, reads, replicas, bounds),
    expirations: new Expirations(replicas, clock, time, holds),
  };
}

export class Node {
  readonly #parts: ReturnType<typeof createParts>;
  readonly #detector: Detector;
  readonly #leadership: PreferredLeaders;
  readonly #announcements: Announcements;
  readonly #forwarding: Forwarding;
  readonly #forwardArrivals: ForwardArrivals;
  readonly #router: Router;
  readonly #status: StatusQueries;
  readonly #applier: Applier;
  readonly #rebalancer: Rebalancer;
  /** Replicas whose raft machine may have output. */
  #touched: Replica[] = [];
  /** Replicas whose timers are running. */
  readonly #awake = new Set<Replica>();
  /** The awake replicas that need a tick before the next heartbeat, because an election is due. */
  readonly #dueSoon = new Set<Replica>();
  #releasable: ReadonlyMap<GroupId, LogIndex> | null = null;
  #ticksSinceHeartbeat = 0;
  #heartbeats = 0;
  /**
   * How long an idle node may wait between two ticks, as computed at the previous tick. The limit depends on
   * the number of members. If it has shrunk since, a wait that the old limit allowed is still no stall.
   */
  #sleepTicks: number = limits.aliveTicks;

  constructor(options: NodeOptions) {
    const { self, incarnation, bootstrap, members, hash, counters } = options;
    const { records = () => ({ until: 0, text: '' }) } = options;
    const random = seededRandom(`${options.seed}/${self}`);
    const parts = createParts(options);
    const { replicas, durability, calls } = parts;
    const onTouched = (replica: Replica) => this.#touched.push(replica);
    const factory = new ReplicaFactory({ ...parts, random, onTouched });
    for (const replica of factory.createAll()) replicas.add(replica);
    const detector = new Detector({
      ...parts,
      incarnation,
      members: members.map(({ node }) => node),
      random: random.stream('membership'),
    });
    const executeHere = (call: Call) => this.#router.route(call);
    const forwarding = new Forwarding({ ...parts, incarnation, executeHere });
    const now = () => calls.now;
    this.#status = new StatusQueries({
      ...parts,
      incarnation,
      members,
      detector,
      now,
      counters,
      records,
    });
    const { partitions } = bootstrap.settings;
    this.#parts = parts;
    this.#detector = detector;
    this.#forwarding = forwarding;
    this.#forwardArrivals = new ForwardArrivals(options);
    this.#leadership = new PreferredLeaders(parts);
    this.#announcements = new Announcements(parts);
    this.#router = new Router({
      ...parts,
      hash,
      partitions,
      forwarding,
      status: this.#status,
    });
    this.#applier = new Applier({
      ...parts,
      onReads: (replica, output) => this.#rebalancer.onReads(replica, output),
      onRow: (row, index) => this.#rebalancer.onRow(row, index),
    });
    this.#rebalancer = new Rebalancer({
      ...parts,
      factory,
      detector,
      onCreated: (replica) => this.#activate(replica),
      onDropped: (replica) => this.#deactivate(replica),
      onStale: () => this.#leadership.transferAll(),
      onNodeChanged: (node) => this.#forwardArrivals.forget(node),
    });
    for (const record of newStarts(options.recovered)) durability.add(record);
    for (const replica of replicas.all) this.#activate(replica);
  }

  /** Processes one input. Its output is returned by the next takeReady. */
  step(input: Input): void {
    switch (input.kind) {
      case 'tick':
        this.#onTick(input.ticks, input.wallMs);
        return;
      case 'clock':
        this.#parts.clock.wallMs = input.wallMs + this.#parts.time.aheadMs;
        return;
      case 'advance':
        this.#onAdvance(input.aheadMs);
        return;
      case 'message':
        this.#onMessage(input.from, input.message);
        return;
      case 'request': {
        const caller = { kind: 'client', connection: input.connection } as const;
        this.#router.onRequest(caller, input.request);
        return;
      }
      case 'persisted':
        for (const replica of this.#parts.durability.onPersisted(input.number)) replica.touch();
        return;
      case 'state-saved':
        this.#releasable =
          this.#parts.saver.onSaved(input.number, input.synced) ?? this.#releasable;
        return;
      case 'peer-up':
        this.#onPeerUp(input.peer, input);
        return;
      case 'peer-down':
        this.#parts.liveness.down(input.peer);
        this.#onLeaderLost(input.peer);
        this.#detector.onPeerDown(input.peer);
        return;
      case 'members':
        this.#rebalancer.onListed(input.listed);
        return;
      case 'removed':
        this.#rebalancer.onRemoved();
        return;
      case 'memory':
        this.#parts.heaps.set(this.#parts.self, input.pressure);
        return;
      case 'drain':
        this.#router.draining = true;
        this.#leadership.startDraining();
        this.#parts.calls.expireAll('change');
        this.#parts.calls.expireAll('holder');
        return;
      default:
        assertNever(input);
    }
  }

  /** Everything that the host must do now. */
  takeReady(): Ready {
    while (this.#touched.length > 0) {
      const batch = this.#touched;
      this.#touched = [];
      for (const replica of batch) replica.isTouched = false;
      for (const replica of batch) this.#processOutput(replica);
    }
    const persist = this.#parts.durability.seal();
    const addressBook = this.#rebalancer.takeAddressBook();
    const state = this.#parts.saver.take();
    const { messages, replies, events, decisions } = this.#parts.outbox.take();
    return { persist, state, addressBook, messages, replies, events, decisions };
  }

  /** The index up to which each log may be removed, or null if nothing has changed since the last call. */
  takeReleasable(): ReadonlyMap<GroupId, LogIndex> | null {
    const releasable = this.#releasable;
    this.#releasable = null;
    return releasable;
  }

  /** False when takeReady would return nothing, for example after a heartbeat of an idle peer. */
  get hasOutput(): boolean {
    const isQuiet = this.#parts.outbox.isEmpty && this.#parts.durability.isEmpty;
    return this.#touched.length > 0 || !isQuiet || this.#rebalancer.hasNews;
  }

  /** The number of requests that wait for a response. */
  get openCalls(): number {
    return this.#parts.calls.open;
  }

  /** How many ticks the host may wait before the next one, if there is no other input. */
  get restingTicks(): number {
    const { calls, saver, transactions, liveness } = this.#parts;
    if (transactions.isBusy || this.#router.draining) return 1;
    const isBusy =
      calls.open > 0 || saver.pending || this.#awake.size > 0 || this.#rebalancer.isBusy;
    const longest = isBusy ? limits.heartbeatTicks : liveness.heartbeats.aliveTicks;
    let ticks = Math.min(longest, this.#detector.restingTicks, calls.restingTicks);
    for (const { raft } of this.#dueSoon) ticks = Math.min(ticks, raft.restingTicks);
    return ticks;
  }

  /** After `drain`: true when this node leads no group that another node could lead. */
  get drained(): boolean {
    return this.#router.draining && this.#leadership.drained && this.#parts.calls.open === 0;
  }

  /** True when this node is no longer a member of the cluster. Its process must end. */
  get removed(): boolean {
    return this.#rebalancer.isRemoved;
  }

  /** True when the host should read the cluster file again, and pass its members as an input. */
  get wantsMembers(): boolean {
    return this.#rebalancer.wantsMembers;
  }

  /** The response to the query `status`. */
  status(): NodeStatus {
    return this.#status.status();
  }

  /** For observers of this node. */
  replica(group: GroupId): Replica | undefined {
    return this.#parts.replicas.get(group);
  }

  #activate(replica: Replica): void {
    this.#awake.add(replica);
    replica.touch();
    // Tell the group which peers are not connected. Otherwise its leader would wait for them to catch up, and
    // the idle group could never stop its timers.
    for (const peer of this.#parts.liveness.peers) {
      if (!this.#parts.liveness.connected(peer)) replica.raft.onPeerDown(peer);
    }
    const { machine } = replica;
    if (machine.kind !== 'data') return;
    this.#parts.clock.raise(machine.partition.hlc);
    this.#parts.tentativeWrites.adopt(replica, machine.journal);
  }

  #deactivate(replica: Replica): void {
    this.#onFollowing(replica);
    this.#awake.delete(replica);
    this.#dueSoon.delete(replica);
  }

  #processOutput(replica: Replica): void {
    if (replica.dropped) return;
    const { configuration, index } = replica.point;
    for (;;) {
      const output = replica.raft.takeOutput();
      if (output === null) break;
      this.#applier.carryOut(replica, output);
    }
    if (replica.point.configuration !== configuration) this.#rebalancer.onStep();
    if (replica.hasLeftGroup || !replica.raft.isLeader) this.#onFollowing(replica);
    else if (replica.appliedIndex !== index) this.#parts.watches.onState(replica);
    this.#leadership.observe(replica);
    const { isQuiet, restingTicks } = replica.raft;
    if (isQuiet) this.#awake.delete(replica);
    else this.#awake.add(replica);
    if (!isQuiet && restingTicks < limits.heartbeatTicks) this.#dueSoon.add(replica);
    else this.#dueSoon.delete(replica);
  }

  /** Ends the work that this node did as the group's leader. */
  #onFollowing(replica: Replica): void {
    const { calls, turns, transactions, watches } = this.#parts;
    watches.onFollowing(replica);
    if (replica.dropped || replica.hasLeftGroup) calls.onRemoved(replica);
    else calls.onFollowing(replica);
    turns.onFollowing(replica);
    transactions.onFollowing(replica);
  }

  /**
   * Applies a jump of the cluster's clock. Election and request timeouts count ticks, so they are not
   * affected.
   */
  #onAdvance(aheadMs: number): void {
    const { clock, time, leases } = this.#parts;
    const byMs = aheadMs - time.aheadMs;
    clock.wallMs += byMs;
    time.aheadMs = aheadMs;
    time.landedMs = clock.wallMs;
    leases.advance(Math.floor(byMs / limits.tickMs));
  }

  get #physicalMs(): number {
    return this.#parts.clock.wallMs - this.#parts.time.aheadMs;
  }

  #onTick(ticks: number, wallMs: number): void {
    this.#parts.clock.wallMs = wallMs + this.#parts.time.aheadMs;
    this.#parts.time.tick(ticks);
    // If more time has passed than the node planned to sleep, this process has stalled. Do not count the
    // excess as silence of the peers, because their messages may be waiting unread.
    const sleepTicks = Math.max(this.#sleepTicks, this.#parts.liveness.heartbeats.aliveTicks);
    const observedTicks = Math.min(ticks, sleepTicks);
    for (const peer of this.#parts.liveness.tick(observedTicks)) this.#onLeaderLost(peer);
    const raftTicks = Math.min(ticks, limits.lateTicksMax);
    for (const replica of [...this.#awake]) {
      replica.raft.tick(raftTicks);
      replica.touch();
    }
    this.#detector.tick(ticks, sleepTicks);
    this.#parts.calls.advance(ticks);
    this.#forwarding.tick(ticks);
    this.#parts.tentativeWrites.tick(ticks);
    this.#parts.transactions.tick(ticks);
    this.#parts.turns.tick();
    this.#parts.confirmations.tick();
    this.#parts.holds.tick();
    this.#parts.expirations.tick(ticks);
    this.#parts.leases.tick(observedTicks);
    this.#leadership.tick(ticks, this.#rebalancer.isBusy);
    this.#rebalancer.tick(observedTicks);
    this.#announcements.tick(ticks);
    this.#parts.saver.tick(ticks);
    this.#parts.durability.tick(observedTicks);
    this.#sendHeartbeats(ticks);
    this.#sleepTicks = this.#parts.liveness.heartbeats.aliveTicks;
  }

  #sendHeartbeats(ticks: number): void {
    this.#ticksSinceHeartbeat += ticks;
    if (this.#ticksSinceHeartbeat < this.#parts.liveness.heartbeats.aliveTicks) return;
    this.#ticksSinceHeartbeat = 0;
    // Only some heartbeats carry the clock. All the rest have identical bytes, which lets the host encode
    // them once and reuse the frame.
    const wallMs = this.#physicalMs;
    const alive: PeerMessage =
      this.#heartbeats % heartbeatsPerClock === 0 ? { kind: 'alive', wallMs } : { kind: 'alive' };
    this.#heartbeats += 1;
    const { self, liveness, heaps, outbox } = this.#parts;
    const pressure = heaps.pressureOf(self);
    const message = pressure === 'none' ? alive : { ...alive, pressure };
    for (const peer of liveness.peers) outbox.send(peer, message);
  }

  #onMessage(from: NodeId, message: PeerMessage): void {
    if (this.#parts.liveness.heard(from)) this.#onPeerBack(from);
    switch (message.kind) {
      case 'alive':
        if (message.wallMs !== undefined) this.#parts.time.heard(from, message.wallMs);
        this.#parts.heaps.set(from, message.pressure ?? 'none');
        this.#detector.heard(from);
        return;
      case 'membership':
        this.#detector.onMessage(from, message.message);
        return;
      case 'group': {
        const replica = this.#rebalancer.replicaFor(message.group, message.message);
        if (!replica) return;
        replica.raft.step(from, message.message);
        replica.touch();
        this.#parts.allReplicas.check(replica);
        return;
      }
      case 'forward': {
        if (!this.#forwardArrivals.admit(from, message.request.id, message.to)) return;
        const { request, isUncounted } = message;
        this.#router.onRequest({ kind: 'node', node: from, isUncounted }, request);
        return;
      }
      case 'confirm':
      case 'confirmed':
        this.#parts.confirmations.onMessage(from, message);
        return;
      case 'forwarded':
        this.#parts.clock.raise(message.reply.time);
        this.#forwarding.onReply(message.reply);
        return;
      case 'propose-merge': {
        const replica = this.#parts.replicas.get(message.group);
        if (replica) this.#parts.tentativeWrites.propose(replica, message.writes);
        return;
      }
      case 'propose-watermark':
      case 'announce-start':
        this.#announcements.onMessage(from, message);
        return;
      case 'transaction':
        this.#parts.transactions.onMail(message);
        return;
      case 'address-book':
      case 'ask-standing':
      case 'not-a-member':
      case 'ask-release':
      case 'released':
      case 'report-released':
        this.#rebalancer.onMessage(from, message);
        return;
      // Only sent between the nodes of a PBFT cluster.
      case 'pbft':
        return;
      default:
        assertNever(message);
    }
  }

  #onPeerUp(peer: NodeId, { storageId, incarnation }: NodeProcess): void {
    if (this.#parts.liveness.up(peer, { storageId, incarnation })) this.#onLeaderLost(peer);
    const wallMs = this.#physicalMs;
    this.#parts.outbox.send(peer, { kind: 'alive', wallMs });
    this.#onPeerBack(peer);
    this.#rebalancer.onPeerUp(peer);
    this.#detector.onPeerUp(peer, incarnation);
  }

  /** The peer probably leads no group any more, so its followers may campaign. */
  #onLeaderLost(peer: NodeId): void {
    this.#forwarding.onPeerDown(peer);
    for (const replica of this.#parts.replicas.all) {
      replica.raft.onPeerDown(peer, this.#leadership.isNext(replica));
      replica.touch();
    }
    for (const replica of this.#parts.replicas.all) this.#parts.allReplicas.check(replica);
  }

  #onPeerBack(peer: NodeId): void {
    for (const replica of this.#parts.replicas.all) {
      replica.raft.onPeerUp(peer);
      replica.touch();
    }
    this.#leadership.campaign();
  }
}
