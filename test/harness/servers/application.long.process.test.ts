// An application beside its servers, and the address that follows their leader.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type StartOptions, startCluster } from '../../../src/harness/testing/testing.ts';
import { eventually } from '../../commands/lab.ts';

const config = new URL('store/dsys.yaml', import.meta.url).pathname;
const app = new URL('store/app.mjs', import.meta.url).pathname;
const settings = { elections: 'on', url: 'leader' };

async function start(options: StartOptions) {
  const cluster = await startCluster(options);
  onTestFinished(() => cluster.stop());
  return cluster;
}

test('an application starts after the setup, in the current directory, with its variables', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'dsys-application-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const listen = 'require("http").createServer((_, response) => response.end(text)).listen';
  const db = { command: ['node', '-e', `text = ""; ${listen}({port})`], url: 'db://{address}' };
  const setup = [['node', '-e', 'fs.writeFileSync("schema", "created")']];
  const file = join(directory, 'dsys.yaml');
  writeFileSync(file, JSON.stringify({ services: { db }, setup, appEnv: { DB: '{url}/shop' } }));
  const facts = '[fs.readFileSync(process.argv[1], "utf8"), process.cwd(), process.env.DB]';
  const script = `text = JSON.stringify(${facts}); ${listen}(process.env.PORT, "127.0.0.1")`;
  const command = ['node', '-e', script, join(directory, 'schema')];
  const { url, urls } = await start({ config: file, command });
  expect(url).toBe(urls.db1);
  expect(await (await fetch(urls.app1 ?? '')).json()).toEqual([
    'created',
    process.cwd(),
    `${url}/shop`,
  ]);
});

test('the address follows the leader, breaks its old connections, and gets the faults of the node', async () => {
  const cluster = await start({ config, settings, command: ['node', app] });
  const url = cluster.url ?? '';
  const leads = async (at: string) =>
    Object(await (await fetch(at, { method: 'POST', body: '{}' })).json()).leads;
  const works = async () => (await fetch(cluster.urls.app1 ?? '')).ok;
  expect(await (await fetch(cluster.urls.app1 ?? '')).json()).toEqual({ DATABASE_URL: url });
  expect(Object.values(cluster.urls)).not.toContain(url);
  expect(await leads(url)).toBe(true);

  const old = connect(Number(new URL(url).port), '127.0.0.1');
  await once(old, 'connect');
  const broken = once(old.resume(), 'error');
  // The isolated node goes on calling itself the leader, and clients still reach it.
  const [deposed = ''] = await cluster.isolate('leader');
  expect(await broken).toMatchObject([{ code: 'ECONNRESET' }]);
  expect(await leads(cluster.urls[deposed] ?? '')).toBe(true);
  await eventually(works);

  await cluster.clients('refuse', 'leader');
  await expect(leads(url)).rejects.toThrow();
});

test('an application starts again only when its servers have a leader', async () => {
  const cluster = await start({ config, settings, command: ['node', app, 'needs-its-server'] });
  await cluster.kill('all');
  await cluster.start();
  expect((await fetch(cluster.urls.app1 ?? '')).status).toBe(200);
});
