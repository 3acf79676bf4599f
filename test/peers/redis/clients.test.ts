// The same programs on dsys and on Redis, with two widespread clients: every response must be equal.
// Needs `redis-server` and `redis-benchmark` on PATH.

import { connect } from 'node:net';
import { execa } from 'execa';
import * as fc from 'fast-check';
import { Redis as IoRedis } from 'ioredis';
import { createClient } from 'redis';
import { describe, expect, test } from 'vitest';
import { useServers } from './servers.ts';

const ports = useServers();
const urlOf = (port: number): string => `redis://127.0.0.1:${port}`;

interface Client {
  /** Any command by its words. An error is a response, too. */
  call(name: string, ...args: string[]): Promise<unknown>;
  /** What an application writes with the methods of its library. */
  program(): Promise<unknown>;
  close(): Promise<void>;
}

const answerOf = (work: Promise<unknown>): Promise<unknown> =>
  work.catch((error: Error) => `error: ${error.message}`);

async function connectIoRedis(url: string): Promise<Client> {
  const redis = new IoRedis(url);
  const other = new IoRedis(url);
  return {
    call: (name, ...args) => answerOf(redis.call(name, ...args)),
    async program() {
      await redis.mset({ apples: 3, pears: 4 });
      const together = await redis.multi().incr('apples').decrby('pears', 2).get('pears').exec();
      await redis.watch('apples');
      await other.set('apples', 100);
      const missed = await redis.multi().set('apples', 0).exec();
      const pipelined = await redis.pipeline().set('p', 1).incr('p').get('p').exec();
      const binary = Buffer.from([0, 255, 13, 10]);
      await redis.set('binary', binary);
      const keys = [];
      for await (const page of redis.scanStream({ match: 'ap*' })) keys.push(...page);
      return [together, missed, pipelined, await redis.getBuffer('binary'), keys];
    },
    async close() {
      await Promise.all([redis.quit(), other.quit()]);
    },
  };
}

async function connectNodeRedis(url: string): Promise<Client> {
  const redis = await createClient({ url, RESP: 3 }).connect();
  const other = await redis.duplicate().connect();
  return {
    call: (...words) => answerOf(redis.sendCommand(words)),
    async program() {
      await redis.mSet({ apples: '3', pears: '4' });
      const together = await redis.multi().incr('apples').decrBy('pears', 2).get('pears').exec();
      await redis.watch('apples');
      await other.set('apples', '100');
      const missed = await answerOf(redis.multi().set('apples', '0').exec());
      const old = await redis.set('pears', 'x', {
        GET: true,
        expiration: { type: 'EX', value: 50 },
      });
      const keys = [];
      for await (const page of redis.scanIterator({ MATCH: 'ap*' })) keys.push(...page);
      const exists = await redis.exists(['apples', 'pears', 'plums']);
      return [together, missed, old, await redis.ttl('pears'), keys, exists];
    },
    async close() {
      await Promise.all([redis.close(), other.close()]);
    },
  };
}

const clients = { ioredis: connectIoRedis, 'node-redis': connectNodeRedis };

/** Lines of words. Each script begins with an empty database. */
const scripts = {
  strings: `
    get a | set a 1 | get a | strlen a | strlen none | append a 23 | append new x | getdel a | get a
    getdel a | set a x get | set a y get | set none z xx | set a z nx | set a z xx | get a
    set a b nx xx | set a b ex | set a b ex ten | set a b ex 0 | set a b ex 5 px 5 | set a b bad
    set n 5 nx get | get n | mset a 1 b 2 c 3 | mget a none c | mset a 1 b | msetnx x 1 a 9 | get x
    msetnx x 1 y 2 | mget x y | set a 1 nx nx | set a 1 xx xx get | set a 1 keepttl ex 5 | set a 1 ex
    set a b ex ten nx xx`,
  numbers: `
    incr n | incrby n 10 | decr n | decrby n 20 | get n | incrby n -5 | incrby n x | incrby n 1.5
    set t text | incr t | set s 007 | incr s | set z 0 | decr z | incr z`,
  keys: `
    exists a | mset a 1 ab 2 b 3 | exists a ab a none | type a | type none | keys b* | keys [ab]
    keys ?b | keys [^a]* | dbsize | scan 0 match b | scan 0 type list | scan x | scan 0 count 0
    del a none a | unlink ab | dbsize`,
  expiry: `
    set r 1 ex 10 ex 20 | ttl r | set r 1 keepttl keepttl | ttl r | getex r ex 30 ex 40 | ttl r
    getex r persist persist | ttl r | getex none ex 0 | getex r ex 0 | getex none ex | getex r ex 5 px 5
    set r 1 ex 9223372036854775807 | set r 1 ex 9223372036854775808 | set r 1 px -9223372036854775808
    getex r ex 9223372036854775807 | expire r 9223372036854775807 | pexpire r 9223372036854775807
    expire r -9223372036854775807 | expire none 9223372036854775 | expire r ten what
    ttl none | set a 1 | ttl a | expire a 100 | ttl a | persist a | ttl a | persist a | persist none
    set a 1 ex 50 | ttl a | incr a | ttl a | append a 0 | ttl a | set a 2 keepttl | ttl a | set a 3 | ttl a
    expire a 100 nx | expire a 50 gt | expire a 200 gt | expire a 300 lt | ttl a | expire a 9 nx gt
    expire a 9 what | pexpire a 100000 | ttl a | getex a persist | ttl a | getex a ex 30 | ttl a | getex none
    getex a bad 1 | getex a | expire a -1 | exists a | set a 1 pxat 1000 | get a | expire none 10
    set a 1 px 20000 | ttl a | expire a x | set a 1 exat 99999999999999999999`,
  transactions: `
    exec | discard | multi | multi | set a 1 | incr a | get a | ttl a | exec | get a
    multi | set a text | incr a | set b 2 | exec | mget a b | multi | set a 9 | discard | get a
    multi | set a | set a 5 | exec | get a | multi | nonsense | exec | watch a | multi | get a | exec
    watch a | set a new | multi | set a lost | exec | get a | watch a | set a newer | unwatch | multi
    set a kept | exec | get a | multi | watch a | exec | multi | exec | watch | multi | set k v ex 70
    ttl k | append k w | ttl k | ping | exec | multi | incr k | getdel k | exists k | exec
    watch a | multi | unwatch | set a 1 | exec | multi | client setname x
    client getname | exec | client getname`,
  connection: `
    ping | ping hello | ping a b | echo hi | echo | select 0 | select 1 | select x | client getname
    client setname me | client getname | client nonsense | auth secret | auth default x | auth other x
    client | client id x | client getname x | config get | config get MaxMemory-policy none
    config get key-load-delay | config get key-load* | info nonsense
    config nonsense | hello 9 | hello x | hello 3 what | get | nonsense a b c`,
} as const;

describe.each(Object.entries(clients))('with %s, dsys answers like Redis', (_name, connectTo) => {
  const onBoth = async (work: (client: Client) => Promise<unknown>): Promise<unknown[]> => {
    const answers: unknown[] = [];
    for (const url of [urlOf(ports.dsys), urlOf(ports.redis)]) {
      const client = await connectTo(url);
      const all = (await client.call('keys', '*')) as string[];
      if (all.length > 0) await client.call('del', ...all);
      answers.push(await work(client));
      await client.close();
    }
    return answers;
  };

  test.each(Object.entries(scripts))('to commands about %s', async (_, script) => {
    const lines = script.split(/[|\n]/).map((line) => line.trim());
    const [here, there] = await onBoth(async (client) => {
      const answers: unknown[] = [];
      for (const line of lines.filter((each) => each !== '')) {
        const [command = '', ...args] = line.split(' ');
        const answer = await client.call(command, ...args);
        // Redis has no order of keys.
        answers.push([line, command === 'keys' ? [answer].flat().sort() : answer]);
      }
      return answers;
    });
    expect(here).toEqual(there);
  });

  test('to a program', async () => {
    const [here, there] = await onBoth((client) => client.program());
    expect(here).toEqual(there);
  });
});

/** What a raw connection reads until the server closes it. */
async function answerTo(url: string, request: string): Promise<string> {
  const socket = connect({ port: Number(new URL(url).port), host: '127.0.0.1' });
  socket.write(request, 'latin1');
  let answer = '';
  for await (const chunk of socket) answer += chunk;
  return answer;
}

test.each([
  ...[
    '*x',
    '*',
    '*3000000000',
    '*-1',
    '*0',
    '*1\r\n$-1',
    '*1\r\n$x',
    '*1\r\nfoo',
    '*1\r\n$2000000000',
  ],
  ...[
    'set """a""" b',
    'set "a b',
    "set 'a b",
    'set "a"b c',
    'echo "a b"',
    "echo 'it\\'s'",
    'echo a"b"',
  ],
  ...['echo "\\x41\\n\\q"', "echo '\\n'", 'echo ""', '  echo\ta  ', '', 'echo \xe9'],
])('%j gets the response of Redis', async (line) => {
  const request = `PING\r\n${line}\r\nQUIT\r\n`;
  const answers = [urlOf(ports.dsys), urlOf(ports.redis)].map((url) => answerTo(url, request));
  const [here, there] = await Promise.all(answers);
  expect(here).toEqual(there);
});

test('patterns match the same keys as in Redis', async () => {
  const here = new IoRedis(urlOf(ports.dsys));
  const there = new IoRedis(urlOf(ports.redis));
  const characters = ['a', 'b', 'c', '-', ']', '[', '^', '\\', '*', '?'];
  const text = fc
    .array(fc.constantFrom(...characters), { minLength: 1, maxLength: 7 })
    .map((parts) => parts.join(''));
  const keys = await fc.sample(text, { numRuns: 300, seed: 1 });
  for (const redis of [here, there]) {
    const old = await redis.keys('*');
    if (old.length > 0) await redis.del(old);
    await redis.mset(new Map(keys.map((key) => [key, '1'])));
  }
  for (const pattern of await fc.sample(text, { numRuns: 500, seed: 2 })) {
    const found = await Promise.all([here, there].map((redis) => redis.keys(pattern)));
    expect([pattern, found[0]?.sort()]).toEqual([pattern, found[1]?.sort()]);
  }
  await Promise.all([here.quit(), there.quit()]);
});

test('redis-benchmark runs without an error', async () => {
  const port = String(ports.dsys);
  const args = ['-p', port, '-t', 'set,get,incr,lpush,hset,zadd,mset', '-n', '5000', '--csv'];
  const { stdout, stderr } = await execa('redis-benchmark', args);
  expect(stderr).toBe('');
  expect(stdout.split('\n').map((line) => line.split(',')[0])).toEqual([
    '"test"',
    '"SET"',
    '"GET"',
    '"INCR"',
    '"LPUSH"',
    '"HSET"',
    '"ZADD"',
    '"MSET (10 keys)"',
  ]);
});
