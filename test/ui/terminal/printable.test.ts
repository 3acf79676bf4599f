// Tests that stored text cannot control the terminal or break a line.

import { describe, expect, it } from 'vitest';
import { oneLine, printable } from '../../../src/ui/terminal/text.ts';

describe('a printed key', () => {
  it('is shown unchanged if it is printable', () => {
    for (const key of ['user:1001', 'ключ🙂', '-k', 'a b']) expect(printable(key)).toBe(key);
  });

  it('is quoted and escaped otherwise', () => {
    expect(printable('a\nb\tc')).toBe('"a\\nb\\tc"');
    expect(printable('\u001b[31mred')).toBe('"\\u001b[31mred"');
    expect(printable('\u009b2J\u007f')).toBe('"\\u009b2J\\u007f"');
    expect(printable('\u202egnp.exe')).toBe('"\\u202egnp.exe"');
  });
});

describe('a value in a list', () => {
  it('stays on one line and contains no control characters', () => {
    expect(oneLine('{"a": "b"}')).toBe('{"a": "b"}');
    expect(oneLine('one\ntwo\r\nthree\tfour')).toBe('one\\ntwo\\r\\nthree\tfour');
    expect(oneLine('\u001b[2J')).toBe('\\u001b[2J');
  });
});
