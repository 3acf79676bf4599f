// How evenly replicas, leaders and keys are distributed over the nodes.

import type { GroupView } from '../../database/status/group-views.ts';

export interface NodeShare {
  readonly name: string;
  /** Partitions in which the node votes. */
  readonly replicas: number;
  readonly leads: number;
  /** Keys in its replicas; a key counts once for every replica. */
  readonly keys: number;
}

/** Largest share divided by the mean; 1 is perfectly even. */
export interface Balance {
  readonly replicas: number;
  readonly leads: number;
  readonly keys: number;
}

/** `partitions` does not include the control group. */
export function sharesOf(
  names: readonly string[],
  partitions: readonly Pick<GroupView, 'voters' | 'leader' | 'keys'>[],
): NodeShare[] {
  return names.map((name) => {
    const held = partitions.filter(({ voters }) => voters.includes(name));
    return {
      name,
      replicas: held.length,
      leads: partitions.filter(({ leader }) => leader === name).length,
      keys: held.reduce((sum, { keys }) => sum + keys, 0),
    };
  });
}

export function balanceOf(shares: readonly NodeShare[]): Balance {
  const ratio = (of: (share: NodeShare) => number): number => maxOverMean(shares.map(of));
  return {
    replicas: ratio(({ replicas }) => replicas),
    leads: ratio(({ leads }) => leads),
    keys: ratio(({ keys }) => keys),
  };
}

function maxOverMean(numbers: readonly number[]): number {
  const sum = numbers.reduce((total, number) => total + number, 0);
  if (sum === 0) return 1;
  return Math.round((100 * Math.max(...numbers) * numbers.length) / sum) / 100;
}
