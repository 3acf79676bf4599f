// Recognizes the generated values that are times, from how they move with the clock between two runs.

import type { Clock } from './changes.ts';

export interface TimedValue {
  readonly value: string;
  /** That of the run which has stored it. */
  readonly clock: Clock | undefined;
}

const timeOfDay = /(?<![\da-f])\d\d?:\d\d(?![\da-f])/;
const compactTime = /^(\d{4})(\d\d)(\d\d)[T-]?(\d\d)(\d\d)(?:\d\d(?:\d{3})?)?Z?$/;
const dayMs = 86_400_000;
/** A time may be rounded, or come from an earlier request. A number that is this near the clock is one. */
const nearMs = 400 * dayMs;

/** `spanMs` is how much later than in one run something can happen in the other. */
export function followsClock(one: TimedValue, other: TimedValue, spanMs: number): boolean {
  if (timeOfDay.test(one.value) && timeOfDay.test(other.value)) return true;
  const sentMs = one.clock?.sentMs ?? parseTimeMs(one.value);
  const elapsedMs = (other.clock?.sentMs ?? sentMs) - sentMs || 0;
  const movedMsMax = spanMs + Math.abs(elapsedMs);
  if (Math.abs(parseDate(one.value) - parseDate(other.value)) <= movedMsMax + dayMs) return true;
  // Ids of 10, 13, 16 or 19 digits read as times too, but are far from the clock and move at another pace.
  const movedMs = parseTimeMs(other.value) - parseTimeMs(one.value);
  const keepsPace = Math.abs(movedMs / elapsedMs - 1) < 1 / 2;
  return (
    keepsPace ||
    (Math.abs(movedMs) <= movedMsMax && Math.abs(parseTimeMs(one.value) - sentMs) <= nearMs)
  );
}

function parseDate(text: string): number {
  return /^\d{1,11}$/.test(text)
    ? Number.NaN
    : Date.parse(text.replace(compactTime, '$1-$2-$3T$4:$5Z'));
}

/** Returns NaN unless the text is a timestamp of SQL or JSON, or a number that counts from 1970. */
export function parseTimeMs(text: string): number {
  if (/^\d{4}-\d\d-\d\d/.test(text)) return Date.parse(text);
  // Since 2001, a time has ten digits in seconds, and three more in each smaller unit.
  const digits = /^\d*/.exec(text)?.[0].length ?? 0;
  return digits >= 10 && digits % 3 === 1 ? Number(text) * 10 ** (13 - digits) : Number.NaN;
}
