// Which node should lead each group. The nodes transfer leaderships there (replicas/leadership.ts), and
// commands wait for that.
//
//   together   the leader of the control group leads every partition that it holds, and as few other nodes
//              as possible lead the rest, preferably in its zone
//   spread     the desired placement names the leaders, evenly

import { type ControlRow, hasFeature } from '../model/control-row.ts';
import { compareIds, controlGroup, type NodeId } from '../model/ids.ts';
import { failTogether, firstBy, type PlacementTable } from './ring.ts';

export class LeaderPreference {
  readonly row: ControlRow | null;
  readonly controlLeader: NodeId | null;
  #order: readonly NodeId[] | null = null;

  constructor(row: ControlRow | null, controlLeader: NodeId | null) {
    this.row = row;
    this.controlLeader = controlLeader;
  }

  get isTogether(): boolean {
    return this.row?.settings.leaders !== 'spread';
  }

  /** The node that should lead the group, or null if that is unknown. */
  leaderOf(group: number): NodeId | null {
    const nodes = this.row?.placement[group] ?? [];
    if (!this.isTogether) return nodes[0] ?? null;
    return (group === controlGroup ? this.controlLeader : null) ?? this.firstOf(nodes);
  }

  /** The node among `nodes` that is most preferred when leaders are together. */
  firstOf(nodes: readonly NodeId[]): NodeId | null {
    const { row, controlLeader } = this;
    this.#order ??= leadingOrder(row?.placement ?? [], controlLeader, this.#neighbors);
    const preferred = this.#order.find((node) => nodes.includes(node));
    return preferred ?? [...nodes].sort(compareIds)[0] ?? null;
  }

  /** Empty until all nodes have this rule, because they would otherwise pass leaderships back and forth. */
  get #neighbors(): readonly NodeId[] {
    const { members = [], featureLevel = 0 } = this.row ?? {};
    const leader = members.find(({ node }) => node === this.controlLeader);
    if (leader === undefined || !hasFeature(featureLevel, 'zones')) return [];
    return members.filter((each) => failTogether(each, leader)).map(({ node }) => node);
  }
}

/**
 * Each partition should be led by the first of its replicas in this order. It begins with `first`, and
 * continues with the node that holds most of the remaining partitions (the greedy algorithm for the set cover
 * problem), among the `neighbors` as long as one of them holds any.
 */
export function leadingOrder(
  table: PlacementTable,
  first: NodeId | null,
  neighbors: readonly NodeId[] = [],
): readonly NodeId[] {
  const all = table.slice(1);
  const rest = new Set([...new Set(all.flat())].sort(compareIds));
  const order: NodeId[] = [];
  let uncovered = all;
  const add = (node: NodeId): void => {
    rest.delete(node);
    order.push(node);
    uncovered = uncovered.filter((row) => !row.includes(node));
    // Once all partitions are covered, start over to order the remaining nodes, which are needed only when
    // others fail.
    if (uncovered.length === 0) uncovered = all;
  };
  if (first !== null && rest.has(first)) add(first);
  for (;;) {
    const next = firstBy(rest, (node) => {
      const { length: held } = uncovered.filter((row) => row.includes(node));
      return [held > 0 && neighbors.includes(node) ? 0 : 1, -held];
    });
    if (next === null) return order;
    add(next);
  }
}
