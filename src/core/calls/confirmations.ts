// Confirms the leadership of many partitions with one message to each peer, for a scan or a new watch of a
// prefix. As with ReadIndex, a majority of a partition's voters must still follow this node in its term after
// the request has arrived. No later leader can then have acknowledged a write before the request.

import type { Partition } from '../data/partition.ts';
import type { Confirmation } from '../messages.ts';
import { jointVote, votersOf, votingSetsOf } from '../model/configuration.ts';
import type { Supports } from '../model/control-row.ts';
import { type GroupId, type LogIndex, type NodeId, type Term, tick } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { Outbox } from '../replicas/durability.ts';
import type { Liveness } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';
import type { Call, Calls } from './calls.ts';

interface Options {
  readonly calls: Calls;
  readonly replicas: Replicas;
  readonly outbox: Outbox;
  readonly liveness: Liveness;
  readonly supports: Supports;
  readonly latencyMsTo: (node: NodeId) => number;
}

/** A partition that this node led when the request arrived. */
interface Claim {
  readonly replica: Replica;
  readonly term: Term;
  /** The read index. */
  readonly index: LogIndex;
  /** The nodes that have confirmed it, this one included. */
  readonly followers: NodeId[];
}

export class Round {
  readonly #claims = new Map<GroupId, Claim>();
  readonly #unconfirmed = new Set<Claim>();
  /** The peers that have yet to respond. */
  readonly awaited = new Set<NodeId>();

  constructor(replicas: readonly Replica[], liveness: Liveness) {
    for (const replica of replicas) {
      const { raft, point, group } = replica;
      // Until it has applied an entry of its own term, a leader does not know what was committed.
      if (!raft.isLeader || replica.hasLeftGroup || point.term !== raft.term) continue;
      const { term, commitIndex, configuration } = raft.view();
      const claim = { replica, term, index: commitIndex, followers: [] };
      this.#claims.set(group, claim);
      this.#unconfirmed.add(claim);
      this.confirm(liveness.self, group, term);
      for (const voter of votersOf(configuration))
        if (voter !== liveness.self && liveness.reachable(voter)) this.awaited.add(voter);
    }
  }

  get isPending(): boolean {
    return this.#unconfirmed.size > 0 && this.awaited.size > 0;
  }

  get claims(): Pick<Confirmation, 'groups' | 'terms'> {
    const terms = Array.from(this.#claims.values(), ({ term }) => term);
    return { groups: [...this.#claims.keys()], terms };
  }

  confirm(follower: NodeId, group: GroupId, term: Term | undefined): void {
    const claim = this.#claims.get(group);
    if (claim === undefined || !this.#unconfirmed.has(claim)) return;
    // A node leads each term in one process only, so this also rejects a response from before a restart.
    if (claim.term !== term) return;
    claim.followers.push(follower);
    const { raft } = claim.replica;
    const hasFollowed = (voter: NodeId) => claim.followers.includes(voter);
    const isWon = jointVote(votingSetsOf(raft.configuration), hasFollowed) === 'won';
    if (isWon && raft.isLeader && raft.term === term) this.#unconfirmed.delete(claim);
  }

  /** Returns the partition if its state has all writes of the prefix that were acknowledged before. */
  find(group: GroupId, prefix: string): { partition: Partition; index: LogIndex } | null {
    const claim = this.#claims.get(group);
    if (claim === undefined || this.#unconfirmed.has(claim)) return null;
    const { machine, appliedIndex, dropped } = claim.replica;
    if (dropped || machine.kind !== 'data' || appliedIndex < claim.index) return null;
    const { partition } = machine;
    const { locks } = partition.transactions;
    // Such a transaction may be acknowledged, but not carried out in this partition.
    if (!locks.isEmpty && locks.writersWith(prefix).length > 0) return null;
    return { partition, index: appliedIndex };
  }
}

/** A message may be lost. The partitions that are not confirmed by then are left to requests of their own. */
const roundTicks = 2 * limits.heartbeatTicks;

interface Open {
  readonly round: Round;
  readonly call: Call;
  /** The call waits for the state of this replica. */
  readonly replica: Replica;
  readonly endsAt: number;
}

export class Confirmations {
  readonly #options: Options;
  readonly #open = new Map<number, Open>();
  #rounds = 0;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Returns undefined while some nodes are too old to respond. */
  begin(call: Call, replica: Replica, groups: readonly GroupId[]): Round | undefined {
    const { calls, replicas, outbox, liveness, supports, latencyMsTo } = this.#options;
    if (!supports('sharedReads')) return undefined;
    const here = groups.flatMap((group) => replicas.get(group) ?? []);
    const round = new Round(here, liveness);
    this.#rounds += 1;
    const roundTripMs = 2 * Math.max(0, ...Array.from(round.awaited, (peer) => latencyMsTo(peer)));
    const endsAt = tick(calls.now + roundTicks + Math.ceil(roundTripMs / limits.tickMs));
    this.#open.set(this.#rounds, { round, call, replica, endsAt });
    const message = { kind: 'confirm', round: this.#rounds, ...round.claims } as const;
    for (const peer of round.awaited) outbox.send(peer, message);
    return round;
  }

  onMessage(from: NodeId, message: Confirmation): void {
    if (message.kind === 'confirm') this.#respond(from, message);
    else this.#onConfirmed(from, message);
  }

  tick(): void {
    for (const [number, { round, call, replica, endsAt }] of this.#open) {
      if (call.answered) this.#open.delete(number);
      if (call.answered || !round.isPending || endsAt > this.#options.calls.now) continue;
      round.awaited.clear();
      this.#options.calls.wake(replica, 'state', undefined);
    }
  }

  #respond(leader: NodeId, asked: Confirmation): void {
    const { replicas, outbox } = this.#options;
    const isFollowing = asked.groups.map((group, at) => {
      const raft = replicas.get(group)?.raft;
      return raft?.leader === leader && raft.term === asked.terms[at];
    });
    const groups = asked.groups.filter((_, at) => isFollowing[at]);
    const terms = asked.terms.filter((_, at) => isFollowing[at]);
    outbox.send(leader, { kind: 'confirmed', round: asked.round, groups, terms });
  }

  #onConfirmed(from: NodeId, { round: number, groups, terms }: Confirmation): void {
    const open = this.#open.get(number);
    if (open === undefined || open.call.answered) return;
    const { round, replica } = open;
    round.awaited.delete(from);
    for (const [at, group] of groups.entries()) round.confirm(from, group, terms[at]);
    if (!round.isPending) this.#options.calls.wake(replica, 'state', undefined);
  }
}
