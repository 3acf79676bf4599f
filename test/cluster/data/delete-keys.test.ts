// Tests `dsys del --prefix` and `dsys reset` in a simulated cluster.

import { expect, test, vi } from 'vitest';
import { deleteKeys } from '../../../src/cluster/data/delete-keys.ts';
import { noProgress } from '../../../src/cluster/wait-until.ts';
import { features } from '../../../src/core/model/control-row.ts';
import { nodeId, tick } from '../../../src/core/model/ids.ts';
import type { Db } from '../../../src/database/client/api.ts';
import { recordedDb } from '../../../src/database/client/recording-client.ts';
import { DsysError } from '../../../src/foundation/errors.ts';
import { inCluster } from '../../database/client/simulated.ts';

const inside = Array.from({ length: 30 }, (_, at) => `job:${at + 10}`);
const outside = ['job', 'job;', 'user:1'];
const small = { partitions: 3, limits: { scanEntriesMax: 4 } };

const silentNode = { kind: 'kill', node: nodeId('node3'), at: tick(1), for: 1900 } as const;

const fill = (db: Db) => Promise.all([...inside, ...outside].map((key) => db.put(key, 'v')));
const keysIn = (db: Db) => Array.fromAsync(db.scan(), ({ key }) => key);

test('a watcher sees each key of a range go, although no request names it', () =>
  inCluster(async (db, { open }) => {
    await fill(db);
    const watch = open().watch({ prefix: 'job' });
    await watch.ready;
    const del = vi.spyOn(db, 'del');
    expect(await deleteKeys(db, { prefix: 'job:' })).toBe(inside.length);
    const seen = [];
    for await (const { key, text } of watch) if (seen.push([key, text]) === inside.length) break;
    expect(seen.sort()).toEqual(inside.map((key) => [key, null]));
    expect(await keysIn(db)).toEqual(outside);
    expect(del).not.toHaveBeenCalled();
  }, small));

test('keys are deleted one by one while some node may not know range deletes', () =>
  inCluster(
    async (db) => {
      await fill(db);
      const del = vi.spyOn(db, 'del');
      expect(await deleteKeys(db, { prefix: 'job:' })).toBe(inside.length);
      expect(await keysIn(db)).toEqual(outside);
      expect(del).toHaveBeenCalledTimes(inside.length);
    },
    { ...small, featureLevel: features.keyspace - 1, faults: [silentNode] },
  ));

test('all keys are deleted although a recording begins meanwhile', () =>
  inCluster(async (db) => {
    await Promise.all([fill(db), db.put('ü', 'after the internal keys')]);
    let isOn = false;
    const recorded = recordedDb(db, { client: '1', write: () => undefined, isOn: () => isOn });
    const begin = () => {
      isOn = true;
    };
    expect(await deleteKeys(recorded, {}, { ...noProgress, begin })).toBe(34);
    expect(await keysIn(db)).toEqual([]);
  }, small));

test('a delete without a response may be repeated', async () => {
  const lost = new DsysError({
    code: 'outcome-unknown',
    outcome: 'unknown',
    message: 'lost',
    hint: 'do not repeat it',
  });
  const db = { deleteRange: () => Promise.reject(lost) };
  await expect(deleteKeys(db as never)).rejects.toMatchObject({
    hint: expect.stringContaining('repeat the command'),
  });
});

test('an interruption says how many keys are gone', () =>
  inCluster(async (db) => {
    await fill(db);
    const controller = new AbortController();
    const progress = { ...noProgress, begin: () => controller.abort() };
    const error = await deleteKeys(db, { signal: controller.signal }, progress).catch(
      (cause) => cause,
    );
    expect(error.message).toContain(`keys deleted before that: at least ${error.details.deleted}`);
    expect(error.details.deleted).toBeGreaterThan(0);
    expect((await keysIn(db)).length).toBeLessThanOrEqual(33 - error.details.deleted);
  }, small));
