// What programs write to a connection, as the messages of a counterexample.

import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { Conversation } from '../../../src/verification/protocols/conversation.ts';
import { describeSql } from '../../../src/verification/protocols/sql.ts';
import { formatMessage } from '../../../src/verification/trace/format-network.ts';

/** A write that begins with `>` is from the caller, and one with `<` from the callee. */
function messagesOf(...writes: readonly string[]) {
  const conversation = new Conversation({ requests: 'server:80', responses: 'client' }, 'client#1');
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

test('other protocols show text or hex', () => {
  expect(linesOf('>hello\n', '<\x00\x01\x02')).toEqual([
    'sends "hello" to server:80',
    'sends <3 bytes: 00 01 02> to client',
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

const int = (value: number, bytes = 4) =>
  Buffer.from((value >>> 0).toString(16).padStart(8, '0'), 'hex').toString('latin1', 4 - bytes);
const frame = (type: string, body = '') => `${type}${int(body.length + 4)}${body}`;
const valuesOf = (values: readonly (string | null)[]) =>
  int(values.length, 2) +
  values.map((each) => (each === null ? int(-1) : int(each.length) + each)).join('');
const parse = (name: string, sql: string) => frame('P', `${name}\0${sql}\0${int(0, 2)}`);
const execute = (name: string, ...values: (string | null)[]) =>
  frame('B', `\0${name}\0${int(0, 2)}${valuesOf(values)}${int(0, 2)}`) + frame('E', `\0${int(0)}`);
const error = (severity: string, code: string) => frame('E', `V${severity}\0C${code}\0Mwhy\0\0`);
const done = (tag: string) => frame('C', `${tag}\0`);
const ready = frame('Z', 'I');
const startup = [`>${int(9)}${int(3 << 16)}\0`, `<${frame('R', int(0))}${ready}`];
const sqlLinesOf = (...writes: readonly string[]) => linesOf(...startup, ...writes).slice(2);

test('PostgreSQL: a prepared statement keeps its text, and each execution has its parameters', () => {
  const requests = `>${execute('s', '7', null)}${frame('S')}${execute('s', 'x y', '\0\x01')}${frame('S')}`;
  const row = frame('D', valuesOf(['1', 'a']));
  const lines = sqlLinesOf(
    `>${parse('s', 'SELECT * FROM t WHERE a = $1')}${frame('D', 'Ss\0')}${frame('H')}`,
    `<${frame('1')}${frame('t')}${frame('T')}`,
    requests,
    `<${frame('2')}${row}${done('SELECT 1')}${ready}${frame('2')}${row}${row}${done('SELECT 2')}${ready}`,
  );
  expect(lines.filter((line) => line.includes('→'))).toEqual([
    'prepare SELECT * FROM t WHERE a = $1 → OK',
    `SELECT * FROM t WHERE a = $1 [7, NULL] → (1, 'a')`,
    `SELECT * FROM t WHERE a = $1 ['x y', <2 bytes>] → 2 rows`,
  ]);
});

test('PostgreSQL: after an error, requests are skipped up to the next Sync', () => {
  const flushed = `>${parse('', 'DELETE FROM t')}${execute('')}${frame('H')}`;
  const writes = [flushed, flushed, `>${frame('S')}`, `<${error('ERROR', '42P01')}${ready}`];
  expect(sqlLinesOf(...writes).slice(3)).toEqual([
    'DELETE FROM t → ERROR 42P01: why',
    'DELETE FROM t → skipped',
    'Sync → OK',
  ]);
});

test('PostgreSQL: frames may span writes, and the server can speak first', () => {
  const commit = [...frame('Q', 'COMMIT\0')].map((byte) => `>${byte}`);
  const pushed = `<${frame('A', `${int(1)}jobs\0new\0`)}${error('FATAL', '57P01')}`;
  expect(sqlLinesOf(...commit, `<${done('ROLLBACK')}`, `<${ready}`, pushed)).toEqual([
    'COMMIT',
    'COMMIT → ROLLBACK',
    `sends NOTIFY jobs, 'new' to client#1`,
    'sends FATAL 57P01: why to client#1',
  ]);
});

test.each([
  ['/* a */ select "u"."id" from "public"."users" "u" -- update x', 'SELECT users', true],
  [`SELECT 'delete from a' FROM jobs FOR UPDATE SKIP LOCKED`, 'SELECT jobs', false],
  ['WITH j AS (SELECT id FROM jobs FOR UPDATE) UPDATE jobs SET n = 7', 'UPDATE jobs', false],
  ['insert into café values (7) on conflict (id) do update set n = 1', 'INSERT café', false],
  ['SELECT pg_advisory_lock(7)', 'SELECT pg_advisory_lock', false],
  ['START TRANSACTION', 'BEGIN', false],
  ['SAVEPOINT s_7f3a', 'SAVEPOINT', false],
  ['', 'empty statement', false],
])('PostgreSQL: the name of %j has no values', (sql, name, isRead) => {
  expect(describeSql(sql)).toMatchObject({ name, isRead });
});

test('PostgreSQL: a long statement keeps its table and its conditions', () => {
  const sql = `SELECT ${'"users"."column", '.repeat(30)}1\n  FROM users WHERE id = $1 FOR UPDATE;`;
  expect(describeSql(sql).text).toBe('SELECT … FROM users WHERE id = $1 FOR UPDATE');
});

test('PostgreSQL: damaged frames are shown as data', () => {
  const random = seededRandom('postgres');
  const intact = `${parse('s', 'SELECT $1')}${execute('s', '7')}${frame('S')}${error('ERROR', '1')}`;
  for (let round = 0; round < 500; round++) {
    const at = random.below(intact.length);
    const damaged =
      intact.slice(0, at) + String.fromCharCode(random.below(256)) + intact.slice(at + 1);
    expect(() => sqlLinesOf(`>${damaged}`, `<${damaged}`)).not.toThrow();
  }
  expect(sqlLinesOf(`>Q${int(1)}`)).toEqual(['sends <5 bytes: 51 00 00 00 01> to server:80']);
});

test('HTTP: a response is found behind early hints', () => {
  const hints = 'HTTP/1.1 103 Early Hints\r\nLink: </a.png 200w>\r\n\r\n';
  expect(linesOf('>GET / HTTP/1.1\r\n\r\n', `<${hints}HTTP/1.1 404 `)).toEqual([
    'GET /',
    'GET / → 404',
  ]);
});

test('SMTP: an accepted mail is whole, and has only its own recipients', () => {
  const text = `Subject: a\r\n\r\n.${'x'.repeat(100_000)}\r\n`;
  const envelope = (name: string) => [`>MAIL FROM:<s@a>\r\nRCPT TO:<${name}@a>\r\n`, '<250 ok\r\n'];
  const data = (reply: string) => [
    '>DATA\r\n',
    '<354 go\r\n',
    `>${text.replace('.', '..')}.\r\n`,
    reply,
  ];
  const messages = messagesOf(
    '<220 hello\r\n',
    ...[...envelope('ann'), ...data('<550 no\r\n')],
    ...[...envelope('bob'), ...envelope('eve'), ...data('<250 ok\r\n')],
  );
  expect(messages.flatMap(({ mail }) => mail ?? [])).toEqual([
    { to: ['eve@a'], bytes: Buffer.from(text) },
  ]);
});

test('Redis: a reply may be split at any byte', () => {
  const reply = '*3\r\n$6\r\n+a\r\n:1\r\n*1\r\n:7\r\n$-1\r\n';
  const sent = `>${command('EXEC')}${command('PING')}`;
  const splits = Array.from(reply.slice(1), (_, at) => [
    reply.slice(0, at + 1),
    reply.slice(at + 1),
  ]);
  for (const parts of [...splits, [...reply]])
    expect(
      messagesOf(sent, ...[...parts, '+PONG\r\n'].map((part) => `<${part}`)).slice(2),
    ).toMatchObject([{ name: 'EXEC' }, { name: 'PING', result: 'PONG' }]);
});
