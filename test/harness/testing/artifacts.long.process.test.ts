// The option `artifacts` of `startCluster` and `simulate`.

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { Lab } from '../../commands/lab.ts';
import { filesIn, filesWith, verdictOfPage } from '../../verification/artifacts/files.ts';
import { connectUnrecorded } from './unrecorded-client.ts';

const timeoutMs = 60_000;
const lab = await Lab.open();
vi.stubEnv('DSYS_HOME', lab.home);
vi.stubEnv('SHOP_API_TOKEN', 'planted-token');
afterAll(() => lab.close());

const history = ['failure.txt', 'history.jsonl', 'history.summary.json'];
const logs = ['logs/node1.log', 'logs/node2.log', 'logs/node3.log'];

test('a cluster keeps a failed check and a failed test, but not a pass', async () => {
  const artifacts = join(lab.home, 'of.cluster');
  await using cluster = await startCluster({ artifacts });
  const db = await cluster.connect();
  await db.put('k', 'v', { timeoutMs });
  await cluster.check();
  expect(existsSync(artifacts)).toBe(false);

  const saved = join(artifacts, 'cluster-pays-once');
  expect(await cluster.saveArtifacts('pays once')).toBe(saved);
  expect(filesIn(saved)).toEqual([...history, ...logs, 'report.html']);

  await using stranger = await connectUnrecorded(cluster.home);
  await stranger.put('k', 'planted-token', { timeoutMs });
  await db.get('k', { timeoutMs });
  const path = join(artifacts, 'cluster-check');
  await expect(cluster.check({ simulateMs: 0 })).rejects.toMatchObject({
    message: expect.stringContaining(`artifacts: ${path}`),
    details: { verdict: 'invalid', artifacts: path },
  });
  expect(filesIn(path)).toEqual([...history, ...logs, 'replay.yaml', 'report.html']);
  expect(filesWith('planted', artifacts)).toEqual([]);
  expect(verdictOfPage(path)).toMatchObject({ verdict: 'invalid' });
  expect(await lab.run(['check', join(path, 'history.jsonl')])).toMatchObject({ code: 1 });
});

test('servers that do not start keep their logs', async () => {
  const artifacts = join(lab.home, 'of.start');
  const command = ['node', '-e', 'console.error("no license"); process.exit(1)'];
  await expect(startCluster({ command, nodes: 1, artifacts })).rejects.toMatchObject({
    code: 'start-failed',
    details: { artifacts: join(artifacts, 'cluster-start') },
  });
  expect(filesWith('no license', artifacts)).toContain('cluster-start/logs/node1.log');
});

test('simulate keeps a failure that can be replayed, but not a pass', async () => {
  const library = 'dist/lib/simulation/programs/simulate.js';
  const samples = 'templates/samples/mistakes.mjs';
  const file = join(lab.home, 'payment.mjs');
  const urlOf = (path: string) => new URL(`../../../${path}`, import.meta.url);
  writeFileSync(
    file,
    `import { simulate } from '${urlOf(library)}';
    import { payment } from '${urlOf(samples)}';
    const [options, test] = payment(process.argv[2] === 'right');
    await simulate({ ...options, seeds: process.argv[2] === 'right' ? 3 : 100 }, (world) => {
      console.log(process.env.SHOP_API_TOKEN);
      return test(world);
    });`,
  );
  const artifacts = join(lab.home, 'of.simulate');
  const run = (word: string) => lab.shell(`DSYS_ARTIFACTS=${artifacts} node ${file} ${word}`);
  expect(await run('right')).toMatchObject({ code: 0 });
  expect(existsSync(artifacts)).toBe(false);
  const path = join(artifacts, 'simulate');
  expect((await run('wrong')).stderr).toContain(`artifacts: ${path}`);
  expect(filesIn(path)).toEqual([
    'failure.txt',
    'logs/test.log',
    'replay.json',
    'report.html',
    'trace.txt',
  ]);
  expect(filesWith('planted', path)).toEqual([]);
  expect(filesWith('REDACTED', path)).toEqual(
    expect.arrayContaining(['logs/test.log', 'report.html']),
  );
  expect(verdictOfPage(path)).toMatchObject({ why: expect.stringContaining('paid twice') });
  const replayed = await lab.run(['replay', join(path, 'replay.json'), '-q']);
  expect(replayed.stdout).toBe('fails-as-before\n');
});
