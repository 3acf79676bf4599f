// Tests `dsys record`: the calls of clients become a history, and what cannot be judged is left out.

import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { checkText } from '../../src/checkers/check.ts';
import type { Db, Transaction } from '../../src/client/api.ts';
import {
  oncePerBurst,
  recordedDb,
  recordingFiles,
  recordTo,
  type Write,
} from '../../src/client/recording-client.ts';
import { endRecording, findRun, startRecording } from '../../src/cluster/runs.ts';
import { DsysError } from '../../src/errors.ts';
import { readGivenFile } from '../../src/home/atomic-files.ts';
import { clusterPaths } from '../../src/home/home.ts';

let home: string;
let cluster: { readonly paths: ReturnType<typeof clusterPaths> };
let write: Write;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'dsys-recorder-'));
  cluster = { paths: clusterPaths('lab', home) };
  mkdirSync(cluster.paths.root);
  startRecording({ paths: cluster.paths });
  write = recordTo(cluster.paths.recording);
});
afterEach(() => rmSync(home, { recursive: true, force: true }));

/** A store in memory, which can lose an answer and return an old value. */
class Store {
  readonly values = new Map<string, string>();
  answers = true;

  readonly db = {
    get: async (key: string) => {
      const text = this.values.get(key) ?? null;
      return { found: text !== null, text, value: text === null ? null : Buffer.from(text) };
    },
    put: async (key: string, value: string) => {
      this.values.set(key, value);
      if (!this.answers) throw unanswered();
      return { acks: [] };
    },
    /** The first attempt reads something that was never there. */
    transaction: async <Result>(callback: (tx: Transaction) => Promise<Result>) => {
      const read = (text: string) => ({ get: async () => ({ text, value: Buffer.from(text) }) });
      await callback(read('never written') as unknown as Transaction);
      return callback(this.db as unknown as Transaction);
    },
    incr: async (key: string) => {
      const value = Number(this.values.get(key) ?? 0) + 1;
      this.values.set(key, String(value));
      if (!this.answers) throw unanswered();
      return { value };
    },
  } as unknown as Db;
}

function unanswered(): DsysError {
  return new DsysError({
    code: 'outcome-unknown',
    message: 'no answer',
    hint: '',
    outcome: 'unknown',
  });
}

function verdict() {
  const { run, ...recording } = endRecording(cluster);
  const text = readGivenFile(run.history, 'a history');
  const budget = { memoryBytesMax: 1e8, isOver: () => false };
  return { ...recording, result: checkText(text, { budget, model: 'register' }) };
}

it('judges the calls of several clients', async () => {
  const { db, values } = new Store();
  const first = recordedDb(db, { write, client: '1/1' });
  const second = recordedDb(db, { write, client: '2/1' });
  values.set('old', 'from before');
  await second.get('old');
  await first.put('a', '1');
  await first.put('a', '2');
  await second.get('a');
  await first.incr('n');
  await second.get('n');
  expect(verdict()).toMatchObject({ operations: 6, excluded: [], result: { verdict: 'valid' } });
  expect(findRun(cluster, null)?.name).toBe('1-recorded');
});

it('finds an old value', async () => {
  const { db, values } = new Store();
  const recorded = recordedDb(db, { write, client: '1/1' });
  await recorded.put('a', '1');
  await recorded.put('a', '2');
  values.set('a', '1');
  await recorded.get('a');
  expect(verdict()).toMatchObject({ result: { verdict: 'invalid' } });
});

it('finds an old value in a transaction, whose last attempt counts', async () => {
  const { db, values } = new Store();
  const recorded = recordedDb(db, { write, client: '1/1' });
  await recorded.put('a', '1');
  await recorded.put('a', '2');
  await recorded.transaction((tx) => tx.get('a'));
  expect(verdict()).toMatchObject({ operations: 3, result: { verdict: 'valid' } });
  startRecording(cluster);
  await recorded.put('a', '1');
  await recorded.put('a', '2');
  values.set('a', '1');
  await recorded.transaction((tx) => tx.get('a'));
  expect(verdict()).toMatchObject({ operations: 3, result: { verdict: 'invalid' } });
});

it('records a program that runs already, and stops with the recording', async () => {
  const { db } = new Store();
  let isOn = false;
  const recorded = recordedDb(db, { write, client: '1/1', isOn: () => isOn });
  await recorded.put('a', '1');
  isOn = true;
  await recorded.get('a');
  isOn = false;
  await recorded.put('a', '2');
  expect(verdict()).toMatchObject({ operations: 1, result: { verdict: 'valid' } });
});

it('accepts both outcomes of an unanswered write, and leaves out an unanswered increment', async () => {
  const store = new Store();
  const recorded = recordedDb(store.db, { write, client: '1/1' });
  store.answers = false;
  await expect(recorded.put('a', '1')).rejects.toThrow('no answer');
  await expect(recorded.incr('n')).rejects.toThrow('no answer');
  await recorded.get('a');
  await recorded.get('n');
  expect(verdict()).toMatchObject({ excluded: ['n'], result: { verdict: 'valid' } });
});

it('says that a recording has gaps if a client could not write to it', async () => {
  const { db } = new Store();
  const { recording } = cluster.paths;
  const recorded = recordedDb(db, { write, client: '1/1' });
  rmSync(join(recording, recordingFiles.calls));
  mkdirSync(join(recording, recordingFiles.calls));
  await recorded.put('a', '1');
  expect(() => endRecording(cluster)).toThrow('the recording has gaps');
  expect(existsSync(recording)).toBe(false);
});

it('asks again whether it is on after the program has waited, in any way', async () => {
  let [isOn, nowMs] = [false, 0];
  const ask = oncePerBurst(
    () => isOn,
    () => nowMs,
  );
  ask();
  isOn = true;
  expect(ask()).toBe(false);
  await null;
  expect(ask()).toBe(true);
  isOn = false;
  nowMs += 2;
  expect(ask()).toBe(false);
});
