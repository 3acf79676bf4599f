// The Redis of a search on real processes. One script copies all keys, and one puts them back, so workers
// keep their connections and never see half of a state. Nothing here knows a particular library for jobs.

import { createHash } from 'node:crypto';
import type { Redis as Client } from 'ioredis';
import { host } from '../../cluster/services/placeholders.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { Words } from '../../redis/resp.ts';
import { findsNothing, type Message } from '../../verification/protocols/message.ts';
import { withoutValues } from '../../verification/requests/runs/call-list.ts';
import type { Login } from './sessions.ts';
import { liveTuning } from './tuning.ts';

const { redisKeysMax, redisMiBMax } = liveTuning;
const forEachKey = (body: string) => `
  for db in redis.call('INFO', 'keyspace'):gmatch('db(%d+):') do
    redis.call('SELECT', db)
    for _, key in ipairs(redis.call('KEYS', '*')) do ${body} end
  end`;
const save = `local all, bytes = {}, 0
  ${forEachKey(`local value = redis.call('DUMP', key)
    all[#all + 1] = { db, key, math.max(0, redis.call('PTTL', key)), value }
    bytes = bytes + #key + #value
    if #all > ${redisKeysMax} or bytes > ${redisMiBMax << 20} then
      return redis.error_reply('it has more than ${redisKeysMax} keys or ${redisMiBMax} MiB')
    end`)}
  return cmsgpack.pack(all)`;
const restore = `redis.call('FLUSHALL')
  for _, each in ipairs(cmsgpack.unpack(ARGV[1])) do
    redis.call('SELECT', each[1])
    redis.call('RESTORE', each[2], each[3], each[4])
  end`;
/** Jobs wait in lists, sorted sets and streams. Those that expire hold something else, like a rate limit. */
const measureQueues = `local all = {}
  ${forEachKey(`local type = redis.call('TYPE', key).ok
    local command = ({ list = 'LLEN', zset = 'ZCARD', stream = 'XLEN' })[type]
    if command and redis.call('PTTL', key) < 0 then
      all[#all + 1] = { db .. ' ' .. key, redis.call(command, key), type }
    end`)}
  return all`;

/** A list, a sorted set or a stream. Its name has an asterisk for each generated part. */
export interface Queue {
  readonly name: string;
  readonly type: string;
}

export class Redis {
  readonly #client: Client;
  #sizes = new Map<string, number>();

  static async connect({ port, password }: Login): Promise<Redis> {
    const driver = await import('ioredis');
    return new Redis(
      new driver.Redis({
        host,
        port,
        ...(password && { username: 'default', password }),
        retryStrategy: null,
      }).on('error', () => undefined),
    );
  }

  constructor(client: Client) {
    this.#client = client;
  }

  save(): Promise<Buffer> {
    return this.#run(save);
  }

  /** Each key gets the time to live that it had when it was saved. */
  async restore(keys: Buffer): Promise<void> {
    await this.#run(restore, keys);
  }

  async markQueues(): Promise<void> {
    this.#sizes = new Map((await this.#measure()).map(([key, size]) => [String(key), size]));
  }

  /** Returns the queues that are longer than at the latest `markQueues`. */
  async listGrown(): Promise<readonly Queue[]> {
    return (await this.#measure())
      .filter(([key, size]) => size > (this.#sizes.get(String(key)) ?? 0))
      .map(([key, , type]) => ({
        name: nameQueue(String(key).replace(/^\d+ /, '')),
        type: String(type),
      }));
  }

  close(): void {
    this.#client.disconnect();
  }

  #measure(): Promise<readonly [key: Buffer, size: number, type: Buffer][]> {
    return this.#run(measureQueues);
  }

  async #run<Reply>(script: string, ...values: Buffer[]): Promise<Reply> {
    return (await this.#client.callBuffer('EVAL', script, 0, ...values).catch((cause) => {
      const message = `cannot save or restore Redis: ${cause.message}`;
      const hint = 'use the recipe redis, with a small amount of test data';
      throw new DsysError({ code: 'unsupported', message, hint, cause });
    })) as Reply;
  }
}

function nameQueue(key: string): string {
  return withoutValues(key).replaceAll(/[?\s,\p{Cc}]+/gu, '*');
}

/** Redis responds to PUBLISH with the number of receivers. Returns the channel if there were none. */
export function findUnheardChannel({ name, result, words = [] }: Message): string | null {
  return /^S?PUBLISH\b/.test(name) && result === '0' ? nameQueue(String(words[1])) : null;
}

/** True for a command with which a worker waits for a job, and for its reply. */
export function isBlocking({ name, words }: Message): boolean {
  if (words === undefined) return false;
  return name.startsWith('XREAD')
    ? words.some((word) => /^block$/i.test(word))
    : /^B[LRZ]M?(POP|MOVE)/.test(name);
}

export function deliversJob(message: Message): boolean {
  return message.role === 'response' && isBlocking(message) && !findsNothing(message);
}

/** Returns a command without its payload. Only the first use of a script on a connection has its text. */
export function identifyCommand([command = '', first = '']: Words): string {
  const name = command.toUpperCase();
  if (name !== 'EVAL' && name !== 'EVALSHA') return `${name} ${withoutValues(first)}`;
  return name === 'EVAL' ? createHash('sha1').update(first, 'latin1').digest('hex') : first;
}
