// Turns successive status reports into events about the partitions. It remembers the placement, so that it
// can say which replicas have moved, and where the data is while none of its replicas responds.

import type { ClusterReport, PartitionReport } from '../../cluster/status/report.ts';
import { byNumber } from '../../core/model/ids.ts';
import { isDown } from '../../database/status/reachability.ts';
import type { TimelineEvent } from '../../timeline/event.ts';
import { countPendingMoves, describeMoves } from '../../timeline/placement.ts';
import type { Move, PartitionEvent, PartitionState } from '../../timeline/status-events.ts';

/** A desired placement, as the control group has decided it. */
interface Placement {
  readonly epoch: number;
  /** The nodes of each partition, by its id. */
  readonly rows: ReadonlyMap<number, readonly string[]>;
  /** A node that was replaced has the same name, but a new time. */
  readonly joinedAt: ReadonlyMap<string, string | null>;
}

export class PlacementTracker {
  #current: Placement | null = null;
  /** The placement before the latest change. Changes whose moves overlap count as one. */
  #before: Placement | null = null;
  #isMoving = false;
  #partitions: readonly PartitionEvent[] = [];

  /** Returns an event for every partition, and a note if the moves of a change have just finished. */
  onReport(report: ClusterReport, t: number): readonly TimelineEvent[] {
    this.#adoptPlacement(report);
    const partitions = report.consensus.partitions.map((each) => this.#describe(each, report, t));
    this.#partitions = partitions;
    if (!this.#isMoving || partitions.some((each) => countPendingMoves(each) > 0))
      return partitions;
    this.#isMoving = false;
    const text = describeMoves(partitions);
    return text === null ? partitions : [...partitions, { t, kind: 'note', node: null, text }];
  }

  #adoptPlacement({ cluster: { epoch }, consensus, nodes }: ClusterReport): void {
    const known = this.#current;
    // A node that is cut off may report an earlier placement.
    if (epoch === null || epoch < (known?.epoch ?? 0)) return;
    this.#current = {
      epoch,
      rows: new Map(consensus.partitions.map(({ id, desired }) => [id, desired ?? []])),
      joinedAt: new Map(nodes.map(({ name, joinedAt }) => [name, joinedAt])),
    };
    if (known === null || epoch === known.epoch) return;
    if (!this.#isMoving && !completesReplacement(this.#before, known, this.#current))
      this.#before = known;
    this.#isMoving = true;
  }

  #describe(partition: PartitionReport, { nodes }: ClusterReport, t: number): PartitionEvent {
    const { id, leader, replicas, available } = partition;
    const desired = this.#current?.rows.get(id) ?? partition.voters;
    // A node may have left between the last report and the end of all replicas.
    const isMember = (node: string) => nodes.some(({ name }) => name === node);
    const remembered = this.#partitions[id - 1]?.voters.filter(isMember) ?? [];
    const candidates = [partition.voters, remembered, desired];
    const voters = sorted(candidates.find(({ length }) => length > 0) ?? []);
    const nonVoters = sorted([...replicas, ...desired].filter((node) => !voters.includes(node)));
    // A partition can be available although a fault hides all of its replicas from clients.
    const isRunning = (node: string) =>
      nodes.some(({ name, state }) => name === node && !isDown(state));
    const usable =
      available && replicas.length === 0 ? voters.filter(isRunning) : sorted(partition.usable);
    const state = stateOf(partition, nonVoters.length > 0 || voters.length > desired.length);
    const moves = this.#before && this.#current ? findMoves(this.#before, this.#current, id) : [];
    return { t, kind: 'partition', id, state, leader, voters, usable, nonVoters, moves };
  }
}

function stateOf(
  { available, underReplicated }: PartitionReport,
  isMoving: boolean,
): PartitionState {
  if (!available) return 'unavailable';
  if (underReplicated) return 'under-replicated';
  return isMoving ? 'moving' : 'healthy';
}

/** `dsys replace` changes the placement twice: it removes a node, which stays listed, and adds it again. */
function completesReplacement(
  before: Placement | null,
  between: Placement,
  after: Placement,
): boolean {
  if (before === null) return false;
  const has = ({ rows }: Placement, node: string) =>
    [...rows.values()].some((row) => row.includes(node));
  return [...between.joinedAt.keys()].some(
    (node) => has(before, node) && !has(between, node) && has(after, node),
  );
}

/** Pairs the nodes that lose a replica of the partition with those that get one. */
function findMoves(before: Placement, after: Placement, id: number): Move[] {
  const old = before.rows.get(id) ?? [];
  const next = after.rows.get(id) ?? [];
  const sources = old.filter((node) => !next.includes(node));
  const targets = next.filter((node) => !old.includes(node));
  const replaced = next.filter((node) => {
    const joinedAt = before.joinedAt.get(node);
    return old.includes(node) && joinedAt !== undefined && joinedAt !== after.joinedAt.get(node);
  });
  return [
    ...targets.map((to, at) => ({ from: sources[at] ?? null, to })),
    ...sources.slice(targets.length).map((from) => ({ from, to: null })),
    ...replaced.map((node) => ({ from: node, to: node })),
  ];
}

function sorted(nodes: readonly string[]): string[] {
  return [...new Set(nodes)].sort(byNumber);
}
