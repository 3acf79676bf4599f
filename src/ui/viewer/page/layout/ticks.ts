// Round values for the axes of the timeline.

import type { TimelineHeader } from '../../../../timeline/event.ts';
import { hasTimeOfDay, timeText } from '../descriptions.ts';
import type { Range } from '../state/playhead.ts';

export interface Tick {
  /** The position, as a share of the window's width from 0 to 1. */
  readonly share: number;
  readonly text: string;
  /** True for every other tick, which a narrow screen hides. */
  readonly isMinor: boolean;
}

const ticksMax = 8;
/** The share of the axis that a time of day needs, which is longer than a number of seconds. */
const clockShare = 0.15;
const second = 1000;
const minute = 60_000;
const hour = 3_600_000;
const steps = [
  ...[1, 2, 5, 10, 20, 50, 100, 200, 500],
  ...[1, 2, 5, 10, 15, 30].flatMap((count) => [count * second, count * minute]),
  ...[1, 2, 3, 6, 12, 24].map((count) => count * hour),
].sort((a, b) => a - b);

export function timeTicks({ start, end }: Range, opening: TimelineHeader | null): readonly Tick[] {
  const length = end - start;
  if (!(length > 0)) return [];
  // For times of day, use whole seconds, and align the ticks with the clock instead of the timeline's start.
  const isClock = hasTimeOfDay(opening);
  const offset = isClock ? (opening?.epochMs ?? 0) : 0;
  const least = isClock ? Math.max(length * clockShare, second) : length / ticksMax;
  const step = steps.find((each) => each >= least) ?? Math.ceil(least / hour) * hour;
  const digits = Math.max(0, Math.ceil(-Math.log10(step / second) - 1e-9));
  const ticks: Tick[] = [];
  for (let count = Math.ceil((start + offset) / step); count * step - offset <= end; count++) {
    const t = count * step - offset;
    // Add half a millisecond, so that a rounding error does not show the previous second.
    const text = timeText(isClock ? t + 0.5 : t, opening, digits);
    ticks.push({ share: (t - start) / length, text, isMinor: count % 2 !== 0 });
  }
  return ticks;
}

/** Rounds up to a maximum for an axis: 1, 2, 3, 4, 6 or 8 times a power of ten. */
export function roundMax(value: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, value)));
  return power * ([1, 2, 3, 4, 6, 8].find((factor) => factor * power >= value) ?? 10);
}
