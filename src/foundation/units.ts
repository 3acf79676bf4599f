// Durations and sizes, as users write them and as dsys prints them.

import { sum } from './arrays.ts';
import { usageError } from './errors.ts';

const unitMs = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };
const unitBytes = { GB: 1e9, MB: 1e6, KB: 1e3, B: 1, GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 };
type Unit = keyof typeof unitMs;

const amountAndUnit = /(\d+(?:\.\d+)?) ?(ms|[smhd]) ?/gy;

/** Parses `250ms`, `1.5 m` or `2h5m`. A bare number means seconds. Returns 0 for invalid text. */
export function millisecondsIn(text: string): number {
  const given = text.trim().replace(/^[\d.]+$/, '$&s');
  if (given.replace(amountAndUnit, '') !== '') return 0;
  const parts = [...given.matchAll(amountAndUnit)];
  return Math.round(sum(parts.map(([, amount, unit]) => Number(amount) * unitMs[unit as Unit])));
}

/** The longest duration is one day, which is within the range of Node's timers. */
export function parseDuration(text: string): number {
  return parseDurationUpTo(text, unitMs.d);
}

export function parseDurationUpTo(text: string, msMax: number): number {
  const ms = millisecondsIn(text);
  if (ms > 0 && ms <= msMax) return ms;
  throw usageError(
    `${JSON.stringify(text)} is not a valid duration`,
    `use a number with a unit, such as 250ms, 2s or 1m; at most ${exactDuration(msMax)}`,
  );
}

/** For example `12 ms`, `3.45 s`, `2m10s` or `3d4h`. */
export function formatDuration(ms: number): string {
  return ms < unitMs.m ? timeOf(Math.round(ms)) : formatAge(ms);
}

/** One word for a column of a table: the largest unit and the next one, down to seconds. */
export function formatAge(ms: number | null): string {
  if (ms === null) return '-';
  const { d, h, m, s } = unitMs;
  const smallest = ms >= d ? h : ms >= h ? m : s;
  return ms < s ? '0s' : exactDuration(Math.floor(ms / smallest) * smallest).replace(' ', '');
}

/** `12 ms` or `90 s`. Traces contain this and `exactDuration`, so a change alters their hashes. */
export function timeOf(ms: number): string {
  return ms < 1000 ? `${ms} ms` : `${Number((ms / 1000).toFixed(2))} s`;
}

/** For example `1d 2h 30m`. */
export function exactDuration(ms: number): string {
  const parts = Object.entries(unitMs).map(([unit, size], at, all) => {
    const [, larger = Infinity] = all[at - 1] ?? [];
    return `${Math.floor((ms % larger) / size)}${unit}`;
  });
  return parts.filter((part) => !part.startsWith('0')).join(' ');
}

/** Parses `16`, `16B`, `10KB` or `1.5 MiB`. Returns NaN for invalid text. */
export function bytesIn(text: string): number {
  // A lowercase b means bits, so reject it rather than be off by a factor of eight.
  const [, amount, unit = 'B'] = /^(\d+(?:\.\d+)?) ?((?:[kKMG]i?)?B)?$/.exec(text) ?? [];
  const size = unitBytes[unit.replace('k', 'K') as keyof typeof unitBytes];
  return Math.floor(Number(amount) * size + 1e-6);
}

/** For example `16 B`, `310 KB` or `2.15 MB`. */
export function formatSize(bytes: number): string {
  const rounded = Number(bytes.toPrecision(3));
  const [unit, size] = Object.entries(unitBytes).find(([, size]) => rounded >= size) ?? ['B', 1];
  return `${rounded / size} ${unit}`;
}
