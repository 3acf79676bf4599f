// What programs write to a connection, as the messages of a counterexample.

import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { Conversation } from '../../../src/simulation/network/protocols/conversation.ts';
import { formatMessage } from '../../../src/simulation/trace/format-network.ts';

/** A write that begins with `>` is from the caller, and one with `<` from the callee. */
function messagesOf(...writes: readonly string[]) {
  const conversation = new Conversation({ requests: 'server:80', responses: 'client' });
  return writes.flatMap((write) =>
    conversation.messagesIn({
      direction: write[0] === '>' ? 'requests' : 'responses',
      bytes: Buffer.from(write.slice(1), 'latin1'),
      atMs: 0,
      originOf: () => null,
    }),
  );
}

const linesOf = (...writes: readonly string[]) =>
  messagesOf(...writes).map((message) => formatMessage(message, 'reader'));

const command = (...words: readonly string[]): string =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;

test('HTTP: a response names its request, and bodies are no messages', () => {
  const writes = ['>POST /orders/7 HTTP/1.1\r\n\r\n', '>body', '<HTTP/1.1 201 '];
  expect(linesOf(...writes)).toEqual(['POST /orders/7', 'POST /orders/7 → 201']);
});

test.each([
  ['/orders/7/pay', 'GET /orders'],
  ['/orders?id=7', 'GET /orders'],
  ['/7f3a', 'GET /'],
])('HTTP: the name of %s has no id', (path, name) => {
  expect(messagesOf(`>GET ${path} HTTP/1.1\r\n`)[0]?.name).toBe(name);
});

test('WebSocket: frames are unmasked after the upgrade', () => {
  const upgrade = ['>GET / HTTP/1.1\r\n', '<HTTP/1.1 101 '];
  expect(linesOf(...upgrade, '>\x81\x82\x01\x02\x03\x04ik', '<\x88\x00').slice(2)).toEqual([
    'sends message hi to server:80',
    'sends close frame to client',
  ]);
});

test('Redis: the replies of a pipeline are matched in order, and pushed messages answer nothing', () => {
  const requests = `>${command('get', 'a')}${command('LRANGE', 'q', '0', '-1')}`;
  const replies = `<$-1\r\n${command('message', 'news', 'x')}*2\r\n*1\r\n:1\r\n$2\r\n\r\n\r\n`;
  expect(linesOf(requests, replies).slice(2)).toEqual([
    'GET a → nil',
    'sends [message news x] to client',
    'LRANGE q 0 -1 → [1 ]',
  ]);
});

test.each([
  [['SET', 'k', 'v', 'NX', 'PX', '300'], 300],
  [['set', 'k', 'v', 'ex', '2'], 2000],
  [['SETEX', 'k', '3', 'v'], 3000],
  [['PEXPIRE', 'k', '40'], 40],
  [['SET', 'k', 'EX'], undefined],
])('Redis: %j has a TTL of %s ms', (words, ttlMs) => {
  expect(messagesOf(`>${command(...words)}`)[0]?.ttlMs).toBe(ttlMs);
});

test('other protocols show text or sizes', () => {
  expect(linesOf('>hello\n', '<\x00\x01\x02')).toEqual([
    'sends "hello" to server:80',
    'sends <3 bytes> to client',
  ]);
});

test('no bytes make it throw', () => {
  const random = seededRandom('conversation');
  const parts = [
    '*',
    '$',
    '%',
    '-1',
    '2',
    '99999999999',
    '\r\n',
    'HTTP/1.1 101',
    '\xff',
    '\x7f',
    'a',
  ];
  const noise = () => Array.from({ length: 8 }, () => parts[random.below(parts.length)]).join('');
  for (const opening of ['>GET / HTTP/1.1\r\n', `>${command('PING')}`, '>'])
    for (let round = 0; round < 300; round++)
      expect(() => linesOf(opening, `<${noise()}`, `>${noise()}`, `<${noise()}`)).not.toThrow();
});
