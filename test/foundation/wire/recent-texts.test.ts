// Remembered texts must be those that decoding would give.

import { expect, it } from 'vitest';
import { RecentTexts } from '../../../src/foundation/wire/recent-texts.ts';

it('tells bytes with the same hash apart, also in a buffer that is reused', () => {
  const texts = new RecentTexts(String);
  const frame = Buffer.alloc(8);
  for (const name of ['Aa', 'BB', 'BB', 'Aa', '', '\0', '\0Aa'])
    expect(texts.read(frame, 2, 2 + frame.write(name, 2))).toBe(name);
});

it('decodes the same bytes once, until it has seen many others', () => {
  let decoded = 0;
  const texts = new RecentTexts(() => `${++decoded}`);
  const read = (name: string) => texts.read(Buffer.from(name), 0, name.length);
  expect(['node1', 'node2', 'node1'].map(read)).toEqual(['1', '2', '1']);
  for (let other = 0; other < 1000; other++) read(`other${other}`);
  expect(read('node1')).toBe('1003');
});
