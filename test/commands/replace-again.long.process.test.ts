// Replacements that cannot finish: the new disk is lost too, or the replicas have no other copy.

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Lab } from './lab.ts';

it('replaces a node whose join is unfinished and whose disk is lost', async () => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  expect((await lab.up('--partitions', '2')).code).toBe(0);
  await lab.succeed(['put', 'key', 'value', '--timeout', '200s']);
  await lab.succeed(['kill', 'node3']);
  const root = join(lab.home, 'lab');
  const { members } = JSON.parse(readFileSync(join(root, 'cluster.json'), 'utf8'));
  // This is what an interrupted `join` or `replace` leaves.
  const port = Number(members[2].addresses.peer.split(':').at(-1));
  writeFileSync(join(root, 'node3', 'joining.json'), JSON.stringify({ schema: 1, port, zone: '' }));
  rmSync(join(root, 'node3', 'wal'), { recursive: true });
  expect((await lab.run(['start', 'node3'])).stderr).toContain('dsys replace node3');

  await lab.succeed(['replace', 'node3', '--timeout', '200s']);
  const read = await lab.succeed(['get', 'key', '--consistency', 'all', '--timeout', '200s']);
  expect(read.stdout).toContain('value');
});

it('does not begin to replace a node whose replicas cannot be copied', async () => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  expect((await lab.up('--partitions', '16', '--replication', '1')).code).toBe(0);
  await lab.succeed(['kill', 'node3']);
  const { code, stderr } = await lab.run(['replace', 'node3', '--timeout', '2s']);
  expect(stderr).toMatch(/partitions are unavailable.*dsys start node3/s);
  expect(code).toBe(3);
  await lab.succeed(['start', 'node3']);
  await lab.succeed(['wait', '--for', 'converged', '--timeout', '200s']);
  expect(lab.pids()).toHaveLength(3);
});
