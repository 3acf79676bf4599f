// Tests `dsys record`: the calls of clients become a history, and what cannot be checked is counted.

import { EventEmitter, once } from 'node:events';
import { appendFileSync, existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { Db } from '../../../src/database/client/api.ts';
import {
  cachedBriefly,
  noticeMsMax,
  recordedDb,
  recordingFiles,
  recordTo,
  type Write,
} from '../../../src/database/client/recording-client.ts';
import { readGivenFile } from '../../../src/foundation/atomic-files.ts';
import { clusterPaths } from '../../../src/foundation/home/home.ts';
import { endRecording, startRecording } from '../../../src/harness/runs/stored/recording.ts';
import { findRun } from '../../../src/harness/runs/stored/runs.ts';
import { checkText } from '../../../src/verification/checkers/check.ts';
import { type HistoryResult, withFindings } from '../../../src/verification/checkers/result.ts';
import { MemoryStore } from './memory-store.ts';

let home: string;
let cluster: Parameters<typeof startRecording>[0];
let write: Write;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'dsys-recorder-'));
  cluster = { paths: clusterPaths('lab', home), nodes: [], file: {} };
  mkdirSync(cluster.paths.root);
  startRecording(cluster);
  write = recordTo(cluster.paths.recording);
});
afterEach(() => rmSync(home, { recursive: true, force: true }));

function verdict(allowUnwritten?: boolean) {
  const { run, context, ...recording } = endRecording(cluster);
  const text = readGivenFile(run.history, 'a history');
  const budget = { memoryBytesMax: 1e8, isOver: () => false };
  const result = checkText(text, { budget, allowUnwritten }) as HistoryResult;
  return { ...recording, result: withFindings(result, context) };
}

function recordedStore() {
  const store = new MemoryStore();
  return { store, db: recordedDb(store.db, { write, client: '1/1' }) };
}

it('deletes key by key while it records, and excludes a range that was under way when it began', async () => {
  const store = new MemoryStore();
  let isOn = false;
  const deleteRange = async ({ onDeleted }: Parameters<Db['deleteRange']>[0]) => {
    isOn = true;
    await db.put('job:1', 'v');
    await db.put('other', 'v');
    await store.db.del('job:1');
    onDeleted?.(1);
    return 1;
  };
  const db: Db = recordedDb(
    { ...store.db, deleteRange },
    { write, client: '1/1', isOn: () => isOn },
  );
  await db.deleteRange({ prefix: 'job:' });
  expect(await db.deleteRange({ prefix: 'other' })).toBe(1);
  for (const key of ['job:1', 'other']) await db.get(key);
  const { operations, evidence } = verdict().result;
  expect([operations, evidence.omitted[0]?.keys]).toEqual([4, ['job:1']]);
});

it('checks the calls of several clients, and reports values that are older than the recording', async () => {
  const { store, db } = recordedStore();
  const second = recordedDb(store.db, { write, client: '2/1' });
  store.set('old', 'from before');
  store.set('n', '41');
  await second.get('old');
  await db.put('a', '1');
  await db.put('a', '2');
  await second.get('a');
  await db.incr('n');
  await second.get('n');
  const { result, ...recording } = verdict();
  expect(recording).toMatchObject({ operations: 6, excluded: [] });
  expect(result).toMatchObject({ verdict: 'valid', evidence: { operations: 6, checked: 5 } });
  expect(result.evidence.warnings.join()).toMatch(/"from before" in key "old", "41" in key "n"/);
  expect(findRun(cluster, null)?.name).toBe('1-recorded');
});

it.each([
  [undefined, 'unknown', /"200" in key "a"; either a node invented .* a client was not recorded/],
  [true, 'valid', /"200" in key "a"; assumed to come from a client that was not recorded/],
  [false, 'invalid', /read "200", which was never written/],
])('with allowUnwritten %s, an invented value is %s, and named', async (allow, expected, words) => {
  const { store, db } = recordedStore();
  await db.put('a', '100');
  await db.get('a');
  store.set('a', '200');
  await db.get('a');
  const { result } = verdict(allow);
  expect(result.verdict).toBe(expected);
  expect(`${result.why} ${result.evidence.warnings}`).toMatch(words);
});

it('has no verdict if every read returned an invented value', async () => {
  const { store, db } = recordedStore();
  await db.put('a', '100');
  store.set('a', '200');
  await db.get('a');
  expect(verdict().result.verdict).toBe('unknown');
});

it('accepts that a value from before the recording is written again', async () => {
  const { store, db } = recordedStore();
  store.set('a', 'x');
  await db.get('a');
  await db.put('a', 'y');
  await db.put('a', 'x');
  await db.get('a');
  expect(verdict().result.verdict).toBe('valid');
});

it.each([
  ['lost', '0'],
  ['applied twice', '2'],
])('finds an increment that was %s', async (_, value) => {
  const { store, db } = recordedStore();
  await db.incr('n');
  store.set('n', value);
  await db.incr('n');
  expect(verdict().result).toMatchObject({
    verdict: 'invalid',
    why: expect.stringMatching(/incr 1 → [13]/),
  });
});

it('finds an old value in a transaction', async () => {
  const { store, db } = recordedStore();
  await db.put('a', '1');
  await db.put('a', '2');
  store.set('a', '1');
  await db.transaction((tx) => tx.get('a'));
  expect(verdict()).toMatchObject({ operations: 3, result: { verdict: 'invalid' } });
});

it('notices a change far behind the beginning of a long or binary value', async () => {
  for (const value of [Buffer.alloc(5000, 'a'), Buffer.from([0xff, 0xfe])]) {
    const { store, db } = recordedStore();
    startRecording(cluster);
    await db.put('a', value);
    store.set('a', Buffer.from(value).fill(0xfd, value.length - 1));
    await db.get('a');
    expect(verdict(false).result.verdict).toBe('invalid');
  }
});

it('knows a write that has not returned, as after its program was killed', async () => {
  const { store, db } = recordedStore();
  store.responds = () => new Promise(() => undefined);
  void db.put('a', '1');
  await store.applied;
  store.responds = async () => undefined;
  expect((await db.get('a')).text).toBe('1');
  const { result } = verdict(false);
  expect(result).toMatchObject({ verdict: 'valid', evidence: { operations: 2, answered: 1 } });
});

it('counts what it leaves out, with the reason and the keys', async () => {
  const { db } = recordedStore();
  await db.incr('votes', 1, { consistency: 'one' });
  await db.get('votes');
  await db.put('a', '1');
  await db.put('a', '2', { ifVersion: 999 }).catch(() => undefined);
  const { excluded, result } = verdict();
  expect(excluded).toEqual(['votes']);
  expect(result.evidence).toMatchObject({ operations: 4, answered: 4, checked: 1 });
  expect(result.evidence.omitted).toEqual([
    { reason: 'keys that were incremented at level one', operations: 2, keys: ['votes'] },
    { reason: 'failed without effect', operations: 1 },
  ]);
});

it('does not read a line that is half written', async () => {
  const { db } = recordedStore();
  await db.put('a', '1');
  await db.get('a');
  appendFileSync(join(cluster.paths.recording, recordingFiles.calls), '{"client":');
  expect(verdict()).toMatchObject({ operations: 2, result: { verdict: 'valid' } });
});

it('records a program that runs already, and stops with the recording', async () => {
  const { db } = new MemoryStore();
  let isOn = false;
  const recorded = recordedDb(db, { write, client: '1/1', isOn: () => isOn });
  await recorded.put('a', '1');
  isOn = true;
  await recorded.put('a', '3');
  await recorded.get('a');
  isOn = false;
  await recorded.put('a', '2');
  expect(verdict()).toMatchObject({ operations: 2, result: { verdict: 'valid' } });
});

it.each([
  ['an increment', (db: Db) => db.incr('n')],
  ['a transaction', (db: Db) => db.transaction((tx) => tx.incr('n'))],
])('knows %s that was in flight when the recording started', async (_, increment) => {
  endRecording(cluster);
  const store = new MemoryStore();
  const isOn = () => existsSync(cluster.paths.recording);
  const db = recordedDb(store.db, { write, client: '1/1', isOn });
  const network = new EventEmitter();
  store.arrives = async () => void (await once(network, 'arrival'));
  const early = increment(db);
  while (network.listenerCount('arrival') === 0) await null;
  store.arrives = async () => undefined;
  startRecording(cluster);
  await db.incr('n');
  network.emit('arrival');
  await early;
  expect((await db.incr('n')).value).toBe(3);
  expect(verdict()).toMatchObject({ operations: 3, result: { verdict: 'valid' } });
});

it('does not spoil the next recording if a client writes while there is none', async () => {
  const { db } = recordedStore();
  endRecording(cluster);
  await db.put('a', '1');
  startRecording(cluster);
  await db.put('b', '1');
  expect(verdict().operations).toBe(1);
});

it('has no verdict if nothing was read', async () => {
  await recordedStore().db.put('a', '1');
  expect(verdict().result).toMatchObject({
    verdict: 'unknown',
    why: expect.stringMatching(/^nothing was read/),
  });
});

it('says on etcd that its own clients are not recorded', () => {
  cluster = { ...cluster, file: { etcd: { url: 'etcd://127.0.0.1:1' } as never } };
  expect(verdict().result.evidence.warnings).toEqual([expect.stringContaining('etcdctl')]);
});

it('says that a recording has gaps if a client could not write to it', async () => {
  const { db } = new MemoryStore();
  const { recording } = cluster.paths;
  const recorded = recordedDb(db, { write, client: '1/1' });
  rmSync(join(recording, recordingFiles.calls));
  mkdirSync(join(recording, recordingFiles.calls));
  await recorded.put('a', '1');
  expect(() => endRecording(cluster)).toThrow('the recording has gaps');
  expect(existsSync(recording)).toBe(false);
});

it('asks again whether it is on before a recording counts as started', () => {
  let isOn = false;
  let nowMs = 0;
  const ask = cachedBriefly(
    () => isOn,
    () => nowMs,
  );
  ask();
  isOn = true;
  expect(ask()).toBe(false);
  nowMs += noticeMsMax;
  expect(ask()).toBe(true);
});

it.each([
  ['one', 'valid'],
  ['quorum', 'invalid'],
] as const)('checks an old value in a scan at %s as %s', async (consistency, expected) => {
  const { store, db } = recordedStore();
  await db.put('a', '1');
  await db.put('a', '2');
  await db.get('a');
  store.set('a', '1');
  for await (const { text } of db.scan({ consistency })) expect(text).toBe('1');
  expect(verdict().result.verdict).toBe(expected);
});
