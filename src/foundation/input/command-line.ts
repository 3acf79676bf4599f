// Refuses arguments that are not UTF-8. Node.js replaces their bytes by U+FFFD, which would change a value,
// and make different keys equal.

import { readFileSync } from 'node:fs';
import { argumentError } from '../errors.ts';
import { ifPossible } from '../if-possible.ts';

/** `words` are the last arguments of this process. */
export function expectUtf8Arguments(words: readonly string[], readBytes = readOwnBytes): void {
  const suspects = words.filter((word) => word.includes('\uFFFD'));
  if (suspects.length === 0) return;
  // Latin-1 has one character for each byte, so the comparison is exact.
  const given = readBytes()?.toString('latin1').split('\0').slice(0, -1).slice(-words.length);
  const at = words.findIndex(
    (word, at) => suspects.includes(word) && Buffer.from(word).toString('latin1') !== given?.[at],
  );
  if (at < 0) return;
  const problem = given
    ? 'is not UTF-8'
    : 'contains U+FFFD, which replaces bytes that are not UTF-8';
  throw argumentError(
    `argument ${at + 1} ${problem}`,
    'convert it with iconv -f ENCODING -t UTF-8; put reads any bytes of a value from stdin',
  );
}

export function isStartedByNpm(): boolean {
  return /^['"]?dsys\b/.test(process.env.npm_lifecycle_script ?? '');
}

/** Null without /proc, and under npx or npm run, which have already replaced the bytes. */
function readOwnBytes(): Buffer | null {
  if (isStartedByNpm()) return null;
  return ifPossible(() => readFileSync('/proc/self/cmdline'));
}
