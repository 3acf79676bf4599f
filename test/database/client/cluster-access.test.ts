// How a client chooses its cluster in DSYS_HOME.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { curveKeyPair } from 'zeromq';
import { nodeId, storageId } from '../../../src/core/model/ids.ts';
import { clusterAccess } from '../../../src/database/client/cluster-access.ts';
import { resolveCluster } from '../../../src/foundation/home/home.ts';
import type { ClusterFile } from '../../../src/foundation/wire/cluster-file.ts';
import { formatClusterFile } from '../../../src/foundation/wire/cluster-file.ts';
import { testCluster } from './fake-node.ts';

let home: string;
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'dsys-home-'));
  vi.stubEnv('DSYS_HOME', home);
  vi.stubEnv('DSYS_CLUSTER', undefined);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(home, { recursive: true });
});

const keys = curveKeyPair();

function makeCluster(name: string): void {
  const tcp = (port: number): string => `tcp://127.0.0.1:${port}`;
  const settings = {
    replicationFactor: 1,
    partitions: 16,
    resolver: 'lww',
    deadNodeTimeoutMs: 600_000,
  } as const;
  const members = [
    {
      node: nodeId('node1'),
      storageId: storageId('00000000-0000-4000-8000-000000000001'),
      addresses: { peer: tcp(7400), client: tcp(7401), bulk: tcp(7402) },
      publicKey: keys.publicKey,
      zone: '',
    },
  ];
  const cluster: ClusterFile = {
    schema: 1,
    name,
    clusterId: testCluster,
    createdAt: '2026-01-01T00:00:00.000Z',
    seed: name,
    basePort: 7400,
    settings,
    clientPublicKey: keys.publicKey,
    members,
    birth: { members, settings, featureLevel: 1 },
    removed: [],
  };
  mkdirSync(join(home, name, 'keys'), { recursive: true });
  writeFileSync(join(home, name, 'cluster.json'), formatClusterFile(cluster));
  writeFileSync(join(home, name, 'keys', 'client.json'), JSON.stringify(keys));
}

test('the only cluster needs no name', async () => {
  makeCluster('lab');
  expect(await clusterAccess({})).toMatchObject({
    clusterId: testCluster,
    partitions: 16,
    keys,
    nodes: [{ node: 'node1', address: 'tcp://127.0.0.1:7401', publicKey: keys.publicKey }],
  });
});

test('the option, DSYS_CLUSTER, dsys.yaml and dsys use select a cluster, in this order', async () => {
  for (const name of ['option', 'environment', 'project', 'used']) makeCluster(name);
  const selected = async (options: { cluster?: string } = {}): Promise<string> =>
    (await resolveCluster(options.cluster)).name;
  await expect(clusterAccess({})).rejects.toMatchObject({ code: 'cluster-not-found' });
  writeFileSync(join(home, 'current'), 'used\n');
  expect(await selected()).toBe('used');
  vi.spyOn(process, 'cwd').mockReturnValue(home);
  writeFileSync(join(home, 'dsys.yaml'), 'name: project\n');
  expect(await selected()).toBe('project');
  vi.stubEnv('DSYS_CLUSTER', 'environment');
  expect(await selected()).toBe('environment');
  expect(await selected({ cluster: 'option' })).toBe('option');
  await expect(clusterAccess({ cluster: 'missing' })).rejects.toThrow('"missing" does not exist');
});

test('an explicit home has priority over the environment', async () => {
  makeCluster('lab');
  vi.stubEnv('DSYS_HOME', '/nonexistent');
  expect((await clusterAccess({ home })).partitions).toBe(16);
});

test('a missing key file is an error that names it', async () => {
  makeCluster('lab');
  rmSync(join(home, 'lab', 'keys', 'client.json'));
  await expect(clusterAccess({ cluster: 'lab' })).rejects.toMatchObject({
    code: 'unauthorized',
    message: expect.stringContaining('client.json'),
  });
});

test('a damaged cluster file is an error that names it', async () => {
  makeCluster('lab');
  writeFileSync(join(home, 'lab', 'cluster.json'), '{"schema":1');
  await expect(clusterAccess({ cluster: 'lab' })).rejects.toThrow(join('lab', 'cluster.json'));
});
