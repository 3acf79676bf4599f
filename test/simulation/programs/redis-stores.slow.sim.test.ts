// The simulated Redis responds in the same way whether its keys are in memory or in the cluster.

import { expect, test } from 'vitest';
import { simulate, type World } from '../../../src/simulation/programs/simulate.ts';
import { grammars, randomCommands } from '../../peers/redis/random-commands.ts';
import { RawClient } from '../../redis/raw-client.ts';

type Scenario = (open: () => RawClient, world: World) => Promise<readonly string[]>;

/** Runs the scenario on both stores, and returns the replies, which must be equal. */
async function onBothStores(scenario: Scenario): Promise<readonly string[]> {
  const results: (readonly string[])[] = [];
  for (const usesCluster of [false, true]) {
    await simulate({ redis: true, seeds: 1, faults: [] }, async (world) => {
      if (usesCluster) await world.connect();
      results[Number(usesCluster)] = await scenario(() => new RawClient(6379, 'redis'), world);
    });
  }
  const [inMemory = [], inCluster] = results;
  expect(inMemory).toEqual(inCluster);
  return inMemory.map((reply) =>
    reply
      .replaceAll(/[*$]\d+\r\n/g, '')
      .replaceAll('\r\n', ' ')
      .trim(),
  );
}

async function callAll(client: RawClient, commands: readonly (string | string[])[]) {
  const replies: string[] = [];
  for (const command of commands) replies.push(await client.call(command));
  return replies;
}

const inScript = (words: string[]) => ['eval', 'return redis.pcall(unpack(ARGV))', '0', ...words];

test.each(Object.entries(grammars))('random commands of %s', async (_, grammar) => {
  const commands = await randomCommands(grammar, 160, 1);
  const replies = await onBothStores((open) =>
    callAll(open(), [
      'set wrong text',
      ...commands.slice(0, 80),
      ...['multi', ...commands.slice(80, 120), 'exec'],
      ...commands.slice(120).map(inScript),
    ]),
  );
  expect(new Set(replies).size).toBeGreaterThan(10);
});

test('keys expire as time passes and when it jumps, and a crash keeps them', async () => {
  const replies = await onBothStores(async (open, { sleep, advance, crash, heal }) => {
    await callAll(open(), ['set a 1 ex 5', 'incr a', 'rpush b x', 'expire b 3600', 'set c 1']);
    await crash('redis');
    await heal();
    const look = () => callAll(open(), ['get a', 'llen b', 'dbsize']);
    const early = await look();
    await sleep(6000);
    const later = await look();
    await advance('1h');
    return [...early, ...later, ...(await look())];
  });
  expect(replies.join(' ')).toBe('2 :1 :3 $-1 :1 :2 $-1 :0 :1');
});

test('a subscriber learns of each expiry, although nobody reads the key', async () => {
  const replies = await onBothStores(async (open, { advance }) => {
    const client = open();
    const subscriber = open();
    await callAll(client, ['set before 1 ex 3', 'config set notify-keyspace-events Ex']);
    await subscriber.call('subscribe __keyevent@0__:expired');
    await callAll(client, [
      'set late 1 ex 86400',
      'set soon 1 ex 1',
      'set gone 1 ex 2',
      'del gone',
    ]);
    const messages = [await subscriber.read(), await subscriber.read()];
    const startMs = performance.now();
    await advance('24h');
    return [...messages, await subscriber.read(), String(performance.now() - startMs < 60_000)];
  });
  expect(replies.map((reply) => reply.split(' ').at(-1))).toEqual([
    'soon',
    'before',
    'late',
    'true',
  ]);
});

test('blocked clients are served in their order, or time out', async () => {
  const replies = await onBothStores(async (open, { sleep, advance }) => {
    const blocked: Promise<string>[] = [];
    for (const command of ['blpop q 0', 'blpop q 0', 'blpop q 2', 'bzpopmin z 3600']) {
      blocked.push(open().call(command));
      await sleep(200);
    }
    await open().call(inScript(['rpush', 'q', 'a', 'b']));
    await advance('1h');
    return Promise.all(blocked);
  });
  expect(replies).toEqual(['q a', 'q b', '*-1', '*-1']);
});

test('WATCH notices a write of the same value and an expiry, but no other key', async () => {
  const replies = await onBothStores(async (open, { sleep }) => {
    const client = open();
    const results: string[] = [];
    for (const change of ['set a 1', 'pexpire a 100', 'set b 1']) {
      await callAll(client, ['set a 1', 'watch a']);
      await open().call(change);
      await sleep(1000);
      results.push(...(await callAll(client, ['multi', 'incr a', 'exec'])).slice(2));
    }
    await callAll(client, ['set a 1 px 500', 'watch a']);
    await sleep(1000);
    return [...results, ...(await callAll(client, ['multi', 'incr a', 'exec'])).slice(2)];
  });
  expect(replies).toEqual(['*-1', '*-1', ':2', '*-1']);
});

test('scripts that share a key which they have not declared lose no update', async () => {
  const add = "redis.call('set', 'n', (redis.call('get', 'n') or 0) + 1)";
  const replies = await onBothStores(async (open) => {
    const commands = Array.from({ length: 10 }, () => ['eval', add, '0']);
    await Promise.all([1, 2, 3, 4].map(() => callAll(open(), commands)));
    return [await open().call('get n')];
  });
  expect(replies).toEqual(['40']);
});

test('a large collection survives a crash, and a script finds it', async () => {
  const elements = Array.from({ length: 2000 }, (_, at) => `element-${at}`);
  const replies = await onBothStores(async (open, { crash, heal }) => {
    await callAll(open(), [['rpush', 'q', ...elements], 'lpop q']);
    await crash('redis');
    await heal();
    return callAll(open(), [inScript(['lpop', 'q']), 'llen q', 'keys *', 'del q', 'dbsize']);
  });
  expect(replies).toEqual(['element-1', ':1998', 'q', ':1', ':0']);
});

test('in memory, a command takes only the time of the network', async () => {
  await simulate({ redis: true, seeds: 3, faults: [] }, async () => {
    const client = new RawClient(6379, 'redis');
    await client.call('ping');
    const startMs = performance.now();
    await client.call(inScript(['rpush', 'q', 'a']));
    expect(performance.now() - startMs).toBeLessThanOrEqual(12);
  });
});

test('a crash of the leader gets a cluster, and loses no key', async () => {
  const { evidence } = await simulate({ redis: true, seeds: 1, faults: [] }, async (world) => {
    const client = new RawClient(6379, 'redis');
    await client.call('set a 1');
    await world.crash('leader');
    await world.heal();
    expect(await client.call('get a')).toBe('$1\r\n1\r\n');
  });
  expect(evidence.faults?.effective).toHaveProperty('kill');
});
