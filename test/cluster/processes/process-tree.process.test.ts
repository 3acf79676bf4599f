// Signals reach every process that a server has started, and no other.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  killLeftovers,
  killNode,
  killProcess,
  pauseNode,
  resumeNode,
  stopNode,
} from '../../../src/cluster/processes/node-process.ts';
import { processFacts } from '../../../src/cluster/processes/processes.ts';
import { clusterPaths } from '../../../src/foundation/home/home.ts';
import { spawnServer } from '../../../src/harness/servers/server-program.ts';
import { eventually } from '../../commands/lab.ts';

/** Appends its pid to the file of the node, and stays. */
const worker = `sh -c 'echo $$ >>"$0"; exec sleep 1000' "$1"`;

function open() {
  const home = mkdtempSync(join(tmpdir(), 'dsys-tree-'));
  onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  const paths = clusterPaths('trees', home);
  mkdirSync(paths.root);
  writeFileSync(paths.clusterFile, '');
  const start = async (node: string, script: string) => {
    const file = join(home, node);
    writeFileSync(file, '');
    const launch = { command: ['sh', '-c', script, 'sh', file], cwd: home, env: process.env };
    const record = await spawnServer(paths, node, launch, async () => {});
    const pids = () => readFileSync(file, 'utf8').match(/\d+/g)?.map(Number) ?? [];
    onTestFinished(() => killProcess(record));
    await eventually(() => pids().length > 0);
    const conditions = () => [...new Set(pids().map((pid) => processFacts(pid).condition))];
    return { record, pids, conditions };
  };
  return { cluster: { paths }, start };
}

/** The subshell ends at once, so its child is adopted. */
const orphan = (command: string) => `(${command} &); exec sleep 1000`;

test.each([
  ['a child in a session of its own', `setsid env -i ${worker} 7<&- & wait`],
  ['an orphan in the session of the server', orphan(`env -i ${worker} 7<&-`)],
  ['a daemon that has closed its descriptors', orphan(`setsid ${worker} 7<&- >&- 2>&-`)],
  ['a daemon that has lost its environment', orphan(`setsid env -i ${worker}`)],
])('%s is paused, resumed and killed with its node', async (_, script) => {
  const { cluster, start } = open();
  const own = await start('node1', script);
  const other = await start('node2', script);
  await pauseNode(cluster, 'node1');
  expect([own.conditions(), other.conditions()]).toEqual([['paused'], ['running']]);
  await resumeNode(cluster, 'node1');
  expect(own.conditions()).toEqual(['running']);
  await killNode(cluster, 'node1', 'SIGKILL');
  expect([own.conditions(), other.conditions()]).toEqual([['gone'], ['running']]);
  await pauseNode(cluster, 'node2');
  await stopNode(cluster, 'node2', 200_000);
  expect(other.conditions()).toEqual(['gone']);
});

test('children that are forked during the kill do not escape', async () => {
  const { cluster, start } = open();
  const forks = 'while :; do setsid env -i sleep 1000 7<&- & echo $! >>"$1"; done';
  const { pids, conditions } = await start('node1', forks);
  await killNode(cluster, 'node1', 'SIGKILL');
  expect(pids().length).toBeGreaterThan(0);
  expect(conditions()).toEqual(['gone']);
});

test('what a crashed server has left behind is killed before the next start', async () => {
  const { cluster, start } = open();
  const { record, conditions } = await start('node1', `setsid ${worker} & wait`);
  process.kill(record.pid, 'SIGKILL');
  await eventually(() => processFacts(record.pid).condition === 'gone');
  expect(conditions()).toEqual(['running']);
  await killLeftovers(cluster.paths, ['node1']);
  expect(conditions()).toEqual(['gone']);
});
