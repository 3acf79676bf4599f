// Pieces of text for terminals: safe keys and values, colors and small bars.

import type { HealthReport } from '../../database/status/health.ts';
import { formatDuration } from '../../foundation/units.ts';

const unsafe = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/u;
const unsafeEach = new RegExp(unsafe, 'gu');

/** Quotes and escapes the text if it contains control characters. */
export function printable(text: string): string {
  return unsafe.test(text) ? escaped(JSON.stringify(text)) : text;
}

/** Escapes control characters and line breaks, without quotes. */
export function oneLine(text: string): string {
  if (!unsafe.test(text)) return text;
  return escaped(text.replaceAll('\r', '\\r').replaceAll('\n', '\\n'));
}

function escaped(text: string): string {
  return text.replace(unsafeEach, (character) => {
    if (character === '\t') return character;
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });
}

/** For example `expires in 59m58s, at 2030-01-31T12:00:00.000Z`. */
export function expiryText(expiresAt: Date): string {
  const leftMs = Math.max(0, expiresAt.getTime() - Date.now());
  return `expires in ${formatDuration(leftMs)}, at ${expiresAt.toISOString()}`;
}

export type Paint = (text: string) => string;

export interface Palette {
  readonly bold: Paint;
  readonly dim: Paint;
  readonly red: Paint;
  readonly green: Paint;
  readonly yellow: Paint;
}

const introducer = '\u001B[';
const ansi =
  (open: number, close: number): Paint =>
  (text) =>
    `${introducer}${open}m${text}${introducer}${close}m`;

const colored: Palette = {
  bold: ansi(1, 22),
  dim: ansi(2, 22),
  red: ansi(31, 39),
  green: ansi(32, 39),
  yellow: ansi(33, 39),
};

const same: Paint = (text) => text;
export const plain: Palette = { bold: same, dim: same, red: same, green: same, yellow: same };

export function paletteFor(stream: { readonly isTTY?: boolean }): Palette {
  const wanted = stream.isTTY === true && !process.env.NO_COLOR && process.env.TERM !== 'dumb';
  return wanted ? colored : plain;
}

/** Formats a verdict in the colors of stdout. */
export function verdictText(verdict: 'valid' | 'invalid' | 'unknown'): string {
  const { bold, green, red, yellow } = paletteFor(process.stdout);
  return bold({ valid: green, invalid: red, unknown: yellow }[verdict](verdict.toUpperCase()));
}

const eighths = ['', '▏', '▎', '▍', '▌', '▋', '▊', '▉'];

/** `██████▌···` for 65 % in a width of 10. */
export function bar(part: number, whole: number, width: number): string {
  const share = whole <= 0 ? 0 : Math.min(1, Math.max(0, part / whole));
  const steps = Math.round(share * width * eighths.length);
  const full = Math.floor(steps / eighths.length);
  const rest = eighths[steps % eighths.length] ?? '';
  return `${'█'.repeat(full)}${rest}`.padEnd(width, '·');
}

const bars = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/** A line of small bars, for example `▁▂▅█▃`. `max`: the value of a full bar. Zero is drawn as a dot. */
export function sparkline(values: readonly number[], max: number): string {
  return values
    .map((value) => {
      if (value <= 0 || max <= 0) return '·';
      const height = Math.ceil((value / max) * bars.length);
      return bars[Math.min(bars.length, height) - 1] ?? '·';
    })
    .join('');
}

/** For example `degraded: node3 is down, all data is available`. */
export function healthText({ health, healthReason }: HealthReport, palette: Palette): string {
  const paint = { healthy: palette.green, degraded: palette.yellow, unavailable: palette.red };
  return `${paint[health](health)}: ${healthReason}`;
}
