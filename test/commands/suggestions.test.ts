// Tests the suggestions for words that people try, and the output of ls and rm for clusters that do not run.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { commands } from '../../commands/entry/commands.ts';
import { changeCluster } from '../../src/cluster/cluster.ts';
import { createCluster } from '../../src/cluster/lifecycle/create.ts';
import { clusterPaths } from '../../src/foundation/home/home.ts';
import { views } from '../../src/ui/cli/cluster/status.ts';
import { unknownCommand } from '../../src/ui/cli/usage-error.ts';
import { useTerminal } from '../ui/terminal/terminal.ts';
import { runCommand } from './run-command.ts';

const names = Object.keys(commands);
let home: string;

/** Writes only the files. No node is started, so nothing uses the ports. */
const create = (name: string) =>
  createCluster({
    paths: clusterPaths(name),
    nodes: 3,
    basePort: 21_000,
    replication: 3,
    partitions: 4,
    deadNodeTimeoutMs: 600_000,
    leaders: 'together',
    zones: [],
    seed: '1',
  });

beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'dsys-suggestions-in-a-long-directory-'));
  process.env.DSYS_HOME = home;
  process.env.DSYS_CLUSTER = 'lab';
  await create('lab');
});

afterAll(() => rmSync(home, { recursive: true, force: true }));

async function hintFor(line: string): Promise<string> {
  const [command = '', ...rest] = line.split(' ');
  if (!names.includes(command)) return unknownCommand([command, ...rest], names).hint;
  return JSON.parse((await runCommand(command, [...rest, '--json'])).stdout).error.hint;
}

it.each([
  ['add', 'join'],
  ['member add', 'join'],
  ['scale 5', 'join'],
  ['remove', 'leave NODE'],
  ['remove node2', 'leave node2'],
  ['delete node2', 'leave node2'],
  ['rm node2', 'leave node2'],
  ['delete user:1', 'del KEY'],
  ['remove user:1001', 'del KEY'],
  ['add k v', 'put KEY VALUE'],
  ['recover', 'status'],
  ['repair', 'status'],
  ['rescue', 'snapshot save rescued --from'],
  ['leader', 'status'],
  ['backup', 'snapshot save'],
  ['dump', 'snapshot save'],
  ['export data.json', 'snapshot save'],
  ['restore', 'snapshot restore'],
  ['import data.json', 'copy FILE CLUSTER'],
  ['member', 'status --view cluster'],
  ['member list', 'status --view cluster'],
  ['down lab', 'down --name lab'],
  ['get user: --prefix', 'scan --prefix'],
  ['put a hello world', "put KEY 'hello world'"],
  ['statsu', 'status'],
  ...views.map((view) => [`status ${view}`, `status --view ${view}`]),
])('dsys %s suggests dsys %s', async (line, suggestion) => {
  const hint = await hintFor(line);
  expect(hint).toContain(`dsys ${suggestion}`);
  expect(hint).not.toMatch(/dsys (rm|reset)/);
});

it.each(['rn', 'rmm', 'reste', 'dell', 'leaves', 'replica', 'fill', 'leave node1 --for'])(
  'dsys %s points to the help, and to nothing destructive',
  async (line) => {
    const hint = await hintFor(line);
    expect(hint).toMatch(/dsys (leave )?--help/);
    expect(hint).not.toMatch(/did you mean (dsys (rm|reset|del|leave|replace|kill)|--force)/);
  },
);

it('ls fits 80 columns', async () => {
  useTerminal();
  const { stdout } = await runCommand('ls', []);
  expect(stdout).toContain('lab');
  expect(stdout).not.toMatch(/.{81}/);
});

it('rm says that an attached etcd keeps its data', async () => {
  const { paths } = await create('prod');
  const etcd = { url: 'etcd://127.0.0.1:21000', isAttached: true };
  await changeCluster(paths, (file) => ({ ...file, etcd }));
  const { stdout } = await runCommand('rm', ['prod', '--yes']);
  expect(stdout).toBe('detached prod; its etcd servers keep their data\n');
});

it('suggests --name also if there are several clusters and no default', async () => {
  await create('other');
  vi.stubEnv('DSYS_CLUSTER', undefined);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await hintFor('down lab')).toContain('dsys down --name lab');
  expect(await hintFor('down lab node1')).toContain('dsys down --name lab node1');
  expect(await hintFor('logs other')).toContain('dsys logs --name other');
  for (const line of ['down node1', 'down lab --name missing', 'get lab'])
    expect(await hintFor(line)).toContain('dsys use NAME');
});
