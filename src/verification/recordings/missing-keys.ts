// A scan that does not return a key has read it as missing. This adds such reads to a recording, so that a
// scan which misses an acknowledged write is a violation.

import { precedes } from '../../core/model/key-intervals.ts';
import type { RecordedCall, ScannedRange } from '../../database/client/recording-client.ts';

/**
 * Replaces the last line of each scan by reads of the keys that it has left out, although their last
 * acknowledged write gave them a value. Each write gets at most one such read. The calls are in call order.
 */
export function withMissingKeys(calls: readonly RecordedCall[]): readonly RecordedCall[] {
  const scanOf = ({ client, call }: RecordedCall) => `${client} ${call}`;
  const returned = new Map(
    calls.filter(({ scanned }) => scanned).map((each) => [scanOf(each), new Set<string>()]),
  );
  if (returned.size === 0) return calls;
  for (const call of calls)
    for (const { key } of call.accesses) returned.get(scanOf(call))?.add(key);
  const endOf = (call: RecordedCall | undefined) => call?.return ?? Number.POSITIVE_INFINITY;
  const ends = calls.filter(({ outcome }) => outcome === 'ok').sort((a, b) => endOf(b) - endOf(a));
  const stored = new Set<string>();
  return calls.flatMap(({ scanned, ...call }): readonly RecordedCall[] => {
    if (scanned === undefined) return [call];
    while (endOf(ends.at(-1)) < call.call)
      for (const { key, write } of ends.pop()?.accesses ?? [])
        if (write !== undefined) stored[write === null ? 'delete' : 'add'](key);
    const seen = returned.get(scanOf(call));
    const missing = [...stored].filter((key) => !seen?.has(key) && covers(scanned, key));
    for (const key of missing) stored.delete(key);
    return missing.map((key, at) => ({
      ...call,
      id: `${call.id}.${at}`,
      accesses: [{ key, read: null }],
    }));
  });
}

function covers({ prefix, after, upTo }: ScannedRange, key: string): boolean {
  return (
    key.startsWith(prefix) &&
    (after === null || precedes(after, key)) &&
    (upTo === null || precedes(key, upTo))
  );
}
