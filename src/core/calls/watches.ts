// Serves the watch requests of clients. A request is answered as soon as there is a change after the index
// that the client has seen. If nothing changes, it gets an empty response shortly before its timeout, which
// tells the client the replica's current index.
//
// Clients ask the leader, because a leader that falls behind is replaced, and a follower is not. With
// consistency `one` they ask any replica, for changes that the leader no longer has.
//
// A request is routed and refused by its own partition. It may name others, which are served along with it
// while this node leads them and has their changes.

import type { Partition } from '../data/partition.ts';
import { type GroupId, type LogIndex, logIndex } from '../model/ids.ts';
import type { Bounds } from '../model/limits.ts';
import type { GroupChangeList, Others, Result, WatchOperation } from '../model/operation.ts';
import { nowhere, refuse } from '../model/refusal.ts';
import { wireBytes } from '../model/transaction.ts';
import { nameOf } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';
import type { Call, Calls } from './calls.ts';
import type { Round } from './confirmations.ts';
import { type Reads, writersOf } from './reads.ts';

interface WatchRequest {
  readonly call: Call;
  readonly replica: Replica;
  readonly partition: Partition;
  readonly operation: WatchOperation;
}

interface Watcher extends WatchRequest {
  /** By group, for the other partitions: up to this index, no change matches the watch. */
  readonly checked: (LogIndex | undefined)[];
}

export class Watches {
  readonly #calls: Calls;
  readonly #reads: Reads;
  readonly #replicas: Replicas;
  readonly #bytesMax: number;
  /** The waiting requests that have other partitions, each with the function that answers it. */
  readonly #sharing = new Map<Watcher, () => void>();

  constructor(
    calls: Calls,
    reads: Reads,
    replicas: Replicas,
    bounds: Pick<Bounds, 'scanBytesMax'>,
  ) {
    this.#calls = calls;
    this.#reads = reads;
    this.#replicas = replicas;
    this.#bytesMax = bounds.scanBytesMax;
  }

  start(request: WatchRequest): void {
    const { call, replica, partition, operation } = request;
    const { after, others = [], afters = [] } = operation;
    if (after === null) {
      this.#begin(request);
      return;
    }
    const checked: Watcher['checked'] = [];
    for (const [at, group] of others.entries()) checked[group] = afters[at];
    const watcher = { call, replica, partition, operation, checked };
    if (after < partition.changes.floor && isUnchanged(request, after)) {
      this.#calls.answer(call, { kind: 'changes', upTo: replica.appliedIndex, changes: [] });
    } else if (after < partition.changes.floor) {
      const message = `${nameOf(replica)} has only the changes after ${partition.changes.floor} here`;
      this.#calls.refuse(call, replica, { reason: 'compacted', message });
    } else if (after > replica.raft.view().lastIndex && replica.raft.leader !== null) {
      // Only the leader knows whether the index exists, and only once it has confirmed that it still leads.
      const message = `${nameOf(replica)} has no index ${after} here`;
      const reach = { ...nowhere, leader: replica.raft.leader };
      const answer = () => refuse({ reason: 'invalid', effect: 'none', message, reach });
      if (replica.raft.isLeader) this.#reads.ask({ call, replica, answer, writers: () => [] });
      else this.#calls.refuse(call, replica, { reason: 'not-leader', message });
    } else {
      const hasNews = others.some((group) => this.#hasNews(watcher, group));
      this.#check(watcher, after, hasNews);
    }
  }

  /** The replica has applied more entries, or a snapshot. Its own watchers are woken by `Calls`. */
  onState({ group }: Replica): void {
    for (const [watcher, answer] of this.#sharing)
      if (watcher.checked[group] !== undefined && this.#hasNews(watcher, group)) answer();
  }

  /** Releases the watchers that a replica cannot serve because it does not lead. */
  onFollowing(replica: Replica): void {
    this.#calls.wake(replica, 'change', undefined);
    this.onState(replica);
  }

  /**
   * An acknowledged write may not be applied here yet, such as this partition's share of a transaction. A new
   * watch must not deliver it, and a round of an ordered watch must not miss it, so both are like a read.
   */
  #begin({ call, replica, partition, operation }: WatchRequest): void {
    const round = this.#reads.share(call, replica, operation);
    const answer = (): Result => ({
      kind: 'changes',
      upTo: targetOf({ partition, index: replica.appliedIndex }, operation, operation.known?.[0]),
      changes: [],
      ...(round && presentIndexes(round, operation)),
    });
    const writers = () => writersOf(partition, operation);
    this.#reads.ask({ call, replica, round, answer, writers });
  }

  /** Looks for changes after the index `checked`. Up to that index, no change matches the watch. */
  #check(watcher: Watcher, checked: LogIndex, hasOtherNews = false): void {
    const { call, replica, partition, operation } = watcher;
    // A snapshot has replaced the state since the last check, so start over.
    if (checked < partition.changes.floor) {
      this.start(watcher);
      return;
    }
    const upTo = logIndex(Math.max(replica.appliedIndex, checked));
    const { what, text } = operation;
    const bytesMax = this.#bytesMax;
    const found = partition.changes.find({ what, text, after: checked, upTo, bytesMax });
    const answer = () => {
      const others = operation.others && this.#collect(watcher, wireBytes(found.changes));
      this.#calls.answer(call, { kind: 'changes', ...found, ...others });
    };
    if (found.changes.length > 0) answer();
    else if (mayKeepWatcher(watcher)) {
      if (hasOtherNews) answer();
      else this.#wait(watcher, upTo, answer);
    } else if (upTo !== operation.after) {
      // The next replica may have begun with a snapshot, so the client needs to know how far nothing changed.
      answer();
    } else {
      const message = `this node does not lead ${nameOf(replica)}`;
      this.#calls.refuse(call, replica, { reason: 'not-leader', message });
    }
  }

  #wait(watcher: Watcher, checked: LogIndex, answer: () => void): void {
    const { call, replica, operation } = watcher;
    const { others = [] } = operation;
    const atDeadline = () => {
      for (const each of [replica, ...others.flatMap((group) => this.#replicas.get(group) ?? [])]) {
        // A quiet leader would not notice that a node which cannot reach it has taken over.
        if (each.raft.isLeader) each.raft.wake();
        each.touch();
      }
      answer();
    };
    if (others.length > 0) this.#sharing.set(watcher, answer);
    const next = () => this.#check(watcher, checked);
    const onEnd = () => void this.#sharing.delete(watcher);
    this.#calls.wait(call, { for: 'change', replica, next, atDeadline, onEnd });
  }

  /** True if one of the other partitions has a change, or cannot be served. */
  #hasNews(watcher: Watcher, group: GroupId): boolean {
    const found = this.#find(watcher, group);
    if (found === null || found.changes.length > 0) return true;
    watcher.checked[group] = found.upTo;
    return false;
  }

  /** A partition whose changes do not fit into the response is left to a request of its own. */
  #collect(watcher: Watcher, ownBytes: number): Others<GroupChangeList> {
    const { others: groups = [], afters = [] } = watcher.operation;
    const others: GroupChangeList[] = [];
    const unserved: GroupId[] = [];
    let bytes = ownBytes;
    for (const [at, group] of groups.entries()) {
      const found = this.#find(watcher, group);
      if (found === null) unserved.push(group);
      const upTo = found?.upTo ?? watcher.checked[group];
      if (upTo === undefined || upTo === afters[at]) continue;
      const changes = found?.changes ?? [];
      const size = wireBytes(changes);
      if (bytes > 0 && size > 0 && bytes + size > this.#bytesMax) unserved.push(group);
      else others.push({ group, upTo, changes });
      bytes += size;
    }
    return { others, unserved };
  }

  #find({ operation, checked }: Watcher, group: GroupId): Omit<GroupChangeList, 'group'> | null {
    const replica = this.#replicas.get(group);
    const after = checked[group];
    if (after === undefined || replica?.machine.kind !== 'data') return null;
    if (!replica.raft.isLeader || replica.hasLeftGroup || replica.dropped) return null;
    const upTo = replica.appliedIndex;
    const { changes } = replica.machine.partition;
    if (after < changes.floor || after > upTo) return null;
    if (after === upTo) return { upTo, changes: [] };
    const { what, text } = operation;
    return changes.find({ what, text, after, upTo, bytesMax: this.#bytesMax });
  }
}

function presentIndexes(round: Round, operation: WatchOperation): Others<GroupChangeList> {
  const others: GroupChangeList[] = [];
  const unserved: GroupId[] = [];
  for (const [at, group] of operation.others?.entries() ?? []) {
    const found = round.find(group, operation.text);
    const known = operation.known?.[at + 1];
    const upTo = found && targetOf(found, operation, known);
    if (upTo === null) unserved.push(group);
    else if (upTo !== known) others.push({ group, upTo, changes: [] });
  }
  return { others, unserved };
}

/** How far a client that knows the changes up to `known` must get to have all that are applied at `index`. */
function targetOf(
  { partition: { changes }, index }: { readonly partition: Partition; readonly index: LogIndex },
  operation: WatchOperation,
  known: LogIndex | undefined,
): LogIndex {
  if (known === undefined || known < changes.floor) return index;
  return known >= index ? known : changes.findLast(operation, known);
}

/**
 * Large writes of other keys can displace all changes between two requests of a watcher. It has missed
 * nothing if its key still has a version from before.
 */
function isUnchanged({ partition, operation }: WatchRequest, after: LogIndex): boolean {
  return operation.what === 'key' && partition.lastChangeOf(operation.text) <= after;
}

function mayKeepWatcher({ call, replica }: WatchRequest): boolean {
  const { isLeader, leader } = replica.raft;
  if (replica.dropped || replica.hasLeftGroup) return false;
  return call.request.consistency === 'one' ? leader !== null : isLeader;
}
