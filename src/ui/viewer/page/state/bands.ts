// Faults and failed nodes as intervals of time, in rows that do not overlap. If there are too many at once,
// the others share a last row.

import type { NodeCondition, TimelineEvent } from '../../../../timeline/event.ts';
import { faultText, isImpliedByCondition, stepText } from '../../../../timeline/format-event.ts';
import type { Range } from './playhead.ts';

export interface Band {
  readonly label: string;
  readonly start: number;
  /** When the band ends, or null if it has not ended. */
  end: number | null;
  /** The band's row, counted from 0. */
  readonly row: number;
}

const bandsMax = 400;
export const sharedRow = 4;
const wellConditions: readonly NodeCondition[] = ['up', 'starting', 'removed'];

export function bandsIn(bands: readonly Band[], window: Range): readonly Band[] {
  return bands.filter(({ start, end }) => start < window.end && (end ?? window.end) > window.start);
}

export class Bands {
  all: Band[] = [];
  readonly #open = new Map<string, Band>();
  /** The ends of the open bands whose length is known, as for the faults of `simulate`. */
  readonly #timed = new Map<string, number>();
  #steps = 0;

  add(event: TimelineEvent): void {
    for (const [key, end] of this.#timed) if (end <= event.t) this.#end(key, end);
    if (event.kind === 'step' && event.ms !== null) {
      const key = `step ${++this.#steps}`;
      const end = event.t + event.ms;
      this.#start(key, event.t, stepText(event));
      this.#timed.set(key, end);
    }
    if (event.kind === 'condition') {
      const { t, node, condition } = event;
      this.#end(node, t);
      if (!wellConditions.includes(condition)) this.#start(node, t, `${node} ${condition}`);
    }
    // Skip faults that the band of a node's condition already shows.
    if (event.kind === 'fault' && !isImpliedByCondition(event) && event.effect?.kind !== 'wipe') {
      const { t, id, phase } = event;
      if (phase === 'end') this.#end(`fault ${id}`, t);
      else this.#start(`fault ${id}`, t, faultText(event));
    }
  }

  #start(key: string, start: number, label: string): void {
    const used = new Set([...this.#open.values()].map(({ row }) => row));
    let row = 0;
    while (row < sharedRow && used.has(row)) row += 1;
    const band = { label, start, end: null, row };
    this.#open.set(key, band);
    this.all = [...this.all.slice(1 - bandsMax), band];
  }

  #end(key: string, t: number): void {
    const band = this.#open.get(key);
    if (band !== undefined) band.end = t;
    this.#open.delete(key);
    this.#timed.delete(key);
  }
}
