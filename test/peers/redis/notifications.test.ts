// The same commands on dsys and on Redis 7.0 must publish the same keyspace events, in the same order.
// FAST_CHECK_SEED=N generates other random commands.

import { describe, expect, test } from 'vitest';
import { RawClient } from '../../redis/raw-client.ts';
import { grammars, linesOf, randomCommands } from './random-commands.ts';
import { useServers } from './servers.ts';

const ports = useServers();
const seed = Number(process.env.FAST_CHECK_SEED ?? 1);

type Lines = readonly (readonly string[])[];

const wordsOf = (text: string): Lines => linesOf(text).map((line) => line.split(' '));

/** Each group of commands, with the events that it has caused. */
async function transcriptOf(port: number, flags: string, groups: readonly Lines[]) {
  using client = new RawClient(port);
  using subscriber = new RawClient(port);
  await client.call('flushall');
  await client.call(['config', 'set', 'notify-keyspace-events', flags]);
  await subscriber.call('psubscribe *');
  const transcript: string[] = [];
  for (const lines of groups) {
    for (const words of lines) await client.call(words);
    await client.call('publish end end');
    const events: string[] = [];
    while (events.at(-1) !== 'end end') {
      const [, , , , , , channel, , message] = (await subscriber.read()).split('\r\n');
      events.push(`${channel} ${message}`);
    }
    transcript.push(JSON.stringify([lines.map((words) => words.join(' ')), ...events]));
  }
  return transcript;
}

async function compare(flags: string, groups: readonly Lines[]): Promise<void> {
  const expected = await transcriptOf(ports.redis, flags, groups);
  expect(await transcriptOf(ports.dsys, flags, groups)).toEqual(expected);
}

const relay = ['eval', 'return redis.pcall(unpack(ARGV))', '0'];
const ways: readonly ((words: readonly string[]) => Lines)[] = [
  (words) => [words],
  (words) => [['multi'], words, ['exec']],
  (words) => [[...relay, ...words]],
];

describe('events of random commands, alone, in MULTI and in scripts', () => {
  test.each(Object.entries({ ...grammars, 'all types': Object.values(grammars).join('') }))(
    '%s',
    async (_, grammar) =>
      compare(
        'AEn',
        (await randomCommands(grammar, 600, seed)).map((words, at) => ways[at % 3]?.(words) ?? []),
      ),
  );
});

test.each(['AKE', 'Kl', 'Egz', 'Em', 'A'])('the flags %s choose the events', (flags) => {
  const lines = wordsOf(`
    get a | set a 1 | mget a b | exists a b | llen l | rpush l 1 2 3 4 5 | blpop none l 0 | brpop l 0
    blmove l m left right 0 | brpoplpush l m 0 | blmpop 0 2 none l right | zadd z 1 a 2 b 3 c
    bzpopmin z 0 | bzpopmax z 0 | bzmpop 0 1 z min | sort m store n | getex a pxat 1 | del m m n`);
  return compare(
    flags,
    lines.map((words) => [words]),
  );
});

test('flags are normalized', async () => {
  const repliesOf = async (port: number) => {
    using client = new RawClient(port);
    const replies: string[] = [];
    for (const flags of ['KA', 'EA', 'gKE', '$lshzxeKEtdg', 'nmdtEK', 'AnmE', 'Kq', 'llK', '']) {
      replies.push(await client.call(['config', 'set', 'notify-keyspace-events', flags]));
      replies.push(await client.call('config get notify-*'));
    }
    return replies;
  };
  expect(await repliesOf(ports.dsys)).toEqual(await repliesOf(ports.redis));
});
