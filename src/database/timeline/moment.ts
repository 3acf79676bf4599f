// What all events of a timeline have (event.ts).

export interface Moment {
  /** Milliseconds, with decimals, on the clock of the timeline (see `TimelineHeader`). */
  readonly t: number;
  /** Part of the state in which a recording began. It happened earlier, at an unknown time. */
  readonly isInitial?: true;
}
