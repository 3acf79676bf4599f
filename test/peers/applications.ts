// For each recipe, a small application that connects to its URLs with the usual driver and default options.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { Cluster, Redis } from 'ioredis';
import type { TestCluster } from '../../src/harness/testing/testing.ts';

export interface Application {
  write(key: string, value: string): Promise<unknown>;
  read(key: string): Promise<unknown>;
  close(): unknown;
}

const ignore = () => undefined;

/** `project`: where drivers are installed that do not come with dsys. */
type Connect = (cluster: TestCluster, project: string) => Promise<Application> | Application;

export function loginOf({ url }: Pick<TestCluster, 'url'>): { port: number; password: string } {
  const { port, password } = new URL(String(url));
  return { port: Number(port), password };
}

function onRedis(client: Redis | Cluster): Application {
  client.on('error', ignore);
  return {
    write: (key, value) => client.set(key, value),
    read: (key) => client.get(key),
    close: () => client.disconnect(),
  };
}

export async function onPostgres(connectionString: unknown): Promise<Application> {
  const { Client } = createRequire(import.meta.url)('pg');
  const client = new Client({ connectionString }).on('error', ignore);
  await client.connect();
  return {
    async write(key, value) {
      await client.query('create table if not exists notes (key text, value text)');
      await client.query('insert into notes values ($1, $2)', [key, value]);
    },
    read: async (key) =>
      (await client.query('select value from notes where key = $1', [key])).rows[0]?.value,
    close: () => client.end(),
  };
}

export const applications = {
  'redis-sentinel': ({ url, urls }) => {
    const { password } = loginOf({ url });
    const sentinels = [urls.sentinel1, urls.sentinel2, urls.sentinel3]
      .map((url) => new URL(url ?? ''))
      .map(({ hostname, port }) => ({ host: hostname, port: Number(port) }));
    return onRedis(
      new Redis({ sentinels, name: 'mymaster', password, sentinelPassword: password }),
    );
  },
  'redis-cluster': ({ url, urls }) =>
    onRedis(
      new Cluster(Object.values(urls), { redisOptions: { password: loginOf({ url }).password } }),
    ),
  mongodb: async ({ url }, project) => {
    const { MongoClient } = createRequire(join(project, 'package.json'))('mongodb');
    const client = await MongoClient.connect(url);
    const notes = client.db('shop').collection('notes');
    return {
      write: (_id, value) => notes.updateOne({ _id }, { $set: { value } }, { upsert: true }),
      read: async (_id) => (await notes.findOne({ _id }))?.value,
      close: () => client.close(),
    };
  },
  etcd: ({ urls }) => {
    const post = (path: string, body: object) =>
      Promise.any(
        Object.values(urls).map(async (url) => {
          const request = { method: 'POST', body: JSON.stringify(body) };
          const response = await fetch(`${url}/v3/kv/${path}`, request);
          if (!response.ok) throw new Error(await response.text());
          return (await response.json()) as { kvs?: { value: string }[] };
        }),
      );
    return {
      write: (key, value) => post('put', { key: btoa(key), value: btoa(value) }),
      read: async (key) => atob((await post('range', { key: btoa(key) })).kvs?.[0]?.value ?? ''),
      close: ignore,
    };
  },
} satisfies Record<string, Connect>;
