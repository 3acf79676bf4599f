// Where a watch continues, as text: the cluster, and how far the watch has got in each of its partitions.
//
//   1x9k3zq:17            everything up to index 17 was delivered
//   1x9k3zq:17+8fk2.230   17 changes many keys, delivered up to the one with this hash; the next partition
//   1x9k3zq:17_19.230     19 was delivered too, because its transaction was committed before 18
//   1x9k3zq:17.230-5tq    the transaction with this hash has further changes, which come first

import { type GroupId, type LogIndex, logIndex } from '../../../core/model/ids.ts';
import type { Change, GroupChangeList } from '../../../core/model/operation.ts';
import { hashText } from '../../../foundation/wire/key-hash.ts';
import { invalid } from '../dispatch/requests.ts';

export interface WatchPosition {
  /** All entries up to this one were delivered. */
  readonly upTo: LogIndex;
  /** Later entries, each with the hash of its last delivered key, or null if all its keys were delivered. */
  readonly ahead: Map<LogIndex, string | null>;
}

export interface WatchCursor {
  readonly positions: readonly WatchPosition[];
  /** The hash of a transaction that was delivered in part. */
  readonly txn?: string | undefined;
}

const shape =
  /^(?:([0-9a-z]+):)?(\d+(?:\+[0-9a-z]+)?(?:[._]\d+(?:\+[0-9a-z]+)?)*)(?:-([0-9a-z]+))?$/;

export function nameOfKey(key: string): string {
  return hashText(key).toString(36);
}

/** `clusterId` is null when the engine does not know it. The cursor then does not name its cluster. */
export function formatCursor(
  clusterId: string | null,
  positions: readonly (number | string)[],
): string {
  return `${clusterId === null ? '' : `${nameOfKey(clusterId)}:`}${positions.join('.')}`;
}

export function parseCursor(
  cursor: string,
  clusterId: string | null,
  partitions: number,
): WatchCursor {
  const [, cluster, text = '', txn] = shape.exec(cursor) ?? [];
  if (cluster !== undefined && clusterId !== null && cluster !== nameOfKey(clusterId))
    throw invalid(
      `${JSON.stringify(cursor)} is the cursor of another cluster: leave it out, and read the keys first`,
    );
  const positions = text.split('.').map(parsePosition);
  if (
    positions.length === partitions &&
    positions.every(({ upTo }) => Number.isSafeInteger(upTo) && upTo >= 0)
  )
    return { positions, txn };
  const expected = partitions === 1 ? 'one position' : `${partitions} positions`;
  throw invalid(`${JSON.stringify(cursor)} is not a cursor of this watch: expected ${expected}`);
}

function parsePosition(text: string): WatchPosition {
  const entries = text.split('_').map((each): [LogIndex, string | null] => {
    const [index = '', key = null] = each.split('+');
    return [logIndex(Number.parseInt(index, 10)), key];
  });
  const [first = Number.NaN, key] = entries[0] ?? [];
  if (key) return { upTo: logIndex(first - 1), ahead: new Map(entries) };
  return { upTo: logIndex(first), ahead: new Map(entries.slice(1)) };
}

/** Leaves out the changes of a partition that a watch at this position has delivered. */
function listUndelivered(changes: readonly Change[], { upTo, ahead }: WatchPosition): Change[] {
  /** The entry whose last delivered key has been passed. */
  let passed = 0;
  return changes.filter(({ key, version: { index } }) => {
    if (index <= upTo) return false;
    const last = ahead.get(index);
    if (last === undefined || passed === index) return true;
    if (last === nameOfKey(key)) passed = index;
    return false;
  });
}

/** How far one partition has reported its changes, and which of them the caller has got. */
class Lane {
  reported: LogIndex;
  /** The reported entries that have undelivered changes, in log order. */
  readonly open = new Set<LogIndex>();
  readonly ahead: WatchPosition['ahead'];

  constructor({ upTo, ahead }: WatchPosition) {
    this.reported = upTo;
    this.ahead = ahead;
  }

  format(): string {
    const [first = this.reported + 1] = this.open;
    const items: string[] = [];
    for (const [index, key] of this.ahead)
      if (index < first) this.ahead.delete(index);
      else if (index === first && key !== null) items.unshift(`${index}+${key}`);
      else items.push(key === null ? `${index}` : `${index}+${key}`);
    return (this.ahead.get(logIndex(first)) ? items : [first - 1, ...items]).join('_');
  }
}

export class WatchPositions {
  /** In the order of the partitions. */
  readonly #lanes = new Map<GroupId, Lane>();
  readonly #texts = new Map<GroupId, string>();
  /**
   * Every change has a cursor, and many in a row are of one partition, so the text around its part is kept.
   */
  #around: readonly string[] | null = null;
  #group: GroupId | null = null;
  #txn: string | undefined;

  begin(groups: readonly GroupId[], { positions, txn }: WatchCursor): void {
    this.#txn = txn;
    for (const [at, group] of groups.entries()) {
      const position = positions[at];
      if (position !== undefined) this.#lanes.set(group, new Lane(position));
      this.#update(group);
    }
  }

  reportedOf(group: GroupId): LogIndex {
    return this.#lanes.get(group)?.reported ?? logIndex(0);
  }

  /** Notes a page of a partition, and returns the changes that are to be delivered. */
  report({ group, upTo, changes }: GroupChangeList): Change[] {
    const lane = this.#lanes.get(group);
    if (lane === undefined || upTo <= lane.reported) return [];
    const fresh = listUndelivered(changes, { upTo: lane.reported, ahead: lane.ahead });
    for (const { version } of fresh) lane.open.add(version.index);
    lane.reported = upTo;
    this.#update(group);
    return fresh;
  }

  /** `isLast`: of its entry. `goesOn`: the next change belongs to the same transaction. */
  deliver(
    group: GroupId,
    { key, version: { index }, txn }: Change,
    isLast: boolean,
    goesOn: boolean,
  ): void {
    const lane = this.#lanes.get(group);
    lane?.ahead.set(index, isLast ? null : nameOfKey(key));
    if (isLast) lane?.open.delete(index);
    this.#txn = goesOn && txn !== null && this.#lanes.size > 1 ? nameOfKey(txn) : undefined;
    this.#update(group);
  }

  format(clusterId: string | null): string {
    this.#around ??= Array.from(this.#texts, ([group, text]) =>
      group === this.#group ? '*' : text,
    )
      .join('.')
      .split('*');
    const [before, after = ''] = this.#around;
    const own = this.#group === null ? '' : this.#texts.get(this.#group);
    return formatCursor(clusterId, [`${before}${own}${after}${this.#txn ? `-${this.#txn}` : ''}`]);
  }

  #update(group: GroupId): void {
    if (group !== this.#group) this.#around = null;
    this.#group = group;
    this.#texts.set(group, this.#lanes.get(group)?.format() ?? '');
  }
}
