// From a failed check of a live cluster to a scenario and a seed.

import { afterAll, expect, test, vi } from 'vitest';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { Lab } from '../../commands/lab.ts';
import { connectUnrecorded } from './unrecorded-client.ts';

const timeoutMs = 60_000;
const lab = await Lab.open();
vi.stubEnv('DSYS_HOME', lab.home);
afterAll(() => lab.close());

/** What `check` says after a read at a deposed leader. */
async function afterStaleRead() {
  await using cluster = await startCluster({ bug: 'stale-read' });
  const db = await cluster.connect();
  const { via } = await db.put('k', 'old', { timeoutMs });
  await cluster.pause(via);
  await cluster.split(via);
  await db.put('k', 'new', { timeoutMs });
  await Promise.all([db.get('k', { via, timeoutMs: 5000 }).catch(() => null), cluster.start(via)]);
  return await cluster.check().catch((error) => error);
}

test('a stale read gets a seed, which fails with the bug and passes without it', async () => {
  // The old leader must answer before it notices that it is alone, which is a race.
  let failure = await afterStaleRead();
  for (let left = 8; left > 0 && !failure.details?.seed; left--) failure = await afterStaleRead();
  const { message, details } = failure;
  const words = ['sim', '--seed', String(details.seed), '--scenario', details.scenario];
  expect(message).toContain(`fails in the same way: dsys ${words.join(' ')} --bug stale-read`);
  expect(await lab.run([...words, '--bug', 'stale-read'])).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/not linearizable.*stale read/),
  });
  expect(await lab.run(words)).toMatchObject({ code: 0 });
  expect(await lab.json(['replay', details.scenario])).toMatchObject({
    code: 1,
    json: { value: { seed: String(details.seed), verdict: 'fails' } },
  });
});

test('a violation that the cluster has not caused gets a scenario, but no seed', async () => {
  await using cluster = await startCluster();
  await using stranger = await connectUnrecorded(cluster.home);
  const db = await cluster.connect();
  const key = 'a: "b", {c} #ü';
  await db.put(key, '', { timeoutMs });
  await cluster.slow('node2', 5);
  await cluster.kill('all', { loseUnsynced: true });
  await cluster.start();
  await cluster.waitFor('leader');
  await stranger.del(key, { timeoutMs });
  await db.get(key, { timeoutMs });
  const { message, details } = await cluster.check({ simulateMs: 1 }).catch((error) => error);
  expect(message).toMatch(/none of \d+ seeds/);
  const { code, stderr } = await lab.run(['sim', '--seed', '1', '--scenario', details.scenario]);
  expect(stderr).toMatch(/slow node.*power-cut node.*get a: "b", \{c\} #ü.*check: ok/s);
  expect(code).toBe(0);
  expect(await lab.json(['replay', details.scenario])).toMatchObject({
    json: { value: { verdict: 'passes' } },
  });
  expect(await lab.run(['replay', details.scenario, '--ui'])).toMatchObject({ code: 64 });
});
