// Pipelines, expiries and concurrent clients, on dsys and on Redis 7.0. Commands that are sent in a known
// order must get the same replies from both. Concurrent ones must keep the same invariants on both.
// FAST_CHECK_SEED=N generates other commands.

import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { RawClient } from '../../redis/raw-client.ts';
import { grammars, randomCommands } from './random-commands.ts';
import { patiently, useServers } from './servers.ts';

const ports = useServers();
const seed = Number(process.env.FAST_CHECK_SEED ?? 1);

type Line = string | readonly string[];

function sample<Value>(values: fc.Arbitrary<Value>, count: number, salt = 0): Promise<Value[]> {
  return fc.sample(fc.noBias(values), { numRuns: count, seed: seed * 100 + salt });
}

async function pipeline(client: RawClient, lines: readonly Line[]): Promise<string[]> {
  client.socket.cork();
  for (const line of lines) client.send(line);
  client.socket.uncork();
  const replies: string[] = [];
  for (const _ of lines) replies.push(await client.read());
  return replies;
}

/** The strings in a reply, with '' for nil. */
function stringsOf(reply: string): string[] {
  if (reply.startsWith('-')) throw new Error(reply);
  return [...reply.matchAll(/\$(?:-1|\d+\r\n(.*))\r\n/g)].map(([, text = '']) => text);
}

/** Waits until the keys that the last command gave this TTL have just expired. */
async function outlive(ttlMs: number): Promise<void> {
  const overAt = Date.now() + ttlMs + 1;
  await vi.waitUntil(() => Date.now() > overAt, { ...patiently, interval: 1 });
}

const keys = 'a1 a2 l1 l2 h1 h2 s1 s2 s3 z1 z2 z3 x1 x2'.split(' ');
const ttlMs = 20;

/** One client sends a pipeline. Then the keys `expiring` get a TTL, and the next step begins as it ends. */
interface Step {
  readonly client: number;
  readonly lines: readonly Line[];
  readonly expiring: readonly string[];
}

/** Client 0 watches keys and ends with EXEC, while the others change them. */
async function stepsOf(grammar: string, salt: number): Promise<Step[]> {
  const commands = await randomCommands(grammar, 1500, seed * 100 + salt);
  const shapes = fc.record({
    client: fc.nat(2),
    depth: fc.constantFrom(1, 1, 2, 5, 30),
    watched: fc.constantFrom(...keys),
    expiring: fc.oneof(fc.constant([]), fc.subarray(keys)),
  });
  return (await sample(shapes, 80, salt)).map(({ client, depth, watched, expiring }) => {
    const lines = commands.splice(0, depth);
    if (client > 0) return { client, lines, expiring };
    return { client, lines: ['multi', ...lines, 'exec', `watch ${watched}`], expiring };
  });
}

async function transcriptOf(port: number, steps: readonly Step[]): Promise<string[]> {
  using first = new RawClient(port);
  using second = new RawClient(port);
  using third = new RawClient(port);
  await pipeline(first, ['flushall', 'set wrong text']);
  const transcript: string[] = [];
  for (const { client, lines, expiring } of steps) {
    const all = [...lines, ...expiring.map((key) => `pexpire ${key} ${ttlMs}`)];
    const replies = await pipeline([first, second, third][client] ?? first, all);
    transcript.push(...all.map((line, at) => JSON.stringify([client, line, replies[at]])));
    if (expiring.length > 0) await outlive(ttlMs);
  }
  return transcript;
}

// Redis counts expired keys in DBSIZE until it has deleted them.
const all = Object.values(grammars).join('').replace('| dbsize', '');
const counters = 'set STR N | incr/decr STR | incrby STR N | get STR | del STR | append STR N';

test.each([
  ['counters', counters, 1],
  ['strings', grammars.strings, 2],
  ['all types', all, 3],
])('pipelines, expiries and WATCH with %s get the replies of Redis', async (_, grammar, salt) => {
  const steps = await stepsOf(grammar, salt);
  expect(await transcriptOf(ports.dsys, steps)).toEqual(await transcriptOf(ports.redis, steps));
});

describe.each(['redis', 'dsys'] as const)('concurrent clients of %s', (server) => {
  /** Sends the pipelines, while three other clients keep calling `check`. */
  async function whileWriting(
    pipelines: readonly (readonly Line[])[],
    check: (reader: RawClient, number: number) => Promise<void>,
  ): Promise<void> {
    using writer = new RawClient(ports[server]);
    await pipeline(writer, ['flushall', ...(pipelines[0] ?? [])]);
    let isWriting = true;
    const write = async (): Promise<void> => {
      for (const lines of pipelines.slice(1))
        expect((await pipeline(writer, lines)).filter((reply) => reply[0] === '-')).toEqual([]);
    };
    const read = async (number: number): Promise<void> => {
      using reader = new RawClient(ports[server]);
      do await check(reader, number);
      while (isWriting);
    };
    const written = write().finally(() => {
      isWriting = false;
    });
    await Promise.all([written, ...[0, 1, 2].map(read)]);
  }

  test('see the writes of a connection in their order', async () => {
    // Each round raises the keys to its number, from the first to the last. So if they are read from the last
    // to the first, the numbers never fall.
    const kinds = await sample(fc.constantFrom('set', 'incr', 'hset', 'script'), 12);
    const writeOf = (kind: string, at: number, round: number): Line =>
      ({
        incr: `incr k${at}`,
        hset: `hset k${at} n ${round}`,
        script: ['eval', `return redis.call('set', 'k${at}', ${round})`, '0'],
      })[kind] ?? `set k${at} ${round}`;
    const rounds = Array.from({ length: 100 }, (_, round) =>
      kinds.map((kind, at) => writeOf(kind, at, round + 1)),
    );
    const reads = kinds
      .map((kind, at) => (kind === 'hset' ? `hget k${at} n` : `get k${at}`))
      .reverse();
    await whileWriting(rounds, async (reader, number) => {
      const replies = number === 0 ? await pipeline(reader, reads) : [];
      if (number > 0) for (const line of reads) replies.push(await reader.call(line));
      const numbers = replies.flatMap(stringsOf).map(Number);
      expect(numbers).toEqual(numbers.toSorted((a, b) => a - b));
    });
  });

  test('see all or nothing of a command with many keys', async () => {
    const names = Array.from({ length: 300 }, (_, at) => `k${at}`);
    const commands = await sample(fc.constantFrom('mset', 'mset', 'del', 'flushall'), 30);
    const rounds = commands.map((name, round) => [
      { mset: ['mset', ...names.flatMap((key) => [key, `${round}`])], del: ['del', ...names] }[
        name as string
      ] ?? name,
    ]);
    await whileWriting(rounds, async (reader, number) => {
      if (number === 0)
        expect(new Set(stringsOf(await reader.call(['mget', ...names]))).size).toBe(1);
      else {
        const count = await reader.call(number === 1 ? ['exists', ...names] : 'dbsize');
        expect([':0\r\n', ':300\r\n']).toContain(count);
      }
    });
  });

  test('list a key that is being renamed exactly once', async () => {
    const renames = Array.from({ length: 100 }, (_, at) => [`rename k${at} k${at + 1}`]);
    const script = ['eval', "return redis.call('keys', '*')", '0'];
    await whileWriting([['set k0 1'], ...renames], async (reader, number) => {
      const lines = [['keys *'], ['multi', 'keys *', 'exec'], [script]][number] ?? [];
      expect((await pipeline(reader, lines)).flatMap(stringsOf)).toHaveLength(1);
    });
  });
});

test('a time that is given as a date is stored exactly, and moves with its key', async () => {
  const at = Date.now() + 3_600_000;
  using client = new RawClient(ports.dsys);
  const steps = [
    [`set dated1 x pxat ${at}`, 'dated1', at],
    [`pexpireat dated1 ${at + 1}`, 'dated1', at + 1],
    [`getex dated1 pxat ${at + 2}`, 'dated1', at + 2],
    ['rename dated1 dated2', 'dated2', at + 2],
    ['copy dated2 dated3', 'dated3', at + 2],
    [`expireat dated3 ${Math.floor(at / 1000)}`, 'dated3', at - (at % 1000)],
  ] as const;
  for (const [line, key, expected] of steps) {
    await pipeline(client, [line]);
    expect(await pipeline(client, [`pexpiretime ${key}`]), line).toEqual([`:${expected}\r\n`]);
  }
});
