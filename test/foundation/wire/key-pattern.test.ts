// The patterns of KEYS and SCAN. test/peers/redis compares them with Redis.

import { describe, expect, it } from 'vitest';
import { bytesOf, patternOf } from '../../../src/foundation/wire/key-pattern.ts';

describe('patterns of keys', () => {
  it.each([
    ['user:*', 'user:', ['user:1', 'user:'], ['user', 'a user:1']],
    ['h?llo', 'h', ['hello', 'h\nllo'], ['hllo', 'heello', bytesOf('héllo')]],
    ['h[a-c]x', 'h', ['hax', 'hcx'], ['hdx', 'h-x']],
    ['h[c-a]x', 'h', ['hax', 'hbx'], ['hdx', 'h-x']],
    ['h[^a-c]x', 'h', ['hdx'], ['hax', 'hx']],
    ['h[a\\-c]', 'h', ['ha', 'h-', 'hc'], ['hb']],
    ['a\\*b', 'a*b', ['a*b'], ['axb']],
    ['a\\', 'a\\', ['a\\'], ['a']],
    ['[\\]]', '', [']'], ['\\']],
    ['a.b(', 'a.b(', ['a.b('], ['axb(']],
    ['[]', '', [], ['', '[]']],
    ['[ab', '', ['a'], ['[ab']],
    ['*a*b*', '', ['xaxbx', 'ab'], ['ba']],
    ['**a', '', ['a', 'aa'], ['ab']],
    ['', '', [''], ['a']],
  ])('%s', (source, prefix, matching, others) => {
    const pattern = patternOf(source);
    expect(pattern.prefix).toBe(prefix);
    expect(matching.filter(pattern.matches)).toEqual(matching);
    expect(others.filter(pattern.matches)).toEqual([]);
  });

  it('the prefix contains only whole characters', () => {
    const { prefix, matches } = patternOf('\xc3*');
    expect(prefix).toBe('');
    expect(['é', 'è', 'e'].filter((key) => matches(bytesOf(key)))).toEqual(['é', 'è']);
  });

  // With backtracking, this takes longer than the universe exists.
  it('many stars cost no more than the product of both lengths', () => {
    const { matches } = patternOf(`${'a*'.repeat(1000)}b`);
    expect(matches('a'.repeat(4000))).toBe(false);
    expect(matches(`${'a'.repeat(4000)}b`)).toBe(true);
  });
});
