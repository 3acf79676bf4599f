// Commands find processes by their pid files. Reading the command lines of all processes is slow, so they do
// that only where a process may have lost its file.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import { Lab } from './lab.ts';

let lab: Lab;

beforeEach(async () => {
  lab = await Lab.open();
});

afterEach(() => lab.close());

const reportingSearches = `const fs = require('node:fs');
const { readdirSync } = fs;
fs.readdirSync = (path, ...rest) => {
  if (path === '/proc') console.error('SEARCH');
  return readdirSync(path, ...rest);
};
require(${JSON.stringify(join(packageRoot(), 'bin/dsys.js'))});`;

it('lists the processes once for a new cluster, and not to use it', async () => {
  const entry = join(lab.home, 'reporting.cjs');
  writeFileSync(entry, reportingSearches);
  const searchesOf = async (line: string): Promise<number> =>
    (await lab.of(entry).succeed(line.split(' '))).stderr.split('SEARCH').length - 1;
  expect(await searchesOf(`up --base-port ${lab.basePort} --timeout 200s`)).toBe(1);
  for (const line of ['status', 'kill node2', 'start node2 --timeout 200s'])
    expect(await searchesOf(line), line).toBe(0);
  await lab.succeed(['down']);
  expect(await searchesOf('up --timeout 200s')).toBe(0);
});

it('starts no nodes in a directory that the nodes of a deleted cluster still use', async () => {
  expect((await lab.up('--nodes', '1')).code).toBe(0);
  const pids = lab.pids();
  rmSync(join(lab.home, 'lab'), { recursive: true, maxRetries: 5 });
  expect((await lab.run(['doctor'])).stdout).toContain(`kill ${pids[0]}`);
  const otherPort = String(await randomBlock(undefined, { owner: lab.home }));
  const again = await lab.run(['up', '--nodes', '1', '--base-port', otherPort]);
  expect(again.stderr).toMatch(/deleted cluster lab still run: node1\n.*dsys down --name lab/);
  expect(lab.pids()).toEqual(pids);
  await lab.succeed(['down', '--name', 'lab']);
  await lab.succeed(['up', '--timeout', '200s']);
});

it('finds a gateway whose directory was deleted', async () => {
  const port = String(await randomBlock(1, { owner: lab.home }));
  const directory = join(lab.home, 'lab', 'redis.gateway');
  expect((await lab.up('--nodes', '1', '--redis', port)).code).toBe(0);
  rmSync(directory, { recursive: true });
  expect((await lab.up('--redis', port)).stdout).toContain(`127.0.0.1:${port}`);
  rmSync(directory, { recursive: true });
  await lab.succeed(['kill', 'node1']);
  expect((await lab.run(['rm', 'lab', '--yes'])).stderr).toContain('is running: redis.gateway');
  expect(lab.pids()).toHaveLength(1);
  await lab.succeed(['down']);
  expect(lab.pids()).toEqual([]);
});
