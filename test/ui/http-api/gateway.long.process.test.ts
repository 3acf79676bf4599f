// `dsys up --http`: what callers see during faults, and how long the server lives.

import { readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { randomBlock } from '../../../src/cluster/ports/port-blocks.ts';
import { eventually, Lab } from '../../commands/lab.ts';
import { clientOf } from '../../commands/served.ts';
import { expectLinearizable } from './http-history.ts';

const lab = await Lab.open();
afterAll(() => lab.close());
const port = await randomBlock(1, { owner: lab.home });
const { stdout } = await lab.up('--http', `${port}`, '--partitions', '4');
const tokenFile = join(lab.home, 'lab.token');
const client = clientOf(`http://127.0.0.1:${port}`, readFileSync(tokenFile, 'utf8').trim());
const { send, call } = client;
const dsys = (line: string) => lab.succeed(line.split(' '));
const gateway = async (field: string) => (await lab.json(['status'])).json.at('http', field);
const timeout = '3m';

test('up says how to connect, and only the user can read the token', async () => {
  expect(stdout).toContain(`${client.url}/v1/kv/`);
  expect(statSync(tokenFile).mode & 0o777).toBe(0o600);
  expect([stdout, (await dsys('logs http')).stdout, lab.commands()].join()).not.toContain(
    client.token,
  );
  expect((await dsys('status')).stdout).toMatch(`HTTP   127.0.0.1:${port}  up`);
});

test('a stale read at one can be seen, and is recorded as that of another client', async () => {
  await dsys('record on');
  await eventually(async () => (await send('PUT kv/a?consistency=all', 'old')).status === 200);
  await dsys('isolate node3');
  await eventually(async () => (await send('PUT kv/a', 'new')).status === 200);
  expect(await send('GET kv/a?consistency=one&via=node3')).toMatchObject({
    text: 'old',
    headers: { 'dsys-via': 'node3' },
  });
  const lines = readFileSync(join(lab.home, 'lab/recording/calls.jsonl'), 'utf8')
    .trim()
    .split('\n');
  const count = (field: string) => new Set(lines.map((line) => JSON.parse(line)[field])).size;
  expect(count('client')).toBe(count('id'));
  expect(await call('check')).toMatchObject({ verdict: 'valid' });
  await dsys('record off');
  await dsys('heal');
  await dsys(`wait --for converged --timeout ${timeout}`);
});

test('a write that is committed, but not at all replicas, does not look as if it had failed', async () => {
  await dsys('disk slow node3 5s');
  await eventually(async () => {
    const { status, text } = await send('PUT kv/b?consistency=all&timeout=1s', 'x');
    const isCommitted = JSON.parse(text).error?.code === 'not-at-all';
    if (isCommitted) expect(status).toBe(504);
    return isCommitted;
  });
  await eventually(async () => {
    const { status, text } = await send('POST incr?key=n&consistency=all&timeout=1s');
    const { outcome, error } = JSON.parse(text);
    if (error?.code === 'not-at-all') expect([status, outcome]).toEqual([504, 'unknown']);
    return error?.code === 'not-at-all';
  });
  await dsys('heal');
});

test('a history under kills and splits is linearizable, and no failed write takes effect', () =>
  expectLinearizable(lab, client, ['quorum', 'quorum', 'all']));

test('the server outlasts resizing, and a cluster that is deleted and created again', async () => {
  const pid = await gateway('pid');
  await dsys(`join --timeout ${timeout}`);
  await dsys(`leave node1 --timeout ${timeout}`);
  expect(await send('GET kv/a?via=node4')).toMatchObject({ text: 'new' });
  expect(await call('down', { timeout })).toMatchObject({ stopped: ['node2', 'node3', 'node4'] });
  expect((await send('GET kv/a')).status).toBe(503);
  rmSync(join(lab.home, 'lab'), { recursive: true });
  await eventually(
    async () => (await call('get', { key: 'a' })).error.code === 'cluster-not-found',
  );
  expect((await send('GET kv/a')).status).toBe(503);
  expect(await call('up', { nodes: 1, 'base-port': lab.basePort, timeout })).toMatchObject({
    status: 200,
  });
  expect((await send('GET kv/a')).status).toBe(404);
  await dsys(`up --http ${port}`);
  expect(await gateway('pid')).toBe(pid);
});

test('the server stops and starts with the cluster, and keeps its token until another is chosen', async () => {
  await dsys('kill http');
  expect((await dsys('status')).stdout).toContain('start http');
  await dsys('start http');
  await dsys(`down --timeout ${timeout}`);
  expect(lab.commands()).toEqual([]);
  await lab.up();
  expect((await send('PUT kv/a', 'x')).status).toBe(200);
  expect((await lab.run(['up', '--http', `${port + 1}`])).stderr).toContain('serve --stop');
  await lab.shell('DSYS_TOKEN=chosen DSYS_CONSISTENCY=one dsys up');
  expect((await send('GET kv/a')).status).toBe(401);
  expect(await clientOf(client.url, 'chosen').call('get', { key: 'a', timeout })).toMatchObject({
    value: 'x',
    consistency: 'quorum',
  });
  await dsys('serve --stop');
  await lab.up();
  await expect(send('GET kv/a')).rejects.toMatchObject({ code: 'ECONNREFUSED' });
});
