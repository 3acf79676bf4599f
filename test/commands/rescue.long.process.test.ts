// Tests `dsys snapshot save --from`, and the hints that lead to it, on clusters whose disks are destroyed.

import { createHash } from 'node:crypto';
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { connect } from '../../src/database/client/connect.ts';
import { groupOfKey } from '../../src/foundation/wire/key-hash.ts';
import { connectOnce, numbers } from '../redis/large-collections.ts';
import { Lab } from './lab.ts';

let lab: Lab;
beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

const timeoutMs = 120_000;
const dsys = (line: string) => lab.succeed(line.split(' '));
const pathOf = (...parts: string[]) => join(lab.home, 'lab', ...parts);

async function up(flags: string): Promise<void> {
  expect(await lab.up(...flags.split(' '))).toMatchObject({ code: 0 });
}

async function outputOf(line: string): Promise<string> {
  const { stdout, stderr } = await lab.run(line.split(' '));
  return stdout + stderr;
}

async function destroy(nodes: string): Promise<void> {
  await dsys(`kill ${nodes}`);
  for (const node of nodes.split(',')) rmSync(pathOf(node), { recursive: true });
}

async function rescueFrom(nodes: string) {
  const path = join(lab.home, 'rescued.jsonl');
  rmSync(path, { force: true });
  const { stdout } = await dsys(`snapshot save ${path} --from ${nodes}`);
  const [header, ...entries] = readFileSync(path, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const values = Object.fromEntries(entries.map(({ key, text }) => [key, text]));
  return { values, report: header.rescue, said: stdout.replace(/\s+/g, ' ') };
}

function fingerprint(node: string): string[] {
  return readdirSync(pathOf(node), { recursive: true, encoding: 'utf8' }).map((name) => {
    const stat = statSync(pathOf(node, name));
    const bytes = stat.isFile() ? readFileSync(pathOf(node, name)) : '';
    return `${name} ${stat.mtimeMs} ${createHash('sha1').update(bytes).digest('hex')}`;
  });
}

test('nodes whose directories are deleted while they run can still be saved and stopped', async () => {
  await up('--partitions 4');
  await dsys('wait --for converged --timeout 2m');
  const pidsOf = async () =>
    JSON.parse((await dsys('status --json')).stdout).nodes.map(({ pid }: { pid: number }) => pid);
  const pids = await pidsOf();
  for (const node of ['node2', 'node3']) renameSync(pathOf(node), join(lab.home, `.${node}`));
  expect(await pidsOf()).toEqual(pids);
  await expect.poll(() => outputOf('status'), { timeout: timeoutMs }).toMatch(/save rescued$/m);
  expect(await lab.run(['status', '--exit-code'])).toMatchObject({ code: 1 });
  const restart = await outputOf('rolling-restart --wait-healthy --timeout 2m');
  expect(restart).toMatch(/node2, node3 could not start again.*save the data before they stop/s);
  expect(await pidsOf()).toEqual(pids);
  expect((await dsys('down')).stdout).toContain('stopped node3');
  expect(await outputOf('status')).toContain('dsys snapshot save rescued --from node1');
});

test('the hints start a stopped node before a replacement that needs it', async () => {
  await up('--nodes 4 --partitions 8');
  await dsys('wait --for converged --timeout 2m');
  await destroy('node3');
  await outputOf('start node3');
  await dsys('stop node4');
  for (const line of ['status', 'replace node3 --timeout 3s']) {
    const output = await outputOf(line);
    expect(/dsys (start|replace|leave) \w+/.exec(output)?.[0], output).toBe('dsys start node4');
  }
});

test('every hint leads to the rescue, and the last disk gives a new cluster', async () => {
  await up('--partitions 4 --conflicts siblings');
  await using db = await connect({ home: lab.home });
  for (const fruit of ['pears', 'plums'])
    await db.put('cart', fruit, { consistency: 'one', context: {}, timeoutMs });
  await db.put('session', 'x', { ttlMs: 3_600_000, timeoutMs });
  await db.put('gone', 'x', { timeoutMs });
  await dsys('wait --for converged --timeout 2m');
  await db.del('gone', { consistency: 'all', timeoutMs });
  await destroy('node2,node3');
  await dsys('put unmerged 1 --consistency one --timeout 2m');

  const hint = 'dsys snapshot save rescued --from node1';
  const failing = ['start node2', 'up', 'replace node2', 'leave node2 --force', 'join', 'get cart'];
  for (const line of [...failing, 'snapshot save x', 'status', 'heal', 'doctor']) {
    const output = await outputOf(line);
    expect(output, line).toContain(hint);
    expect(output, line).not.toMatch(/dsys (start|replace|up --name)/);
  }
  await expect(db.get('cart')).rejects.toMatchObject({ hint: expect.stringContaining(hint) });
  expect(await outputOf('snapshot save rescued --from node2')).toContain(hint);

  const restore = 'snapshot restore rescued --name recovered';
  expect((await lab.shell(hint)).stdout).toContain(`dsys down && dsys ${restore}`);
  expect(readdirSync(join(lab.home, 'snapshots'))).toEqual(['rescued.jsonl']);
  await dsys('down');
  const { stderr } = await dsys(`${restore} --base-port ${lab.basePort} --timeout 2m`);
  expect(stderr).toContain('this snapshot was rescued from node1');
  await dsys('wait --for converged --timeout 2m');
  expect((await dsys('scan -q --timeout 2m')).stdout).toBe('cart\nsession\nunmerged\n');
  await using restored = await connect({ home: lab.home });
  expect((await restored.get('cart', { timeoutMs })).siblings).toHaveLength(2);
  expect((await restored.get('session', { timeoutMs })).expiresAt).toBeInstanceOf(Date);
});

test('one lost disk of three is replaced, not rescued', async () => {
  await up('--partitions 2');
  await destroy('node1');
  const { json } = await lab.json(['status']);
  expect(json.at('hints')).toEqual([expect.stringContaining('dsys replace node1')]);
  expect(await outputOf('start node1')).toContain('dsys replace node1');

  await dsys('down');
  expect.soft(await outputOf('replace node1')).toContain('dsys start node2,node3');
  expect(await outputOf('start all')).toContain('dsys replace node1');
  expect(lab.pids()).toHaveLength(2);
});

test('the newest replica wins, and a survivor that has missed a join is reported', async () => {
  await up('--partitions 1');
  await dsys('put k old --consistency all --timeout 2m');
  await dsys('kill node1');
  await dsys('put k new --timeout 2m');
  expect((await rescueFrom('node1,node2')).values).toEqual({ k: 'new' });
  expect(await rescueFrom('1')).toMatchObject({
    values: { k: 'old' },
    report: { unread: ['node2', 'node3'], incompletePartitions: [] },
  });
  const { report, said } = await rescueFrom('1,2');
  const [killed, running] = report.survivors;
  expect(said).toMatch(/node1 has no write after .* it was killed at /);
  expect([killed.down.kind, running.down]).toEqual(['kill', null]);
  const times = [killed.lastWriteAt, killed.down.at, running.lastWriteAt];
  expect(times).toEqual([...new Set(times)].sort());
  await dsys('join --wait none');
  expect((await rescueFrom('1')).report.incompletePartitions).toEqual([1]);
});

test('lost partitions, partial transactions and incomplete collections are named', async () => {
  const port = lab.basePort + 29;
  await up(`--nodes 2 --replication 1 --partitions 8 --redis ${port}`);
  const { consensus } = JSON.parse((await dsys('status --json')).stdout);
  const survives = (key: string) =>
    consensus.partitions[groupOfKey(key, 8) - 1].replicas[0] === 'node1';
  const [kept = '', list = ''] = numbers(50).filter(survives);
  const lost = numbers(50).find((key) => !survives(key)) ?? '';
  using redis = connectOnce(`127.0.0.1:${port}`);
  // Each push adds a segment in a random partition, so one of forty is all but certain to be lost.
  for (let round = 0; round < 40; round++) await redis.rpush(list, ...numbers(2000));
  // The pushes about fill the log's first file. If it ended after the transaction, both would be deleted.
  await redis.set(kept, 'x'.repeat(300_000));
  await dsys(`txn --put ${kept}=1 --put ${lost}=1 --timeout 2m`);
  await dsys(`get ${kept} --timeout 2m`);
  await destroy('node2');

  const { values, report, said } = await rescueFrom('all');
  expect(values).toEqual({ [kept]: '1' });
  expect(report.lostPartitions).toContain(groupOfKey(lost, 8));
  expect(report.lostPartitions).not.toContain(groupOfKey(kept, 8));
  expect(report.lostCollections).toEqual([list]);
  expect(report.partialTransactions).toContainEqual(
    expect.objectContaining({ keys: [kept], missing: [groupOfKey(lost, 8)] }),
  );
  expect(said).toMatch(/no surviving replica.*Redis collections.*partial transaction/);
});

test('damaged files give what is intact, and stay as they are', async () => {
  await up('--nodes 1 --partitions 1');
  const early = join(lab.home, 'early-state');
  await dsys('put a first --timeout 2m');
  await dsys('down');
  cpSync(pathOf('node1/state'), early, { recursive: true });
  await up('--nodes 1');
  await dsys('put b second --timeout 2m');
  await dsys('put c third --timeout 2m');
  await dsys('kill node1');
  // With the earlier state, the last two values are only in the log.
  rmSync(pathOf('node1/state'), { recursive: true });
  cpSync(early, pathOf('node1/state'), { recursive: true });
  const segment = pathOf('node1/wal/00000001.log');
  const log = readFileSync(segment);
  const second = log.indexOf('second');
  const rescueWith = async (bytes: Buffer) => {
    writeFileSync(segment, bytes);
    const before = fingerprint('node1');
    const { values, report } = await rescueFrom('node1');
    expect(fingerprint('node1')).toEqual(before);
    return [Object.keys(values).sort().join(''), ...report.damage];
  };

  expect(await rescueWith(log)).toEqual(['abc']);
  expect(await rescueWith(Buffer.from(log).fill(0, log.indexOf('third')))).toEqual(['ab']);
  expect(await rescueWith(log.subarray(0, log.indexOf('third')))).toEqual([
    'ab',
    expect.stringContaining('truncated'),
  ]);
  expect(await rescueWith(Buffer.from(log).fill(1, second, second + 1))).toEqual([
    'a',
    expect.stringContaining(`${segment} is damaged`),
  ]);
  for (const [name, create] of [
    ['state/lost', (path: string) => mkdirSync(path)],
    ['state/000099.ldb', (path: string) => symlinkSync(path, path)],
    ['wal/00000002.log', (path: string) => mkdirSync(path)],
  ] as const) {
    writeFileSync(segment, log);
    create(pathOf('node1', name));
    expect(await rescueFrom('node1')).toMatchObject({
      values: { a: 'first', c: 'third' },
      report: { damage: [expect.stringContaining(name)] },
    });
    rmSync(pathOf('node1', name), { recursive: true });
  }
  const limited = await lab.shell(
    "trap '' XFSZ; ulimit -f 0; dsys snapshot save x --from 1 --json",
  );
  expect(JSON.parse(limited.stdout).error).toMatchObject({
    code: 'disk-full',
    message: expect.stringContaining('x.jsonl: EFBIG'),
  });
  writeFileSync(pathOf('node1/state/CURRENT'), 'nonsense');
  expect(await rescueWith(log)).toEqual(['abc', expect.stringContaining(pathOf('node1/state'))]);
  writeFileSync(segment, 'nonsense');
  const nothing = await lab.json(['snapshot', 'save', 'x', '--from', 'node1']);
  expect(nothing.json.at('error', 'code')).toBe('storage-corrupt');
  expect(readdirSync(join(lab.home, 'snapshots'))).toEqual([]);
});

test('PBFT is refused, with a remedy that works while it has a quorum', async () => {
  await up('--consensus pbft');
  await destroy('node4');
  expect(await lab.run(['snapshot', 'save', 'x', '--from', 'node1'])).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('leave out --from'),
  });
  for (const line of ['start node4', 'status'])
    expect(await outputOf(line)).toMatch(/dsys snapshot save rescued$/m);
  expect((await dsys('snapshot save rescued')).stdout).toContain('--name recovered');
});
