// The requests that this node works on. Each is answered exactly once. Until then it waits for one thing at a
// time, and all that wait are in one registry:
//
//   start ─► wait ─► it has happened: `next` answers the call, or lets it wait for the next thing
//              │
//              └───► it will not happen here, or the time is over: refused, as `endings` says
//
// A write, for example, waits for room in the log, for its entry, and with consistency `all` for the copies.

import type { HybridClock } from '../clocks/hlc.ts';
import type { ControlResult } from '../control/command-outcome.ts';
import type { ApplyResult } from '../data/partition.ts';
import type { Decided } from '../data/transactions.ts';
import type { Command } from '../model/command.ts';
import type { Entry } from '../model/configuration.ts';
import {
  type ConnectionId,
  type GroupId,
  type LogIndex,
  type NodeId,
  type Tick,
  tick,
} from '../model/ids.ts';
import { type Bounds, limits } from '../model/limits.ts';
import type { Refusal, Request, Result } from '../model/operation.ts';
import { nowhere, type Reach, type RefusalFacts, refuse } from '../model/refusal.ts';
import type { ProposeRefusal } from '../raft/contract.ts';
import type { Outbox } from '../replicas/durability.ts';
import { describeReach, hasQuorum, type Liveness, nameOf, reachOf } from '../replicas/liveness.ts';
import type { Replica } from '../replicas/replica.ts';
import { withUnresolvedAttempts } from './effects.ts';

/** Who receives the response: a client, or the node that forwarded the request. */
export type Caller =
  | { readonly kind: 'client'; readonly connection: ConnectionId }
  | { readonly kind: 'node'; readonly node: NodeId; readonly isUncounted?: boolean | undefined };

/** The result of an applied entry. null: it was not a command. */
type Outcome = ApplyResult | ControlResult | null;

/** The events that a call can wait for, each with the value that `next` receives when it happens. */
interface News {
  /** The write queue has room for another write. */
  readonly room: undefined;
  /** No snapshot holds back the write any more (holds.ts). */
  readonly hold: undefined;
  /** The entry with the index `id` is applied here. */
  readonly entry: { readonly entry: Entry; readonly outcome: Outcome };
  /** A write with consistency `one` is durable on this node. */
  readonly disk: undefined;
  /**
   * The heartbeat round `id` has confirmed that this node was the leader at this index; null if it failed.
   */
  readonly confirmation: LogIndex | null;
  /**
   * This replica has applied the log up to a read's index, and the open transactions that write the keys of
   * the read have ended.
   */
  readonly state: undefined;
  /** Every replica has applied a write. */
  readonly copies: undefined;
  /** Every replica has confirmed that it has applied the index of a read. */
  readonly proofs: undefined;
  /** No transaction uses the key or the lock. */
  readonly key: undefined;
  /** The entry that deletes the expired value of the key is applied. */
  readonly expiry: undefined;
  /** It is this client's turn to read and change a contended key (see `Turns` in reads.ts). */
  readonly turn: undefined;
  /** The transaction `id` is decided. */
  readonly decision: Decided;
  /** Another partition has carried out the transaction `id`, at this index if it is known. */
  readonly resolution: { readonly group: GroupId; readonly index?: LogIndex };
  /** A client has changed a key that is watched. */
  readonly change: undefined;
  /** A client has released a lock, or taken it. */
  readonly holder: undefined;
  /** A response to a forwarded request has arrived. */
  readonly answer: undefined;
}

type Event = keyof News;

/** The fields of a refusal, apart from the reachable replicas. `effect` defaults to 'none'. */
type Refused = Omit<RefusalFacts, 'reach' | 'effect'> & Partial<Pick<RefusalFacts, 'effect'>>;

/** The refusals that a caller gets when the event that its call waits for does not happen. */
interface Ending {
  /** The refusal if this node stops leading the group. If absent, the call keeps waiting. */
  readonly notLeading?: Refused;
  /**
   * The effect to report if this node leaves the group. If absent, the call gets the `notLeading` refusal.
   */
  readonly left?: Refusal['effect'];
  /**
   * The refusal at the deadline. If absent, the code that waits provides its own response in `atDeadline`.
   */
  readonly deadline?: Refused;
}

const keyInUse: Ending = {
  notLeading: {
    reason: 'not-leader',
    message: 'this node lost the leadership while a transaction was using the key',
  },
  deadline: {
    reason: 'timeout',
    message: 'a transaction has been using the key for the whole time',
  },
};

/** In these messages, `{reach}` is replaced by a description of the reachable replicas. */
const unconfirmed: Ending = {
  deadline: { reason: 'timeout', message: 'leadership was not confirmed in time: {reach}' },
};

const endings: { readonly [Each in Event]: Ending } = {
  room: { deadline: { reason: 'overloaded', message: 'too many writes are waiting on this node' } },
  hold: {
    notLeading: {
      reason: 'not-leader',
      message: 'this node lost the leadership during a snapshot',
    },
    deadline: { reason: 'overloaded', message: 'a snapshot was holding back writes' },
  },
  // Keep waiting after losing leadership: the next leader may commit the entry, and it is then applied here
  // too.
  entry: {
    left: 'unknown',
    deadline: {
      reason: 'timeout',
      effect: 'unknown',
      message: 'proposed, but not known to be committed: {reach}',
    },
  },
  disk: {
    deadline: {
      reason: 'timeout',
      effect: 'unknown',
      message: 'the disk did not confirm the write in time',
    },
  },
  confirmation: unconfirmed,
  state: unconfirmed,
  // Only a leader knows what the others have applied, so these two send the client to the new leader. The
  // session of a write keeps it from being executed again there.
  copies: {
    notLeading: {
      reason: 'not-leader',
      effect: 'unknown',
      message: 'this node lost the leadership before every replica had applied the write',
    },
  },
  proofs: {
    notLeading: {
      reason: 'not-leader',
      message: 'this node lost the leadership before every replica had answered',
    },
    left: 'none',
  },
  key: keyInUse,
  expiry: {
    notLeading: {
      reason: 'not-leader',
      message: 'this node lost the leadership while the value expired',
    },
    deadline: { reason: 'timeout', message: 'the expired value was not deleted in time: {reach}' },
  },
  turn: keyInUse,
  decision: {
    notLeading: {
      reason: 'not-leader',
      effect: 'unknown',
      message: 'this node lost the leadership before the transaction was decided',
    },
    deadline: {
      reason: 'timeout',
      effect: 'unknown',
      message: 'the transaction was not decided in time',
    },
  },
  resolution: {},
  change: {},
  holder: {
    notLeading: { reason: 'not-leader', message: 'this node no longer leads the control group' },
  },
  answer: {},
};

/** The events that can happen when an entry or a snapshot is applied. */
const stateEvents = ['state', 'key', 'expiry', 'turn', 'change', 'holder'] as const;
/**
 * A call keeps waiting for these events even after it was answered, for example with a timeout. If a write
 * with consistency `all` commits after that, the leader still tells the other replicas at once.
 */
const raftEvents: ReadonlySet<Event> = new Set(['entry', 'confirmation', 'state']);
/**
 * Events that only another client can cause. Calls that wait for them have a separate limit, so that they
 * cannot crowd out the requests that they are waiting for.
 */
const clientEvents: ReadonlySet<Event> = new Set(['turn', 'change', 'holder']);

export interface Wait<For extends Event> {
  readonly for: For;
  /** null if this node has no replica of the group. */
  readonly replica: Replica | null;
  /** The index of the entry, the number of the round, or the name of the transaction to wait for. */
  readonly id?: number | string;
  /** Checked when the event happens. If it returns false, the call keeps waiting. */
  readonly isOver?: () => boolean;
  /** Continues the call. Absent if the code that waits is notified in another way. */
  readonly next?: (news: News[For]) => void;
  /** Answers the call when the time is over. */
  readonly atDeadline?: () => void;
  /** Called once, when the call no longer waits, or this node no longer leads. */
  readonly onEnd?: (() => void) | undefined;
}

export class Call {
  readonly request: Request;
  readonly caller: Caller;
  deadline: Tick;
  /** Attempts forwarded to other nodes that may still take effect. */
  unresolved = 0;
  answered = false;
  /** True once the call has waited for another client, for example for a lock. */
  isPatient = false;
  /** True once the call is part of the load. A write that a snapshot holds back is routed twice. */
  isCounted = false;
  /** What the call waits for. Reset to null when it is answered, except for `raftEvents`. */
  waiting: Waiting | null = null;

  constructor(request: Request, caller: Caller, deadline: Tick) {
    this.request = request;
    this.caller = caller;
    this.deadline = deadline;
  }
}

interface Waiting {
  readonly call: Call;
  readonly wait: Omit<Wait<Event>, 'next'> & { readonly next?: (news: never) => void };
  readonly key: string | number;
  hasEnded: boolean;
}

export class Calls {
  readonly #outbox: Outbox;
  readonly #liveness: Liveness;
  readonly #clock: HybridClock;
  readonly #bounds: Pick<Bounds, 'pendingRequestsMax'>;
  readonly #byDeadline = new Map<number, Set<Call>>();
  /** A lower bound for the deadlines of all calls. */
  #nextDeadline = Number.POSITIVE_INFINITY;
  /** The calls that have started since the last tick. */
  #recent: Call[] = [];
  #now: Tick = tick(0);
  #open = 0;
  /** By replica, then by event and id; in the order of their arrival. */
  readonly #waiting = new Map<Replica | null, Map<string | number, Set<Waiting>>>();
  #patient = 0;

  constructor(
    outbox: Outbox,
    liveness: Liveness,
    bounds: Pick<Bounds, 'pendingRequestsMax'>,
    clock: HybridClock,
  ) {
    this.#clock = clock;
    this.#outbox = outbox;
    this.#liveness = liveness;
    this.#bounds = bounds;
  }

  get open(): number {
    return this.#open;
  }

  /** The number of open calls, without those that wait for other clients. */
  get working(): number {
    return this.#open - this.#patient;
  }

  /** How many ticks may pass at once without missing a deadline. */
  get restingTicks(): number {
    return Math.max(1, this.#nextDeadline - this.#now);
  }

  get now(): Tick {
    return this.#now;
  }

  start(caller: Caller, request: Request): Call {
    this.#clock.raise(request.seen);
    const ticks = Math.max(1, Math.ceil(request.timeoutMs / limits.tickMs));
    const call = new Call(request, caller, tick(this.#now + ticks));
    this.#schedule(call);
    this.#recent.push(call);
    this.#open += 1;
    return call;
  }

  /** Only the first response counts: several events may settle the same call. */
  answer(call: Call, result: Result): void {
    if (call.answered) return;
    call.answered = true;
    this.#unschedule(call);
    this.#open -= 1;
    const reply = {
      id: call.request.id,
      result: withUnresolvedAttempts(call, result),
      time: this.#clock.last,
    };
    if (call.caller.kind === 'client') this.#outbox.reply(call.caller.connection, reply);
    else this.#outbox.send(call.caller.node, { kind: 'forwarded', reply });
    if (call.isPatient) this.#patient -= 1;
    if (call.waiting !== null && raftEvents.has(call.waiting.wait.for)) end(call.waiting);
    else this.#stopWaiting(call);
  }

  /**
   * Refuses a call. `about` is the group's replica, or what is known of the group if it has no replica
   * here.
   */
  refuse(call: Call, about: Replica | Reach | null, refused: Refused): void {
    const reach = about !== null && 'raft' in about ? reachOf(about, this.#liveness) : about;
    this.answer(call, refuse({ effect: 'none', ...refused, reach: reach ?? nowhere }));
  }

  /** Refuses the call when this leader cannot reach a majority. */
  refuseWithoutQuorum(call: Call, replica: Replica): boolean {
    if (hasQuorum(replica, this.#liveness)) return false;
    this.refuse(call, replica, { reason: 'unavailable', message: this.#reachOf(replica) });
    return true;
  }

  /** Makes the call wait for an event, instead of whatever it was waiting for before. */
  wait<For extends Event>(call: Call, wait: Wait<For>): void {
    this.#stopWaiting(call);
    if (call.answered ? !raftEvents.has(wait.for) : this.#isRefused(call, wait.for)) {
      wait.onEnd?.();
      return;
    }
    const key = keyOf(wait.for, wait.id);
    const waiting: Waiting = { call, wait, key, hasEnded: false };
    call.waiting = waiting;
    let ofReplica = this.#waiting.get(wait.replica);
    if (ofReplica === undefined) {
      ofReplica = new Map();
      this.#waiting.set(wait.replica, ofReplica);
    }
    const same = ofReplica.get(key);
    if (same === undefined) ofReplica.set(key, new Set([waiting]));
    else same.add(waiting);
  }

  /** Proposes the command, and waits for its entry. Refuses the call when this node cannot. */
  propose<Of extends Outcome>(
    call: Call,
    replica: Replica,
    command: Command,
    next: { onApplied: (outcome: Of, index: LogIndex) => void; onEnd?: () => void },
  ): void {
    const { onApplied, onEnd } = next;
    const result = replica.propose(command);
    if (result.kind !== 'proposed') {
      this.#refuseProposal(call, replica, result);
      onEnd?.();
      return;
    }
    if (call.request.consistency === 'all') replica.raft.includeAll();
    this.wait(call, {
      for: 'entry',
      replica,
      id: result.index,
      next: ({ entry, outcome }) => {
        // If the entry has another term, the proposal was replaced and can never commit (Raft paper,
        // section 5.3).
        if (entry.term === result.term && outcome !== null) onApplied(outcome as Of, entry.index);
        else {
          const message = 'another leader took over before this was replicated';
          this.refuse(call, replica, { reason: 'not-leader', message });
        }
      },
      onEnd,
    });
  }

  /** Continues all calls that wait for this event. */
  wake<For extends Event>(
    replica: Replica,
    event: For,
    news: News[For],
    id?: number | string,
  ): void {
    const waiting = this.#waiting.get(replica)?.get(keyOf(event, id));
    if (waiting === undefined) return;
    for (const each of [...waiting]) {
      const { call, wait } = each;
      if (call.waiting !== each || wait.isOver?.() === false) continue;
      this.#stopWaiting(call);
      wait.next?.(news as never);
    }
  }

  /** The replica has applied more entries, or a snapshot. */
  onState(replica: Replica): void {
    for (const event of stateEvents) this.wake(replica, event, undefined);
  }

  /** Expires the calls whose entries a snapshot covers, because their outcome is not known here. */
  onSnapshotInstalled(replica: Replica): void {
    for (const { call, wait } of this.#waitingAt(replica)) {
      if (wait.for === 'entry' && Number(wait.id) <= replica.appliedIndex) this.expire(call);
    }
    this.onState(replica);
  }

  /**
   * Called when this node is not, or no longer, the group's leader. `only` limits it to the calls that wait
   * for that event.
   */
  onFollowing(replica: Replica, only?: Event): void {
    for (const each of this.#waitingAt(replica)) {
      if (only !== undefined && each.wait.for !== only) continue;
      const { notLeading } = endings[each.wait.for];
      // A call without a `notLeading` refusal keeps waiting, but `end` frees what it holds, such as its room
      // in the write queue. Its wait may never end, and would otherwise block the writes of other groups.
      if (notLeading === undefined) end(each);
      else this.refuse(each.call, replica, notLeading);
      if (raftEvents.has(each.wait.for)) this.shorten(each.call);
    }
  }

  /** Refuses the waiting calls when this node has left the group, because it will receive no more entries. */
  onRemoved(replica: Replica): void {
    for (const { call, wait } of this.#waitingAt(replica)) {
      const { left: effect, notLeading } = endings[wait.for];
      const message = `this node left ${nameOf(replica)} before the outcome was known`;
      if (effect !== undefined)
        this.refuse(call, replica, { reason: 'not-leader', effect, message });
      else if (notLeading !== undefined) this.refuse(call, replica, notLeading);
    }
    if (replica.dropped) this.#waiting.delete(replica);
  }

  /** Ends the calls that wait for this event as if they had timed out. Used when the node is stopping. */
  expireAll(event: Event): void {
    for (const replica of [...this.#waiting.keys()]) {
      for (const { call, wait } of this.#waitingAt(replica))
        if (wait.for === event) this.expire(call);
    }
  }

  /** Lets time pass and ends every call whose deadline was reached. */
  advance(ticks: number): void {
    this.#extendRecent(ticks);
    const until = this.#now + ticks;
    if (this.#byDeadline.size === 0) this.#now = tick(until);
    for (let now = this.#now + 1; now <= until; now++) {
      this.#now = tick(now);
      const due = this.#byDeadline.get(now);
      if (!due) continue;
      this.#byDeadline.delete(now);
      for (const call of due) this.expire(call);
    }
    if (this.#nextDeadline <= until) this.#nextDeadline = Math.min(...this.#byDeadline.keys());
  }

  /** Answers the call as if its time were over. */
  expire(call: Call): void {
    if (call.waiting === null) return;
    const { for: event, replica, atDeadline } = call.waiting.wait;
    const { deadline } = endings[event];
    if (atDeadline !== undefined) atDeadline();
    else if (deadline !== undefined) {
      const message = deadline.message.replace('{reach}', () => this.#reachOf(replica));
      this.refuse(call, replica, { ...deadline, message });
    }
  }

  #waitingAt(replica: Replica | null): readonly Waiting[] {
    const ofReplica = this.#waiting.get(replica);
    if (ofReplica === undefined || ofReplica.size === 0) return [];
    return [...ofReplica.values()].flatMap((each) => [...each]);
  }

  #stopWaiting(call: Call): void {
    const { waiting } = call;
    if (waiting === null) return;
    call.waiting = null;
    const ofReplica = this.#waiting.get(waiting.wait.replica);
    const same = ofReplica?.get(waiting.key);
    same?.delete(waiting);
    if (same?.size === 0) ofReplica?.delete(waiting.key);
    end(waiting);
  }

  #isRefused(call: Call, event: Event): boolean {
    if (call.isPatient || !clientEvents.has(event)) return false;
    if (this.#patient >= this.#bounds.pendingRequestsMax) {
      const message = `${this.#patient} requests already wait for other clients on this node`;
      this.refuse(call, null, { reason: 'overloaded', message });
      return true;
    }
    call.isPatient = true;
    this.#patient += 1;
    return false;
  }

  #refuseProposal(call: Call, replica: Replica, refusal: ProposeRefusal): void {
    if (refusal.kind === 'overloaded') {
      const message = `${nameOf(replica)} has too much uncommitted data`;
      this.refuse(call, replica, { reason: 'overloaded', message });
      return;
    }
    const leader = refusal.kind === 'transferring' ? refusal.to : refusal.leader;
    const message = `${nameOf(replica)} is led by ${leader ?? 'an unknown node'}`;
    const reach = { ...reachOf(replica, this.#liveness), leader };
    this.refuse(call, reach, { reason: 'not-leader', message });
  }

  #reachOf(replica: Replica | null): string {
    return replica === null ? '' : describeReach(replica, reachOf(replica, this.#liveness));
  }

  /**
   * Extends the deadlines of the newest calls. After being idle or paused, a node counts many ticks at
   * once, but these passed before it read those requests, so only the last tick should count. A busy node
   * counts few ticks at once and skips this: its deadlines are then slightly early, while the client is
   * still waiting.
   */
  #extendRecent(ticks: number): void {
    const recent = this.#recent;
    this.#recent = [];
    if (ticks <= limits.heartbeatTicks) return;
    for (const call of recent) {
      if (call.answered) continue;
      this.#unschedule(call);
      call.deadline = tick(call.deadline + ticks - 1);
      this.#schedule(call);
    }
  }

  /**
   * A former leader usually learns the outcome of its calls right after the election. If it is cut off or
   * its disk has stalled, it never does, and the clients have to ask the new leader.
   */
  shorten(call: Call, ticks: number = limits.electionTicksMin): void {
    const deadline = tick(this.#now + ticks);
    if (call.answered || call.deadline <= deadline) return;
    this.#unschedule(call);
    call.deadline = deadline;
    this.#schedule(call);
  }

  #schedule(call: Call): void {
    this.#nextDeadline = Math.min(this.#nextDeadline, call.deadline);
    const bucket = this.#byDeadline.get(call.deadline);
    if (bucket) bucket.add(call);
    else this.#byDeadline.set(call.deadline, new Set([call]));
  }

  #unschedule(call: Call): void {
    const bucket = this.#byDeadline.get(call.deadline);
    bucket?.delete(call);
    if (bucket?.size === 0) this.#byDeadline.delete(call.deadline);
  }
}

/** The map key of a wait. Waits for entries are the most frequent, so their key is just the index. */
function keyOf(event: Event, id: number | string | undefined): string | number {
  if (id === undefined) return event;
  return event === 'entry' ? id : `${event} ${id}`;
}

function end(waiting: Waiting): void {
  if (waiting.hasEnded) return;
  waiting.hasEnded = true;
  waiting.wait.onEnd?.();
}
