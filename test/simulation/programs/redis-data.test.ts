// What a failover leaves of the keys of the simulated Redis.

import { expect, test } from 'vitest';
import { RedisData } from '../../../src/simulation/programs/execution/services/redis-data.ts';

function createData() {
  const scheduler = { nowMs: 0 };
  const data = new RedisData({ scheduler, wallMs: () => scheduler.nowMs, isSetUp: true });
  const write = (atMs: number, key: string, text: string | null, ttl = {}) => {
    scheduler.nowMs = atMs;
    data.commit([{ key, value: text === null ? null : Buffer.from(text), ...ttl }]);
  };
  const contents = () => data.keys.map((key) => `${key}=${data.get(key)?.value}`).sort();
  return { data, write, contents };
}

test('a failover undoes the writes within the lag, with their deletions and TTLs', () => {
  const { data, write, contents } = createData();
  write(0, 'a', '1', { ttlMs: 500 });
  write(89, 'b', '1');
  write(90, 'a', '2');
  write(95, 'b', null);
  write(98, 'a', '3');
  write(100, 'c', '1');
  expect(data.failOver(10)).toEqual({ keys: ['a', 'b', 'c'], sinceMs: 10 });
  expect(contents()).toEqual(['a=1', 'b=1']);
  expect(data.get('a')?.expiresAtMs).toBe(500);
});

test('a write that has survived a failover is not lost in the next one', () => {
  const { data, write, contents } = createData();
  write(0, 'a', '1');
  write(10, 'b', '1');
  data.failOver(0);
  write(20, 'c', '1');
  expect(data.failOver(1000).keys).toEqual(['c']);
  expect(contents()).toEqual(['a=1']);
});
