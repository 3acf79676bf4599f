// Tests `dsys snapshot`: a cluster is saved, replaced and copied.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { connect } from '../../src/database/client/connect.ts';
import { groupOfKey } from '../../src/foundation/wire/key-hash.ts';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '3', '--conflicts', 'siblings')).code).toBe(0);
});

afterAll(() => lab.close());

const idOf = async (): Promise<string> =>
  String((await lab.json(['status'])).json.at('cluster', 'id'));

const basePort = (): unknown =>
  JSON.parse(readFileSync(join(lab.home, 'lab', 'cluster.json'), 'utf8')).basePort;

test('a snapshot brings back settings and all keys, in a cluster of its own', async () => {
  const bytes = Buffer.from([0, 255, 1]);
  const large = 'x'.repeat(100_000);
  const before = await idOf();
  {
    await using db = await connect({ home: lab.home });
    await db.put('text', 'é"\n');
    await db.put('bytes', bytes);
    await db.put('large', large);
    await db.put('short', 'x', { ttlMs: 3_600_000 });
    await db.put('cart', 'pears', { consistency: 'one', context: {} });
    await db.put('cart', 'plums', { consistency: 'one', context: {} });
    await lab.run(['wait', '--for', 'converged', '--timeout', '3m']);
    await Promise.all(Array.from({ length: 300 }, (_, at) => db.put(`many:${at}`, String(at))));
  }
  const saved = await lab.json(['snapshot', 'save', 'prepared']);
  expect([saved.code, saved.json.at('snapshot', 'keys')]).toEqual([0, 305]);

  const running = await lab.run(['snapshot', 'restore', 'prepared', '--yes']);
  expect(running).toMatchObject({ code: 5, stderr: expect.stringContaining('dsys down') });
  await lab.run(['del', 'text']);
  await lab.run(['down']);
  const unconfirmed = await lab.run(['snapshot', 'restore', 'prepared']);
  expect(unconfirmed).toMatchObject({ code: 64, stderr: expect.stringContaining('--yes') });
  const restored = await lab.run(['snapshot', 'restore', 'prepared', '--yes', '--timeout', '3m']);
  expect(restored).toMatchObject({ code: 0, stdout: expect.stringContaining('305 keys') });

  expect(await idOf()).not.toBe(before);
  expect(basePort()).toBe(lab.basePort);
  await using db = await connect({ home: lab.home });
  expect((await db.get('text')).text).toBe('é"\n');
  expect(Buffer.from((await db.get('bytes')).value ?? [])).toEqual(bytes);
  expect((await db.get('large')).text).toBe(large);
  expect((await db.get('short')).expiresAt?.getTime()).toBeGreaterThan(Date.now() + 3_000_000);
  expect((await db.get('many:299')).text).toBe('299');
  const { siblings = [] } = await db.get('cart');
  expect(siblings.map(({ text }) => text)).toEqual(['plums', 'pears']);
  expect(restored.stdout).toContain('Versions and lock tokens continue above');
});

test('a restore continues above every version and token, however often it is restored', async () => {
  const patient = { timeoutMs: 120_000 };
  let highest = 0;
  const expectHigherNumbers = async () => {
    await using db = await connect({ home: lab.home });
    await using lock = await db.lock('job');
    const read = await db.get('many:1', patient);
    const written = await db.put('text', 'newer', { ...patient, fence: lock });
    const numbers = [lock.token, read.version?.index ?? 0, written.version.index];
    expect(Math.min(...numbers)).toBeGreaterThan(highest);
    highest = Math.max(...numbers);
  };
  const dsys = (line: string) => lab.succeed(line.split(' '));
  for (let round = 0; round < 2; round++) {
    await expectHigherNumbers();
    await dsys('down');
    await dsys('snapshot restore prepared --yes --timeout 3m');
  }
  // A new member and a restarted one must also cope with a log that has no beginning.
  await dsys('kill all');
  await dsys('up --timeout 3m');
  await dsys('join --timeout 3m');
  await dsys('wait --for converged --timeout 3m');
  await expectHigherNumbers();
});

test('a save fails if a node cannot merge its writes at one, unless that is allowed', async () => {
  const dsys = (line: string) => lab.succeed(line.split(' '));
  const node = (await lab.json(['get', 'late', '--replicas'])).json.at('replicas', 0, 'node');
  await dsys(`isolate ${node}`);
  await dsys(`put late 1 --consistency one --via ${node} --timeout 2m`);
  await dsys('wait --for leader --timeout 2m');
  const save = `snapshot save ${join(lab.home, 'split.jsonl')}`;
  expect((await lab.run(save.split(' '))).code).toBe(64);
  const { stderr } = await dsys(`${save} --allow unmerged`);
  expect(stderr).toContain(`not merged yet may be missing (1 on ${node})`);
  for (const [fault, remedy] of [
    ['pause', 'resume'],
    ['kill', 'start'],
  ]) {
    await dsys(`${fault} ${node}`);
    for (const line of ['snapshot save partial', 'copy lab -'])
      expect(await lab.run(line.split(' '))).toMatchObject({
        code: 64,
        stdout: '',
        stderr: expect.stringMatching(`1 on ${node}[^]*dsys ${remedy}[^]*--allow unmerged`),
      });
    await dsys('copy lab - --allow unmerged');
    await dsys(remedy === 'start' ? `start ${node} --timeout 2m` : `resume ${node}`);
  }
  await dsys('heal');
});

test('a save needs no flag if the log of a node that is down has no unmerged write', async () => {
  const dsys = (line: string) => lab.succeed(line.split(' '));
  await dsys('wait --for converged --timeout 3m');
  await dsys('stop node1');
  await dsys('wait --for leader --timeout 2m');
  expect(await dsys('copy lab - -p late')).toMatchObject({
    stdout: expect.stringContaining('late'),
    stderr: expect.not.stringContaining('missing'),
  });
  const wal = join(lab.home, 'lab', 'node1', 'wal');
  const damaged = join(wal, readdirSync(wal).sort()[0] ?? '');
  const intact = readFileSync(damaged);
  writeFileSync(damaged, 'x');
  expect((await lab.run(['copy', 'lab', '-'])).stderr).toContain('an unknown number on node1');
  writeFileSync(damaged, intact);
  await dsys('start node1 --timeout 2m');
});

test('large concurrent values never make a page or a key too large to be read', async () => {
  const path = join(lab.home, 'siblings.jsonl');
  const large = { text: 'x'.repeat(2 ** 20) };
  const line = (key: string, older: number) =>
    JSON.stringify({ key, text: 'new', siblings: [{ text: 'new' }, ...Array(older).fill(large)] });
  const keys = Array.from({ length: 1000 }, (_, at) => `large:${at}`);
  const [first = '', second = ''] = keys.filter((key) => groupOfKey(key, 64) === 1);
  writeFileSync(path, [line(first, 3), line(second, 3), line('large:all', 4)].join('\n'));
  expect((await lab.run(['copy', path, 'lab'])).code).toBe(64);
  expect(
    (await lab.json(['copy', path, 'lab', '--allow', 'siblings'])).json.at('warnings'),
  ).toMatchObject([{ kind: 'large-siblings', message: expect.stringContaining('large:all') }]);
  await using db = await connect({ home: lab.home });
  const counts: Record<string, number> = {};
  for await (const { key, siblings } of db.scan({ prefix: 'large:', timeoutMs: 60_000 }))
    counts[key] = siblings?.length ?? 1;
  expect(counts).toEqual({ [first]: 4, [second]: 4, 'large:all': 1 });
});

test('errors are explained', async () => {
  expect(await lab.run(['snapshot', 'save', 'prepared'])).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('dsys snapshot rm prepared'),
  });
  expect(await lab.run(['snapshot', 'restore', 'prepard'])).toMatchObject({
    code: 4,
    stderr: expect.stringContaining('did you mean prepared?'),
  });
  expect((await lab.run(['snapshot', 'save', 'a b'])).code).toBe(64);
  expect((await lab.run(['snapshot', 'save'])).code).toBe(64);
  expect((await lab.run(['up', '--name', 'snapshots'])).code).toBe(64);

  const directory = join(lab.home, 'snapshots');
  const [file = ''] = readdirSync(directory);
  const text = readFileSync(join(directory, file), 'utf8');
  writeFileSync(join(directory, 'newer.jsonl'), text.replace('"format":1', '"format":2'));
  writeFileSync(join(directory, 'torn.jsonl'), text.slice(0, -20));
  expect(await lab.run(['snapshot', 'restore', 'newer'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('has format 2'),
  });
  const torn = await lab.run(['snapshot', 'restore', 'torn', '--name', 'other']);
  expect(torn).toMatchObject({ code: 1, stderr: expect.stringContaining('is damaged') });
  writeFileSync(
    join(directory, 'short.jsonl'),
    text.slice(0, text.lastIndexOf('\n', text.length - 2) + 1),
  );
  const short = await lab.run(['snapshot', 'restore', 'short', '--name', 'other']);
  expect(short).toMatchObject({ code: 1, stderr: expect.stringContaining('304 of 305 keys') });
  expect((await lab.run(['status', '--name', 'other'])).code).toBe(4);
  expect((await lab.run(['snapshot', 'rm', 'newer'])).code).toBe(0);
  expect((await lab.run(['snapshot', 'ls', '-q'])).stdout.trim().split('\n')).toEqual([
    'prepared',
    'short',
    'torn',
  ]);
});

test('an old version does not match after a restore of a PBFT cluster', async () => {
  await using pbft = { lab: await Lab.open(), [Symbol.asyncDispose]: () => pbft.lab.close() };
  const dsys = (line: string) => pbft.lab.succeed(`${line} --timeout 3m`.split(' '));
  const version = async () => JSON.parse((await dsys('put seat Ann --json')).stdout).version.index;
  await pbft.lab.up('--nodes', '4', '--consensus', 'pbft');
  await pbft.lab.succeed(['snapshot', 'save', 'empty']);
  const old = [await version(), await version(), await version()];
  await dsys('down');
  await dsys('snapshot restore empty --yes');
  expect(await version()).toBeGreaterThan(Math.max(...old));
});

test('a value with a sibling expires, also after a restore, and its sibling stays', async () => {
  await using own = { lab: await Lab.open(), [Symbol.asyncDispose]: () => own.lab.close() };
  const dsys = (line: string) => own.lab.succeed(`${line} --timeout 3m`.split(' '));
  await own.lab.up('--nodes', '1', '--conflicts', 'siblings');
  await dsys('put session secret --ttl 1h');
  await dsys('put session other --consistency one --context {}');
  await dsys('wait --for converged');
  await own.lab.succeed(['snapshot', 'save', 'both']);
  for (let round = 0; round < 2; round++) {
    expect((await dsys('get session')).stdout).toBe('secret\nother\n');
    await dsys('advance 2h');
    expect((await dsys('get session')).stdout).toBe('other');
    await dsys('down');
    await dsys('snapshot restore both --yes');
  }
});
