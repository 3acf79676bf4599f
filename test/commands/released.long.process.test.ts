// Clusters that released versions have stored open with this one, whole. The archives were written by
// `dsys up --nodes 3 --partitions 4`, some writes, and `dsys down` of the commit or format that they are
// named after.

import { execFileSync } from 'node:child_process';
import { Redis } from 'ioredis';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import {
  collectionKeys,
  connectOnce,
  contents,
  numbers,
  patiently as retried,
} from '../redis/large-collections.ts';
import { eventually, Lab } from './lab.ts';

let lab: Lab;
beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

const patiently = ['--name', 'kept', '--timeout', '1m'];
const stored = { 'user:1': 'v1', 'user:2': 'v2', 'user:3': 'v3', visits: '5', weak: 'one' };

const ways = ['started', 'rescued'] as const;

async function open(commit: string, way: (typeof ways)[number], ...flags: string[]): Promise<void> {
  const archive = new URL(`../released/${commit}.tar.gz`, import.meta.url).pathname;
  execFileSync('tar', ['-xzf', archive, '-C', lab.home]);
  if (way === 'rescued') {
    const port = ['--base-port', String(lab.basePort)];
    await lab.succeed(['snapshot', 'save', 'rescued', '--from', 'node2', '--name', 'kept']);
    await lab.succeed(['snapshot', 'restore', 'rescued', '--yes', ...port, ...patiently]);
    await lab.succeed(['down', '--name', 'kept']);
  }
  expect(await lab.up('--name', 'kept', ...flags)).toMatchObject({ code: 0 });
}

describe.each(ways)('%s', (way) => {
  test.each([
    ['8ca4e33', stored],
    ['ccc88ff', { ...stored, a: '1', b: '2' }],
  ])('the cluster of %s', async (commit, values) => {
    await open(commit, way);
    const { stdout } = await lab.run(['scan', ...patiently]);
    expect(
      Object.fromEntries(
        stdout
          .trim()
          .split('\n')
          .map((line) => line.split('\t')),
      ),
    ).toEqual(values);
    expect((await lab.run(['put', 'user:1', 'new', ...patiently])).code).toBe(0);
    expect((await lab.run(['wait', '--for', 'converged', ...patiently])).code).toBe(0);
  });

  // `first` was written with a TTL of an hour, and then got a sibling. 528c38f removed the TTL at that point.
  test.each([
    ['528c38f', 'second\nfirst\n'],
    ['merged-expiry', 'second'],
  ])('the cluster of %s, with labels and concurrent values', async (archive, cart) => {
    await open(archive, way);
    await lab.succeed(['advance', '2h', ...patiently]);
    const read = async (key: string) => (await lab.succeed(['get', key, ...patiently])).stdout;
    for (const [key, value] of Object.entries({ ...stored, cart }))
      expect(await read(key)).toBe(value);
    await lab.succeed(['wait', '--for', 'converged', ...patiently]);
  });

  // The nodes were killed after `del --prefix job:`, so that the deletes are only in their logs. In the
  // second cluster, node3 was down then, so the others have stored the tombstones.
  test.each(['range-deletes', 'shared-tombstones'])('the cluster with %s', async (archive) => {
    await open(archive, way);
    expect((await lab.succeed(['scan', ...patiently])).stdout).toBe(
      'job\tv\njob:1\tagain\nuser:1\tv\n',
    );
    await lab.succeed(['wait', '--for', 'converged', ...patiently]);
  });

  // The nodes were killed while `put --hold` kept `held` with a TTL of an hour, and after a transaction.
  test('the cluster with leases', async () => {
    await open('leases', way);
    const keys = async () => (await lab.succeed(['scan', '-q', ...patiently])).stdout;
    expect(await keys()).toBe(way === 'started' ? 'a\nb\nc\nheld\n' : 'a\nb\nc\n');
    await lab.succeed(['advance', '2h', ...patiently]);
    await eventually(async () => (await keys()) === 'a\nb\nc\n');
    await lab.succeed(['wait', '--for', 'converged', ...patiently]);
  });

  test('the cluster of d06040a, with a Redis collection of each type', async () => {
    const port = await randomBlock();
    await open('d06040a', way, '--redis', String(port));
    const redis = new Redis(port, '127.0.0.1');
    try {
      expect(await redis.mget(Object.keys(stored))).toEqual(Object.values(stored));
      expect(await redis.hgetall('h')).toEqual({ f: '1', g: '2' });
      expect(await redis.lrange('l', 0, -1)).toEqual(['a', 'b']);
      expect(await redis.smembers('s')).toEqual(['x']);
      expect(await redis.zrange('z', 0, '-1')).toEqual(['one', 'two']);
      expect(await redis.xrange('st', '-', '+')).toEqual([['1-1', ['k', 'v']]]);
      expect(await redis.dbsize()).toBe(10);
    } finally {
      redis.disconnect();
    }
  });

  test.each(['d06040a-collections', 'fee9e0d-collection-logs'])(
    'the large Redis collections of %s',
    async (archive) => {
      const port = await randomBlock();
      await open(archive, way, '--redis', String(port));
      using redis = connectOnce(`127.0.0.1:${port}`);
      const found = await vi.waitFor(() => contents(redis), retried);
      expect(found).toEqual(collectionKeys.map(() => numbers(3000)));
    },
  );
});

test('the snapshot and the run of 528c38f', async () => {
  const archive = new URL('../released/528c38f-files.tar.gz', import.meta.url).pathname;
  execFileSync('tar', ['-xzf', archive, '-C', lab.home]);
  const port = ['--base-port', String(lab.basePort)];
  const checked = await lab.succeed(['check', '1-register', '--name', 'kept', '--json']);
  expect(JSON.parse(checked.stdout)).toMatchObject({ verdict: 'valid', operations: 26 });
  await lab.succeed(['snapshot', 'restore', 'before', '--yes', ...port, ...patiently]);
  const { stdout } = await lab.succeed(['scan', ...patiently]);
  expect(stdout).toBe('user:1\tv1\nuser:2\tv2\nuser:3\tv3\n');
});
