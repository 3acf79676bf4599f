// Counts the errors that were excused in a search, and describes them if it has passed.

import { shortened } from '../../../timeline/program-events.ts';
import { withoutNumbers } from '../../search/search.ts';
import type { Excuse } from '../execution/contract.ts';
import type { FaultName, SimulateResult } from '../types.ts';

/** The excuses of all runs of a search. */
export class ExcuseCounts {
  excusedCrashes = 0;
  /** The excuses, grouped by program and by message with its numbers removed. */
  readonly #groups = new Map<string, { first: Excuse; faults: Set<FaultName>; count: number }>();

  add(excuses: readonly Excuse[]): void {
    for (const excuse of excuses) {
      const key = `${excuse.program} ${withoutNumbers(excuse.message)}`;
      const group = this.#groups.get(key) ?? { first: excuse, faults: new Set(), count: 0 };
      this.#groups.set(key, group);
      group.faults.add(excuse.fault);
      group.count += 1;
      this.excusedCrashes += Number(excuse.program !== 'test');
    }
  }

  get mostCommonCause(): string | null {
    const [group] = [...this.#groups.values()].sort((a, b) => b.count - a.count);
    if (group === undefined) return null;
    const { program, message } = group.first;
    const faults = [...group.faults].sort().join(', ');
    const text = shortened(message.split('\n')[0]?.replaceAll(/\p{Cc}/gu, ' ') ?? '', 80);
    return `${JSON.stringify(text)} in ${program}, ${group.count} times, after ${faults}`;
  }
}

export function formatPass(
  result: Pick<SimulateResult, 'seeds' | 'undecided' | 'excusedCrashes' | 'mostCommonCause'>,
): string {
  const { seeds, undecided, excusedCrashes, mostCommonCause } = result;
  const crashes = `${excusedCrashes} excused ${excusedCrashes === 1 ? 'crash' : 'crashes'}`;
  const runs = `${undecided} of ${seeds} runs undecided`;
  return `simulate passed with ${runs} and ${crashes}; most common cause: ${mostCommonCause}`;
}
