// A cluster with a gateway and a real Redis 7.0, for all tests of a file. Needs `redis-server` on PATH.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, vi } from 'vitest';
import { randomBlock } from '../../../src/cluster/ports/port-blocks.ts';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { RawClient } from '../../redis/raw-client.ts';

export const patiently = { timeout: 120_000, interval: 10 };

/** The ports are set when the tests begin. */
export function useServers(): { readonly dsys: number; readonly redis: number } {
  const ports = { dsys: 0, redis: 0 };
  beforeAll(async () => {
    const cluster = await startCluster({ redis: true });
    ports.dsys = Number(new URL(cluster.redisUrl ?? '').port);
    return () => cluster.stop();
  });
  useRedis(ports);
  return ports;
}

/** Only the real Redis. */
export function useRedis(ports: { redis: number }): void {
  beforeAll(async () => {
    const directory = await mkdtemp(join(tmpdir(), 'dsys-redis-'));
    ports.redis = await randomBlock();
    const options = `--port ${ports.redis} --bind 127.0.0.1 --databases 1`.split(' ');
    const server = spawn('redis-server', options, { stdio: 'ignore', cwd: directory });
    const exited = once(server, 'exit');
    await vi.waitFor(async () => {
      using client = new RawClient(ports.redis);
      await client.call('ping');
    }, patiently);
    return async () => {
      server.kill();
      await exited;
      await rm(directory, { recursive: true });
    };
  });
}
