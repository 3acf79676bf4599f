// Tests the hints for a cluster of five nodes that exists only as files.

import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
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

it.each([
  ['copy lab - --dry-run --encoding windows-1252', '--encoding describes a file to load'],
  ['copy lab - --dry-run --no-header', 'header describes a file to load'],
  ['copy lab other --header', 'header describes a file to load'],
  ['copy HOME/a.jsonl lab --dry-run --no-header --key id', 'cannot be combined with --no-header'],
  ['copy HOME/a.jsonl lab --dry-run --header', 'header describes a table'],
  ['snapshot save a --base-port 20000', '--base-port works only with restore'],
  ['status --watch --exit-code', '--exit-code'],
  ['put k v --context null', '--context must be a JSON object'],
  ['put k v --context []', '--context must be a JSON object'],
  ['put k v --context 5', '--context must be a JSON object'],
])('refuses %s', async (line, message) => {
  writeFileSync(join(home, 'a.jsonl'), '{"key":"a","value":"1"}');
  expect((await run(line.replace('HOME', home))).error.message).toContain(message);
});

it.each(['lock B', 'elect B --candidate a', 'run --recipe redis', 'test echo', 'replay FILE'])(
  '%s needs a program after --',
  async (line) => {
    const [command = '', ...rest] = line.split(' ');
    const { exitCode, stderr } = await runCommand(command, [...rest, '--']);
    expect([exitCode, stderr]).toEqual([64, expect.stringContaining('after -- is empty')]);
    expect((await runCommand(command, [...rest, '--', ''])).exitCode).toBe(64);
  },
);

it('suggests an up that works if the ports of the gateways or the nodes are in use', async () => {
  const port = await randomBlock(undefined, { owner: home });
  const basePort = await randomBlock(undefined, { owner: home });
  for (const each of [port, port + 1, readCluster(paths).file.basePort]) {
    const server = createServer((socket) => socket.destroy()).listen(each, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
  }
  const gateways = `--redis=${port} --http ${port + 1} --dry-run`;
  for (const flags of [`--base-port ${basePort}`, `--name new -n 1 --base-port ${basePort}`]) {
    const { hint } = (await run(`up ${flags} ${gateways}`)).error;
    const [, line = ''] = /dsys (up [^;]*)/.exec(hint) ?? [];
    const nodes = flags.includes('new') ? 1 : 5;
    expect(await run(line)).toMatchObject({ basePort, cluster: { nodes } });
  }
  const [, move = ''] = /dsys (up .*)/.exec((await run(`up ${gateways}`)).error.hint) ?? [];
  expect(await run(move)).toMatchObject({ action: 'resume' });
});
