// The same commands on dsys and on Redis 7.0: every reply must have the same bytes, in RESP2 and RESP3.
// FAST_CHECK_SEED=N generates other random commands.

import { describe, expect, test, vi } from 'vitest';
import { commands } from '../../../src/redis/commands/commands.ts';
import { RawClient } from '../../redis/raw-client.ts';
import { luaExamples } from './lua-examples.ts';
import { grammars, linesOf, randomCommands } from './random-commands.ts';
import { patiently, useServers } from './servers.ts';

const ports = useServers();
const seed = Number(process.env.FAST_CHECK_SEED ?? 1);

type Lines = readonly (readonly string[])[];

/** Talks through some connections, and notes what they get. */
type Dialogue = (
  clients: [RawClient, RawClient, RawClient],
  note: (asked: unknown, reply: string) => void,
) => Promise<void>;

async function transcriptOf(port: number, protocol: number, dialogue: Dialogue): Promise<string[]> {
  using first = new RawClient(port);
  using second = new RawClient(port);
  using third = new RawClient(port);
  for (const client of [first, second, third]) await client.call(`hello ${protocol}`);
  for (const line of ['flushall', 'script flush', 'function flush', 'set wrong text'])
    await first.call(line);
  const transcript: string[] = [];
  await dialogue([first, second, third], (asked, reply) =>
    transcript.push(JSON.stringify([asked, reply])),
  );
  return transcript;
}

const oneByOne =
  (lines: Lines): Dialogue =>
  async ([client], note) => {
    for (const words of lines) note(words.join(' '), await client.call(words));
  };

const pipelined =
  (lines: Lines): Dialogue =>
  async ([client], note) => {
    for (const words of lines) client.send(words);
    for (const words of lines) note(words.join(' '), await client.read());
  };

const relay = ['eval', 'return redis.pcall(unpack(ARGV))', '0'];

const ways: Readonly<Record<string, (lines: Lines) => Dialogue>> = {
  'one by one': (lines) => oneByOne(lines.slice(0, 120)),
  pipelined,
  'in MULTI': (lines) =>
    pipelined(
      lines.flatMap((words, at) => (at % 4 === 0 ? [['exec'], ['multi'], words] : [words])),
    ),
  'in scripts': (lines) => pipelined(lines.map((words) => [...relay, ...words])),
};

/** `2: COMMAND` uses the second client. `2& COMMAND` waits until it blocks, and `2<` reads a reply. */
const story =
  (text: string): Dialogue =>
  async (clients, note) => {
    for (const line of linesOf(text)) {
      const [, number = '1', how = ':', command = ''] = /^(?:(\d)([:&<]) ?)?(.*)/.exec(line) ?? [];
      const client = clients[Number(number) - 1] ?? clients[0];
      if (how === '&') {
        const id = (await client.call('client id')).slice(1, -2);
        client.send(command);
        await vi.waitFor(
          async () => expect(await clients[0].call(`client list id ${id}`)).toContain('flags=b'),
          patiently,
        );
      } else note(line, await (how === '<' ? client.read() : client.call(command)));
    }
  };

const stories = {
  'blocked clients are served in order': `
    2& blpop a b 0 | 3& brpop b 0 | rpush b 1 2 3 | llen b | 2< | 3< | blpop b 0 | blpop b 0.01
    2& blmove a b left right 0 | 3& brpoplpush b c 0 | lpush a x | lrange c 0 -1 | 2< | 3<
    2& blmpop 0 2 a b right count 2 | rename c b | 2< | brpoplpush a b 0.01 | blpop a -1 | blpop a x
    2& bzpopmin z 0 | 3& bzmpop 0 1 z max | zadd z 1 a 2.5 b 3 c | 2< | 3< | bzpopmax z 0`,
  'a client stays blocked until there is an element': `
    2& blpop a 0 | multi | lpush a 1 | del a | exec | set a text | del a | lpush a 2 | 2<
    2& brpoplpush a wrong 0 | lpush a 3 | 2< | llen a | blpop wrong 0
    multi | blpop none 0 | brpoplpush none a 0 | bzpopmin none 0 | xread block 0 streams x $ | exec`,
  'streams wake their readers': `
    xgroup create x g $ mkstream | 2& xread block 0 streams x $ | 3& xreadgroup group g c block 0 streams x >
    xadd x 1 a b | 2< | 3< | xpending x g | xinfo stream x | xread block 5 streams x $
    3& xreadgroup group g c block 0 streams x > | xgroup destroy x g | 3< | xgroup create x g $
    3& xreadgroup group g c block 0 streams x > | del x | 3<`,
  'messages reach subscribers': `
    2: subscribe a b | 2< | 3: psubscribe a* | publish a 1 | 2< | 3< | publish c 2 | pubsub numsub a c
    pubsub numpat | pubsub channels b* | 2: ping | 2: get a | multi | publish b 3 | set k v | exec | 2<
    2: unsubscribe a | 2: unsubscribe | 2: unsubscribe | 2: get k | 3: punsubscribe | 3: ssubscribe s
    spublish s 4 | 3< | pubsub shardchannels | pubsub shardnumsub s | 3: reset | spublish s 5 | 3: get no`,
  'WATCH sees changes of any type': `
    sadd s a | watch s | 2: sadd s a | multi | scard s | exec | watch s | 2: sadd s b | multi | exec
    watch s | 2: expire s 100 | multi | exec | watch s | 2: flushdb | multi | exec | multi | exec now | exec
    set a 1 | multi | randomkey | flushall | set b 2 | keys * | scan 0 type string | exec | flushall x`,
  'numbers keep their digits': `
    set n 9007199254740991 | incr n | incr n | decrby n 5 | set n 9223372036854775807 | incr n
    zadd z 0.30000000000000004 a 1e17 b 1125899906842624.25 c 5e-324 d 0.0001 e | zrange z 0 -1 withscores
    zadd z 1e999 a | zadd z nan a | incrbyfloat f 1e30 | incrbyfloat f inf | incrbyfloat g -1e-20
    expiretime n | pexpiretime none | pttl n | constructor | config get constructor | client __proto__`,
};

const library =
  "#!lua name=tools\nredis.register_function('put', function(k, a) return redis.call('set', k[1], a[1]) end)";
const hash = 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db';
const loading = [
  ['script', 'load', 'return 1'],
  ['function', 'load', library],
  ['function', 'load', library],
  ['eval', "#!lua flags=no-writes\nreturn redis.call('del', 'a')", '0'],
  ...linesOf(`
    evalsha ${hash} 0 | evalsha_ro ${hash} 1 | script exists ${hash} x | script flush | evalsha ${hash} 0
    script kill | fcall put 1 a b | fcall_ro put 1 a b | function list withcode | function delete tools
    fcall put 0 | eval_ro return(redis.call('del','a')) 0`).map((line) => line.split(' ')),
];

describe.each([2, 3])('RESP%i', (protocol) => {
  const compare = async (dialogue: Dialogue): Promise<void> => {
    const expected = await transcriptOf(ports.redis, protocol, dialogue);
    expect(await transcriptOf(ports.dsys, protocol, dialogue)).toEqual(expected);
  };

  test.each(Object.entries(stories))('%s', (_, text) => compare(story(text)));

  test('Lua', () =>
    compare(oneByOne(luaExamples.map((source) => ['eval', source, '1', 'k', '5', '\xff\x00']))));

  test.each([1, 40, 300, 5000])(
    'streams with values of up to %i bytes are trimmed with ~',
    (bytes) => {
      const entries = Array.from({ length: 600 }, (_, at) => [
        `${1 + (at >> 2) * 50}-${at % 4}`,
        ...[at % 7 === 0 ? 'other' : 'name', 'x'.repeat((at * 7919) % bytes)],
        ...['number', String((at - 100) ** 3)],
      ]);
      const trims = entries.map((_, at) =>
        `xtrim s maxlen ~ ${entries.length - 1 - at}`.split(' '),
      );
      return compare(pipelined([...entries.map((words) => ['xadd', 's', ...words]), ...trims]));
    },
  );

  test('scripts and functions are loaded', () => compare(pipelined(loading)));

  describe.each(Object.entries({ ...grammars, 'all types': Object.values(grammars).join('') }))(
    'random commands of %s',
    (_, grammar) => {
      for (const [at, [name, way]] of Object.entries(ways).entries())
        test(name, async () =>
          compare(way(await randomCommands(grammar, 500, seed * 100 + protocol * 10 + at))),
        );
    },
  );
});

test('every command takes as many words as in Redis', async () => {
  using redis = new RawClient(ports.redis);
  const later = ['client|setinfo', 'client|maint_notifications'];
  for (const [name, { arity }] of commands)
    if (!later.includes(name))
      expect.soft(await redis.call(`command info ${name}`)).toContain(`${name}\r\n:${arity}\r\n`);
});
