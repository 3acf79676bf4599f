// LCS: the longest common subsequence of two strings.

import { Options, oneOf, reads, twoKeys } from '../command.ts';
import type { Keyspace } from '../keyspace.ts';
import { integerOf } from '../numbers.ts';
import { mapOf, RedisError, Unsupported } from '../resp.ts';

/** Limits the product of both lengths, to which time and memory are proportional. */
const cellsMax = 1 << 24;

/** Adjacent bytes of the subsequence, and where they begin in each string. */
interface Match {
  readonly starts: readonly [number, number];
  readonly text: string;
}

/** Finds the matching ranges of the two strings, the last one first. */
function matchesOf(a: string, b: string): Match[] {
  if (a.length * b.length > cellsMax) throw new Unsupported('ERR String too long for LCS');
  const lengths = new Uint16Array(a.length * b.length);
  const upTo = (i: number, j: number): number =>
    i < 0 || j < 0 ? 0 : (lengths[i * b.length + j] ?? 0);
  for (let i = 0; i < a.length; i++)
    for (let j = 0; j < b.length; j++)
      lengths[i * b.length + j] =
        a[i] === b[j] ? upTo(i - 1, j - 1) + 1 : Math.max(upTo(i - 1, j), upTo(i, j - 1));
  const matches: Match[] = [];
  for (let i = a.length - 1, j = b.length - 1; i >= 0 && j >= 0;) {
    const last = i;
    while (i >= 0 && a[i] === b[j]) [i, j] = [i - 1, j - 1];
    if (i < last) matches.push({ starts: [i + 1, j + 1], text: a.slice(i + 1, last + 1) });
    else if (upTo(i - 1, j) > upTo(i, j - 1)) i -= 1;
    else j -= 1;
  }
  return matches;
}

function stringAt(space: Keyspace, key: string): string {
  const content = space.get(key)?.content ?? '';
  if (typeof content === 'string') return content;
  throw new RedisError('ERR The specified keys must contain string values');
}

export const lcs = reads(
  -3,
  (space, [first, second, ...words]) => {
    const a = stringAt(space, first);
    const b = stringAt(space, second);
    const wanted = new Set<string>();
    let lengthMin = 0;
    for (const options = new Options(words); options.left > 0;) {
      if (options.take('MINMATCHLEN')) lengthMin = integerOf(options.word());
      else wanted.add(oneOf(options.word(), 'LEN', 'IDX', 'WITHMATCHLEN'));
    }
    if (wanted.has('LEN') && wanted.has('IDX'))
      throw new RedisError('ERR If you want both the length and indexes, please just use IDX.');
    const all = matchesOf(a, b);
    const common = all.reduce((rest, { text }) => text + rest, '');
    if (!wanted.has('IDX')) return wanted.has('LEN') ? common.length : common;
    const matches = all
      .filter(({ text }) => text.length >= lengthMin)
      .map(({ starts, text: { length } }) => [
        ...starts.map((start) => [start, start + length - 1]),
        ...(wanted.has('WITHMATCHLEN') ? [length] : []),
      ]);
    return mapOf({ matches, len: common.length });
  },
  { keys: twoKeys },
);
