// Tests which nodes a probe asks, and what it makes of their responses.

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { createCluster } from '../../../src/cluster/lifecycle/create.ts';
import { processFacts, writePidRecord } from '../../../src/cluster/processes/processes.ts';
import { surveyCluster } from '../../../src/cluster/status/probe.ts';
import type { Db } from '../../../src/database/client/api.ts';
import { DsysError } from '../../../src/foundation/errors.ts';
import { clusterPaths, nodePaths } from '../../../src/foundation/home/home.ts';
import { names, status } from './report-facts.ts';

let home: string;
let cluster: Cluster;

/** Creates a cluster whose nodes appear to run, because their recorded process is this one. */
beforeEach(async () => {
  home = mkdtempSync(join(tmpdir(), 'dsys-probe-'));
  vi.stubEnv('DSYS_HOME', home);
  cluster = await createCluster({
    paths: clusterPaths('lab'),
    nodes: 3,
    basePort: 11_000,
    replication: 3,
    partitions: 2,
    deadNodeTimeoutMs: 600_000,
    leaders: 'together',
    zones: [],
    seed: '1',
  });
  const { startTime } = processFacts(process.pid);
  for (const name of names) {
    const paths = nodePaths(cluster.paths, name);
    mkdirSync(paths.root, { recursive: true });
    const record = { pid: process.pid, startTime: startTime ?? '', startedAt: Date.now() };
    writePidRecord(paths, record);
  }
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(home, { recursive: true, force: true });
});

/** All nodes respond, except `silent` and those that are not asked. */
async function statesWith(silent: string) {
  const error = new DsysError({ code: 'timeout', message: 'no response' });
  const asked: string[] = [];
  const nodes = async ({ except }: { except: string[] }) => {
    asked.push(...names.filter((node) => !except.includes(node)));
    return asked.map((node) =>
      node === silent ? { node, ok: false, error } : { node, ok: true, answer: status(node, []) },
    );
  };
  const db = { nodes, control: () => Promise.reject(error) } as unknown as Db;
  return { asked, states: (await surveyCluster(cluster, db)).nodes.map(({ state }) => state) };
}

it('reports a running node that does not respond', async () => {
  expect(await statesWith('node2')).toEqual({ asked: names, states: ['up', 'starting', 'up'] });
});

it('does not wait for a node without a process', async () => {
  rmSync(nodePaths(cluster.paths, 'node2').root, { recursive: true });
  expect(await statesWith('')).toEqual({
    asked: ['node1', 'node3'],
    states: ['up', 'stopped', 'up'],
  });
});
