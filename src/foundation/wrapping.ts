// Wraps text for terminals and for the messages of failed tests.

import { stripVTControlCharacters } from 'node:util';

interface Folding {
  /** Default: the width of the terminal. */
  readonly width?: number;
  /** Indentation of continuation lines. */
  readonly indent?: string;
  readonly between?: string;
}

/** Wraps a text at its spaces, or a list between its items, into lines of at most `width` characters. */
export function wrapWords(
  words: string | readonly string[],
  { width = terminalWidth(), indent = '', between = ' ' }: Folding,
): string {
  const lines: string[] = [];
  for (const word of typeof words === 'string' ? words.split(' ') : words) {
    const last = lines.at(-1);
    const longer = `${last}${between}${word}`;
    // A line that has only its indentation takes a word of any length.
    if (last !== undefined && (visibleLength(longer) <= width || last.trim() === ''))
      lines[lines.length - 1] = longer;
    else lines.push(lines.length === 0 ? word : `${indent}${word}`);
  }
  return lines.join('\n');
}

/** Unlimited if the output does not go to a terminal. */
export function terminalWidth(): number {
  return process.stdout.isTTY ? process.stdout.columns || 80 : Number.POSITIVE_INFINITY;
}

/** Length without color codes. */
export function visibleLength(text: string): number {
  return stripVTControlCharacters(text).length;
}
