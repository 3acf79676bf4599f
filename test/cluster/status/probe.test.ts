// Tests that a busy node is not reported as dead: a running node that does not answer is asked
// again.

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { createCluster } from '../../../src/cluster/lifecycle/create.ts';
import { processFacts, writePidRecord } from '../../../src/cluster/processes/processes.ts';
import { probeCluster } from '../../../src/cluster/status/probe.ts';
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

/** Each node answers starting with a certain request: 1 is the first one. */
function busyDb(responsesFrom: Readonly<Record<string, number>>): Db {
  let asked = 0;
  const silent = new DsysError({ code: 'timeout', message: 'no response' });
  return {
    status: async () => {
      asked += 1;
      return names.map((node) =>
        asked >= (responsesFrom[node] ?? 1)
          ? { node, ok: true, answer: status(node, node === 'node1' ? [0, 1, 2] : []), tookMs: 1 }
          : { node, ok: false, error: silent },
      );
    },
    control: () => Promise.reject(silent),
  } as unknown as Db;
}

const statesOf = async (db: Db) => {
  const { nodes, consensus } = await probeCluster(cluster, db);
  return { states: nodes.map(({ state }) => state), leader: consensus.control.leader };
};

it('asks again if a node is too busy to answer at once', async () => {
  const found = await statesOf(busyDb({ node1: 2, node2: 2 }));
  expect(found).toEqual({ states: ['up', 'up', 'up'], leader: 'node1' });
});

it('reports a node that never answers', async () => {
  const { states } = await statesOf(busyDb({ node2: 3 }));
  expect(states).toEqual(['up', 'starting', 'up']);
});
