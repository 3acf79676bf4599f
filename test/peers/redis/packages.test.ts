// Popular packages that use Redis, on dsys. Queues, adapters, rate limiters and locks must get through the
// death of the leader without an error. The packages are installed into a temporary folder, so this needs
// the npm registry.

import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa, execaNode } from 'execa';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startCluster, type TestCluster } from '../../../src/harness/testing/testing.ts';

const calm =
  `ioredis redis keyv cache-manager cacheable unstorage connect-redis @fastify/redis bee-queue bull
  graphql-redis-subscriptions @neshca/cache-handler @fortedigital/nextjs-cache-handler`.split(
    /\s+/,
  );
const withFailover =
  `bullmq @socket.io/redis-adapter @socket.io/redis-streams-adapter rate-limiter-flexible
  rate-limit-redis @fastify/rate-limit redlock @sesamecare-oss/redlock redis-semaphore`.split(
    /\s+/,
  );

const source = (file: string) => new URL(`packages/${file}`, import.meta.url);
/** There are two projects, because one package needs an older client. */
const projects: Record<'current' | 'older', object> = JSON.parse(
  await readFile(source('versions.json'), 'utf8'),
);

let folder: string;
let cluster: TestCluster;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'dsys-packages-'));
  for (const [project, dependencies] of Object.entries(projects)) {
    const cwd = join(folder, project);
    await cp(source('examples.mjs'), join(cwd, 'examples.mjs'));
    await writeFile(join(cwd, 'package.json'), JSON.stringify({ private: true, dependencies }));
    await execa({
      cwd,
    })`npm install --legacy-peer-deps --ignore-scripts --no-audit --prefer-offline`;
  }
  cluster = await startCluster({ redis: true });
});

afterAll(async () => {
  await rm(folder, { recursive: true });
  await cluster?.stop();
});

test.each([...calm, ...withFailover])('%s', async (name) => {
  await cluster.start();
  await cluster.waitFor('converged', { timeoutMs: 120_000 });
  await cluster.reset();
  const cwd = join(folder, name in projects.current ? 'current' : 'older');
  const example = execaNode('examples.mjs', [name, cluster.redisUrl ?? ''], {
    cwd,
    reject: false,
    nodeOptions: [],
    ipc: true,
  });
  onTestFinished(() => void example.kill());
  for await (const message of example.getEachMessage()) {
    if (message === 'done') example.kill();
    else await example.sendMessage(await cluster.kill('leader'));
  }
  const { ipcOutput, stderr } = await example;
  expect(ipcOutput, stderr).toEqual(calm.includes(name) ? ['done'] : ['kill the leader', 'done']);
});
