// Tests the wire format of Redis.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encode, nullArray, type Reply, RequestReader } from '../../src/redis/resp.ts';

const requestsIn = (chunks: readonly (Buffer | string)[]) => {
  const reader = new RequestReader();
  return chunks.flatMap((chunk) => [...reader.requests(Buffer.from(chunk))]);
};

describe('requests', () => {
  it('are the same however they are divided into chunks', async () => {
    const word = fc
      .uint8Array({ maxLength: 20 })
      .map((bytes) => Buffer.from(bytes).toString('latin1'));
    const commands = fc.array(fc.array(word, { minLength: 1, maxLength: 4 }), { maxLength: 6 });
    await fc.assert(
      fc.property(commands, fc.array(fc.nat(400)), (sent, cuts) => {
        const bytes = Buffer.from(sent.map((words) => encode(words, 2)).join(''), 'latin1');
        const places = [0, ...cuts.filter((at) => at < bytes.length), bytes.length];
        places.sort((a, b) => a - b);
        const chunks = places.slice(1).map((end, at) => bytes.subarray(places[at], end));
        expect(requestsIn(chunks)).toEqual(sent);
      }),
    );
  });

  it('can be lines of words', () => {
    expect(requestsIn(['PING\r\nSET a', ' 1\n\r\n  GET   a \r\n'])).toEqual([
      ['PING'],
      ['SET', 'a', '1'],
      ['GET', 'a'],
    ]);
  });

  it.each([
    ['SET a "b c"', ['SET', 'a', 'b c']],
    ['SET "a\\"b" \'c\\\'d\'', ['SET', 'a"b', "c'd"]],
    ['SET "\\x41\\n\\r\\t\\a\\q" \'\\n\'', ['SET', 'A\n\r\t\x07q', '\\n']],
    ['SET key="b c" ""', ['SET', 'key=b c', '']],
  ])('%s is read like a line of a shell', (line, words) => {
    expect(requestsIn([`${line}\r\n`])).toEqual([words]);
  });

  it.each([
    ['*x\r\n', 'invalid multibulk length'],
    ['*2000000\r\n', 'invalid multibulk length'],
    ['*1\r\n+PING\r\n', "expected '$', got '+'"],
    ['*1\r\n$-1\r\n', 'invalid bulk length'],
    ['*1\r\n$99999999\r\n', 'invalid bulk length'],
    ['x'.repeat(70_000), 'too big inline request'],
    [`*1\r\n$${'1'.repeat(70_000)}`, 'too big bulk count string'],
    ['POST / HTTP/1.1\r\n', 'this is not an HTTP server'],
    ['Host: localhost\r\n', 'this is not an HTTP server'],
    ['*\r\n', 'invalid multibulk length'],
    [`*${'1'.repeat(70_000)}`, 'too big mbulk count string'],
    ['SET a "b c\r\n', 'unbalanced quotes in request'],
    ['SET a "b"c\r\n', 'unbalanced quotes in request'],
    ['SET """a""" b\r\n', 'unbalanced quotes in request'],
    ["SET 'a b\r\n", 'unbalanced quotes in request'],
  ])('%j', (bytes, error) => {
    expect(() => requestsIn([bytes])).toThrow(error);
  });
});

it('replies have a form for each version of the protocol', () => {
  const reply: Reply = [
    null,
    1,
    '\xc3\xa9',
    { status: 'O\r\nK' },
    { error: 'ERR a\nb' },
    nullArray,
    [],
  ];
  expect(encode(reply, 2)).toBe(
    '*7\r\n$-1\r\n:1\r\n$2\r\n\u00c3\u00a9\r\n+O  K\r\n-ERR a b\r\n*-1\r\n*0\r\n',
  );
  expect(encode(reply, 3)).toBe(
    '*7\r\n_\r\n:1\r\n$2\r\n\u00c3\u00a9\r\n+O  K\r\n-ERR a b\r\n_\r\n*0\r\n',
  );
  const pairs: Reply = { pairs: [['a', 1]] };
  expect([encode(pairs, 2), encode(pairs, 3)]).toEqual([
    '*2\r\n$1\r\na\r\n:1\r\n',
    '%1\r\n$1\r\na\r\n:1\r\n',
  ]);
});
