// Tests the hints for a cluster of five nodes that exists only as files.

import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { changeCluster, readCluster } from '../../src/cluster/cluster.ts';
import { createCluster } from '../../src/cluster/lifecycle/create.ts';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { releasePorts } from '../../src/cluster/ports/reservations.ts';
import { nodeId } from '../../src/core/model/ids.ts';
import { readDiskLoss, rescueAdvice } from '../../src/database/faults/lost-disks.ts';
import { adviceText } from '../../src/foundation/errors.ts';
import { type ClusterPaths, clusterPaths, nodePaths } from '../../src/foundation/home/home.ts';
import { withoutMember } from '../../src/foundation/wire/cluster-file.ts';
import { runCommand } from './run-command.ts';

let home: string;
let paths: ClusterPaths;

beforeEach(async () => {
  home = mkdtempSync(join(tmpdir(), 'dsys-stopped-'));
  process.env.DSYS_HOME = home;
  process.env.DSYS_CLUSTER = 'lab';
  paths = clusterPaths('lab');
  await createCluster({
    paths,
    nodes: 5,
    basePort: await randomBlock(undefined, { owner: home }),
    replication: 3,
    partitions: 4,
    deadNodeTimeoutMs: 600_000,
    leaders: 'together',
    zones: [],
    seed: '1',
  });
});

afterEach(() => {
  rmSync(home, { recursive: true, force: true });
  releasePorts(home);
});

async function run(line: string) {
  const [command = '', ...rest] = line.split(' ');
  return JSON.parse((await runCommand(command, [...rest, '--json'])).stdout);
}

const destroy = (node: string) => rmSync(nodePaths(paths, node).root, { recursive: true });

it('suggests no replacement until it is known that every partition has a quorum', async () => {
  destroy('node4');
  expect((await run('status')).hints).toContainEqual(expect.stringContaining('replace node4'));
  destroy('node5');
  expect((await run('status')).hints).toEqual([expect.stringContaining('start node1,node2,node3')]);
});

it('names the lost disks in order, and says that only some partitions have no quorum', () => {
  for (const node of ['node4', 'node5']) destroy(node);
  const { file } = readCluster(paths);
  const loss = readDiskLoss(paths, { ...file, members: file.members.toReversed() });
  expect(loss && adviceText(rescueAdvice(loss))).toMatch(/^node4, node5 .* some partitions/);
});

it('forgets that a node refused its disk once its files are put back', () => {
  const { exit, wal } = nodePaths(paths, 'node1');
  const { file } = readCluster(paths);
  mkdirSync(wal, { recursive: true });
  writeFileSync(exit, JSON.stringify({ code: 'storage-wiped' }));
  expect(readDiskLoss(paths, file)?.lost).toEqual(['node1']);
  utimesSync(exit, 1, 1);
  expect(readDiskLoss(paths, file)).toBeNull();
});

it('says that a node has left', async () => {
  const left = { node: nodeId('node1'), at: new Date().toISOString() };
  await changeCluster(paths, (file) => withoutMember(file, left));
  expect((await run('start node1')).error).toMatchObject({
    code: 'node-not-found',
    message: expect.stringContaining('node1 has left'),
    hint: expect.stringContaining('dsys join node1'),
  });
});

it('says how to start the source of a copy to a file', async () => {
  expect((await run('copy lab out.jsonl')).error.hint).toContain('up --name lab');
});

it('says what --yes confirms', async () => {
  expect((await run('rm lab')).error.message).toContain('delete cluster lab and all its data');
});
