// Fake etcd servers with a client. Everything ends with `endAll`, for `afterEach`.

import { vi } from 'vitest';
import type { Db } from '../../../src/database/client/api.ts';
import { loadPlatform } from '../../../src/database/client/platform/real-platform.ts';
import { openEtcd } from '../../../src/database/etcd/engine.ts';
import type { EtcdMember } from '../../../src/database/etcd/servers.ts';
import { FakeEtcd } from './fake-etcd.ts';

const ends: (() => unknown)[] = [];

export async function endAll(): Promise<void> {
  for (const end of ends.splice(0)) await end();
}

export async function startFake(port?: number): Promise<{ fake: FakeEtcd; server: string }> {
  const fake = new FakeEtcd();
  ends.push(() => fake.stop());
  return { fake, server: await fake.listen(port) };
}

export interface FakeOptions {
  readonly login?: { readonly name: string; readonly password: string };
  /** Default: that of the first response. */
  readonly clusterId?: string;
}

/** Servers without a name are called node1, node2, … */
export async function openClient(
  servers: readonly (string | EtcdMember)[],
  { login, clusterId }: FakeOptions = {},
): Promise<Db> {
  const members = servers.map((each, at) =>
    typeof each === 'string' ? { node: `node${at + 1}`, server: each } : each,
  );
  const cluster = { members, clusterId: clusterId ?? null };
  // gRPC computes from `Date` how much time a request has left, so a stall would use that time up. With a
  // fixed date, only its timers end a request.
  vi.setSystemTime(Date.now());
  ends.push(() => vi.useRealTimers());
  const platform = await loadPlatform();
  const db = openEtcd({ tls: null, login: login ?? null }, cluster, { platform });
  ends.unshift(() => db.close());
  return db;
}

export async function startFakes(count: number, options?: FakeOptions) {
  const started = await Promise.all(Array.from({ length: count }, () => startFake()));
  const servers = started.map(({ server }) => server);
  const [first, second] = started.map(({ fake }) => fake);
  if (first === undefined) throw new Error('at least one server is needed');
  return { db: await openClient(servers, options), first, second: second ?? first, servers };
}
