// Tests what a client remembers of the keys that it has used.

import { expect, it } from 'vitest';
import { logVector } from '../../../../src/core/clocks/vector.ts';
import type { Version } from '../../../../src/core/model/ids.ts';
import { logIndex, term } from '../../../../src/core/model/ids.ts';
import { SeenVersions } from '../../../../src/database/client/operations/monotonic-reads.ts';

const versionAt = (index: number): Version => ({
  index: logIndex(index),
  term: term(1),
  vector: logVector(logIndex(index)),
  hlc: { wallMs: 0, logical: 0 },
});

it('remembers the latest 10,000 keys, and forgets old ones', () => {
  const seen = new SeenVersions();
  const isRemembered = (number: number) => seen.isOutdated(`key:${number}`, null);
  let forgotten = 0;
  for (let number = 0; number < 30_000; number++) {
    seen.note(`key:${number}`, versionAt(1));
    if (!isRemembered(Math.max(0, number - 9999))) forgotten += 1;
  }
  expect(forgotten).toBe(0);
  expect(isRemembered(0)).toBe(false);
});

it('remembers the newest version of a key that is used again and again', () => {
  const seen = new SeenVersions();
  for (let number = 1; number <= 30_000; number++) {
    seen.note(`key:${number}`, versionAt(1));
    if (number % 5000 === 0) seen.note('used', versionAt(number));
  }
  expect(seen.isOutdated('used', versionAt(29_999))).toBe(true);
  expect(seen.isOutdated('used', versionAt(30_000))).toBe(false);
});
