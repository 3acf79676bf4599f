// Where a watch continues, as text: the cluster, and how far the watch has got in each of its partitions.
//
//   1x9k3zq:17            everything up to index 17 was delivered
//   1x9k3zq:17+8fk2.230   17 changes many keys, delivered up to the one with this hash; the next partition

import { type GroupId, type LogIndex, logIndex } from '../../../core/model/ids.ts';
import { hashText } from '../../../foundation/wire/key-hash.ts';
import { invalid } from '../dispatch/requests.ts';

export interface WatchPosition {
  readonly index: LogIndex;
  /** The hash of the last delivered key if only part of the entry was delivered, otherwise null. */
  readonly key: string | null;
}

const shape = /^(?:([0-9a-z]+):)?(\d+(?:\+[0-9a-z]+)?(?:\.\d+(?:\+[0-9a-z]+)?)*)$/;

export function nameOfKey(key: string): string {
  return hashText(key).toString(36);
}

/** Every change has a cursor, and many in a row are of one partition, so the text around its part is kept. */
export class WatchPositions {
  /** In the order in which the partitions were first set. */
  readonly #texts = new Map<GroupId, string>();
  #group: GroupId | null = null;
  #own = '';
  #around: readonly string[] | null = null;

  set(group: GroupId, { index, key }: WatchPosition): void {
    if (group !== this.#group) this.#around = null;
    this.#group = group;
    this.#own = key === null ? String(index) : `${index}+${key}`;
    this.#texts.set(group, this.#own);
  }

  /** `clusterId` is null when the engine does not know it. The cursor then does not name its cluster. */
  format(clusterId: string | null): string {
    this.#around ??= Array.from(this.#texts, ([group, text]) =>
      group === this.#group ? '*' : text,
    )
      .join('.')
      .split('*');
    const [before, after = ''] = this.#around;
    return `${clusterId === null ? '' : `${nameOfKey(clusterId)}:`}${before}${this.#own}${after}`;
  }
}

export function parseCursor(
  cursor: string,
  clusterId: string | null,
  partitions: number,
): readonly WatchPosition[] {
  const [, cluster, text = ''] = shape.exec(cursor) ?? [];
  if (cluster !== undefined && clusterId !== null && cluster !== nameOfKey(clusterId))
    throw invalid(
      `${JSON.stringify(cursor)} is the cursor of another cluster: leave it out, and read the keys first`,
    );
  const positions = text.split('.').map((each): WatchPosition => {
    const [index, key = null] = each.split('+');
    return { index: logIndex(index === '' ? Number.NaN : Number(index)), key };
  });
  if (
    positions.length === partitions &&
    positions.every(({ index }) => Number.isSafeInteger(index))
  )
    return positions;
  const expected = partitions === 1 ? 'one position' : `${partitions} positions`;
  throw invalid(`${JSON.stringify(cursor)} is not a cursor of this watch: expected ${expected}`);
}
