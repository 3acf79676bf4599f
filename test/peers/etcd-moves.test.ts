// Moves data to and from etcd, whose limits and permissions differ from those of dsys. Needs `etcd` on PATH.

import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { openUnrecorded } from '../../src/database/client/open-client.ts';
import { checkEveryStep } from '../cluster/data/interruptions.ts';
import { checkMoves } from '../cluster/data/moves.ts';
import { Json, Lab } from '../commands/lab.ts';

let lab: Lab;
beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

test('data arrives whole, or not at all, or the error says how much has arrived', async () => {
  await checkMoves(lab, ['three', 'lww', 'etcd'], 80);
}, 1_800_000);

test('an interrupted restore leaves the old cluster or the new one', async () => {
  await checkEveryStep('--engine etcd');
}, 1_800_000);

/** Starts a server, and returns a function that calls its JSON API. */
async function startEtcd(...flags: string[]) {
  const client = `http://127.0.0.1:${lab.basePort}`;
  const peer = `http://127.0.0.1:${lab.basePort + 1}`;
  const urls = [`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`];
  const peers = [`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`];
  const own = [`--data-dir=${join(lab.home, 'etcd')}`, `--initial-cluster=default=${peer}`];
  const server = execa('etcd', [...urls, ...peers, ...own, ...flags], { reject: false });
  onTestFinished(() => void server.kill('SIGKILL'));
  const post = async (path: string, body: object = {}) => {
    const response = await fetch(`${client}/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
    });
    expect([path, response.status]).toEqual([path, 200]);
    return new Json(await response.json());
  };
  await vi.waitFor(() => post('kv/range', { key: btoa('a') }), 120_000);
  return post;
}

const attach = (name: string, login = '') =>
  lab.succeed(['attach', name, `etcd://${login}127.0.0.1:${lab.basePort}`]);

function saveRows(last: string): string {
  const path = join(lab.home, 'rows.csv');
  const rows = Array.from({ length: 300 }, (_, at) => `app/${at},v`);
  writeFileSync(path, ['key,value', ...rows, last].join('\n'));
  return path;
}

async function expectRefusal(path: string, cluster: string, error: object): Promise<void> {
  for (const flags of [['--dry-run'], []])
    expect((await lab.json(['copy', path, cluster, ...flags])).json.at('error')).toMatchObject(
      error,
    );
  expect((await lab.succeed(['scan', '--name', 'root', '--timeout', '1m'])).stdout).toBe('');
}

test('a key without permission is refused before the first write', async () => {
  const post = await startEtcd('--bcrypt-cost=4');
  for (const name of ['root', 'app']) {
    await post('auth/user/add', { name, password: 'secret' });
    await post('auth/role/add', { name });
    await post('auth/user/grant', { user: name, role: name });
  }
  const perm = { permType: 'WRITE', key: btoa('app/'), range_end: btoa('app0') };
  await post('auth/role/grant', { name: 'app', perm });
  await post('auth/enable');
  for (const name of ['root', 'app']) await attach(name, `${name}:secret@`);
  const path = saveRows('zebra,v');
  const details = { key: 'zebra', line: 302, written: 0 };
  await expectRefusal(path, 'app', { code: 'unauthorized', details });
  expect(await lab.succeed(['copy', path, 'app', '--prefix', 'app/', '--yes'])).toMatchObject({
    stdout: expect.stringMatching(/^copied 300 keys .* an unknown number$/m),
    stderr: expect.stringContaining('the attached cluster app'),
  });
  await lab.succeed(['copy', path, 'app', '--prefix', 'app/', '--dry-run']);
  await lab.succeed(['get', 'app/0', '--name', 'root', '--timeout', '1m']);
});

test('the limits of the server count, and a check changes no revision', async () => {
  const post = await startEtcd('--max-request-bytes=20000', '--max-txn-ops=16');
  await attach('root');
  await expectRefusal(saveRows(`large,${'x'.repeat(30_000)}`), 'root', {
    details: { key: 'large' },
  });
  await expectRefusal(saveRows('_dsys/locks/a,v'), 'root', { details: { key: '_dsys/locks/a' } });
  expect((await post('kv/range', { key: btoa('a') })).at('header', 'revision')).toBe('1');
  expect((await lab.json(['copy', saveRows('last,v'), 'root'])).json.at('keys')).toBe(301);
});

test('a copy or a scenario asks before it overwrites keys of an attached cluster', async () => {
  await startEtcd();
  await attach('root');
  const last = async () => (await lab.succeed(['get', 'last', '--timeout', '1m'])).stdout;
  await lab.succeed(['copy', saveRows('last,old'), 'root']);
  const path = saveRows('last,new');
  for (const [words, question] of [
    [['copy', path, 'root'], 'overwrite 301 keys of the attached cluster root?'],
    [['play', 'lost-leader'], 'overwrite the keys that the scenario uses'],
  ] as const)
    expect(await lab.run(words)).toMatchObject({
      code: 64,
      stderr: expect.stringContaining(question),
    });
  expect(await last()).toBe('old');
  await lab.succeed(['copy', path, 'root', '--yes']);
  expect(await last()).toBe('new');
});

test('a dry run raises no alarm, even if the data exceeds the quota', async () => {
  const post = await startEtcd('--quota-backend-bytes=1000000');
  await attach('root');
  await lab.run(['copy', saveRows(`large,${'x'.repeat(2 ** 20)}`), 'root', '--dry-run']);
  await post('kv/put', { key: btoa('of another client') });
});

test('what could not be restored is not saved, and the error names the key', async () => {
  const post = await startEtcd();
  await attach('root');
  const path = join(lab.home, 'backup.jsonl');
  const lease = (await post('lease/grant', { TTL: 2 * 365 * 86_400 })).at('ID');
  for (const [key, rest] of [
    ['large', { value: btoa('x'.repeat(1_200_000)) }],
    ['k'.repeat(5000), {}],
    ['leased', { lease }],
  ] as const) {
    await post('kv/put', { key: btoa(key), ...rest });
    expect((await lab.json(['snapshot', 'save', path])).json.at('error', 'details', 'key')).toBe(
      key,
    );
    expect(existsSync(path)).toBe(false);
    await post('kv/deleterange', { key: btoa(key) });
  }
  const { stdout } = await lab.succeed(['snapshot', 'save', path, '--name', 'root']);
  expect(await lab.shell(stdout.split('get them back')[1] ?? 'false')).toMatchObject({ code: 0 });
});

test('a snapshot reads one revision, and starts again if that is compacted', async () => {
  const post = await startEtcd();
  await attach('root');
  await lab.succeed(['copy', saveRows('zebra,0'), 'root']);
  await using db = await openUnrecorded({ cluster: 'root', home: lab.home });
  const patient = { timeoutMs: 120_000 };
  const found: unknown[] = [];
  const obstacle = await db.snapshot({ prefix: '', ...patient }, async (view) => {
    const { value, version } = await db.incr('zebra', 1, patient);
    if (value === 1) await post('kv/compaction', { revision: version.index });
    for await (const { key, text } of view.scan()) if (key === 'zebra') found.push(text);
  });
  expect([obstacle, found, (await db.get('zebra', patient)).text]).toEqual([null, ['1'], '2']);
});

test('after a restore, revisions continue above the old ones', async () => {
  const dsys = (line: string) => lab.succeed(`${line} --timeout 3m`.split(' '));
  const version = async () => JSON.parse((await dsys('put seat Ann --json')).stdout).version.index;
  await lab.up('--engine', 'etcd', '--nodes', '1');
  await dsys('put kept yes');
  await lab.succeed(['snapshot', 'save', 'before']);
  let highest = await version();
  for (let round = 0; round < 2; round++) {
    await dsys('down');
    await dsys('snapshot restore before --yes');
    const kept = JSON.parse((await dsys('get kept --json')).stdout);
    expect([kept.value, kept.version.index > highest]).toEqual(['yes', true]);
    highest = await version();
  }
  // etcd sends a new member its latest snapshot, and its whole log only if there is none.
  const files = readdirSync(join(lab.home, 'lab/node1/etcd/member/snap'));
  expect(files.filter((name) => name.endsWith('.snap'))).not.toEqual([]);
});
