// A restore that fails or is killed at its most delicate steps never leaves a part of a cluster.

import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkInterruption, leftovers, prepareRestore, runUntil } from './interruptions.ts';

const small = '--nodes 1 --partitions 1';

test('an interrupted restore leaves the old cluster or the new one', async () => {
  const prepared = await prepareRestore(small);
  const usual = { signal: 'SIGKILL', killsReaper: false, hasOld: true, next: 'up' } as const;
  for (const [at, outcome] of [
    [{ step: 'says leader #1', killsReaper: true }, 'old'],
    [{ step: 'says leader #1', hasOld: false, next: 'restore' }, 'none'],
    [{ step: 'before lab #1' }, 'new'],
    [{ step: 'before lab #1', killsReaper: true }, 'new'],
    [{ step: 'after lab/nodeN/pid #1', signal: 'SIGINT' }, 'old'],
  ] as const)
    expect([at, await checkInterruption(prepared, { ...usual, ...at })]).toEqual([at, outcome]);
});

test('a restore that cannot start changes nothing', async () => {
  const { lab, file, words, isUnchanged } = await prepareRestore(small);
  const { stderr } = await lab.run(['snapshot', 'restore', file, '--yes', '--timeout', '1ms']);
  expect(stderr).toContain('the old cluster lab is unchanged');
  expect([await isUnchanged(), leftovers(lab)]).toEqual([true, []]);
  mkdirSync(join(lab.home, 'notes', 'mine'), { recursive: true });
  expect((await lab.run([...words, '--name', 'notes'])).stderr).toContain('is not a cluster');
  expect(readdirSync(join(lab.home, 'notes'))).toEqual(['mine']);
});

test('a killed rm leaves no part of the cluster under its name', async () => {
  const { lab } = await prepareRestore(small);
  await runUntil(lab, ['rm', 'lab', '--yes'], { step: 'after lab.N-N.tmp #1', signal: 'SIGKILL' });
  expect(leftovers(lab)).toHaveLength(1);
  expect((await lab.json(['ls'])).json.value).toMatchObject({ clusters: [], damaged: [] });
  expect(await lab.up(...small.split(' '))).toMatchObject({ code: 0 });
  expect(leftovers(lab)).toEqual([]);
});

test('a node is found although its command was killed before it could record the pid', async () => {
  const { lab, words } = await prepareRestore(small);
  await runUntil(lab, words, { step: 'before lab/nodeN/pid #1', signal: 'SIGKILL' });
  expect((await lab.succeed(['down', '--timeout', '3m'])).stdout).toBe('stopped node1\n');
  expect(lab.commands()).toEqual([]);
});
