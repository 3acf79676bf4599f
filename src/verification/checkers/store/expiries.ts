// Values with a TTL. Their expiry is an implied operation that deletes the value. It may happen from the
// earliest time that the history states until the value is overwritten. If the history also states a
// latest time, and no other write can replace the TTL until then, it must happen.

import { type Access, endOf, isWrite, overwriteTimes, valueWritten } from './accesses.ts';

/**
 * Returns the implied expiries of a key. `initialExpires` means that its value from before the history may
 * have had a TTL.
 */
export function expiriesOf(
  accesses: readonly Access[],
  initialExpires: boolean,
): readonly Access[] {
  const writes = accesses.filter(isWrite);
  const replacing = writes.filter((write) => !keepsTtl(write));
  const clearedAt = overwriteTimes(replacing);
  // An increment, or a write that keeps the TTL, passes the TTL on to a new value. If there is such a write,
  // we cannot know which value is the one that expires.
  const isInherited = writes.some(keepsTtl);
  const [first] = accesses;
  const expiries: Access[] = [];
  if (initialExpires && first !== undefined)
    expiries.push(
      expiryOf(first, [first.times[0], clearedAt(Number.NEGATIVE_INFINITY)], 'unknown'),
    );
  let earlierEnd = Number.NEGATIVE_INFINITY;
  for (const [at, write] of replacing.entries()) {
    const hasOverlap = earlierEnd >= write.times[0] || write.outcome !== 'ok';
    earlierEnd = Math.max(earlierEnd, endOf(write));
    if (typeof write.expiry !== 'object') continue;
    const [earliest, latest] = write.expiry;
    const nextCall = replacing[at + 1]?.times[0] ?? Number.POSITIVE_INFINITY;
    const isDue = latest !== null && !hasOverlap && nextCall > latest;
    const until = isDue ? latest : clearedAt(endOf(write));
    if (earliest > until) continue;
    const expiry = expiryOf(write, [earliest, until], isDue ? 'ok' : 'unknown');
    const input = [valueWritten(write) ?? null, null];
    expiries.push(isInherited ? expiry : { ...expiry, f: 'cas', input });
  }
  return expiries;
}

/** Does the access keep a TTL that an earlier write has set? For a read: does it show such a TTL? */
export function keepsTtl({ f, expiry }: Access): boolean {
  return f === 'incr' || expiry === 'keep';
}

function expiryOf(
  write: Access,
  [from, until]: readonly [number, number],
  outcome: 'ok' | 'unknown',
): Access {
  const times = [from, Number.isFinite(until) ? until : null] as const;
  const deletion = { f: 'delete', client: null, input: null, output: null, expiry: undefined };
  return { ...write, ...deletion, outcome, times, isImplied: true };
}
