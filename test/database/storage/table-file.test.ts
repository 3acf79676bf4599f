// The tables of an engine contain what the engine itself returns.

import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { openFileStorage } from '../../../src/database/storage/storage.ts';
import { forEachValue, TableFile, Tables } from '../../../src/database/storage/table-file.ts';
import {
  entriesBetween,
  entriesRecord,
  groupIn,
  one,
  persistBatch,
  point,
  rowsOf,
  stateBatch,
} from '../../foundation/io/storage-data.ts';

vi.mock('node:fs/promises', { spy: true });

let location: string;
beforeEach(() => {
  location = mkdtempSync(join(tmpdir(), 'dsys-table-'));
});
afterEach(() => rmSync(location, { recursive: true }));

const small = { writeBufferSize: 1 << 16, maxFileSize: 1 << 20, compression: false } as const;
const open = (options = {}) => new ClassicLevel<string, string>(location, { ...small, ...options });

/** Writes and deletes so much that the engine creates and merges tables. */
async function churn(seed: string): Promise<void> {
  const random = seededRandom(seed);
  const level = open();
  await level.open();
  for (let round = 0; round < 60; round++) {
    const batch = level.batch();
    for (let i = 0; i < 200; i++) {
      const key = `key${random.below(3000)}`.padEnd(4 + random.below(3) * 50, '-');
      if (random.chance(0.3)) batch.del(key);
      else batch.put(key, `${round}/${i}`.padEnd(random.below(400), '.'));
    }
    await batch.write();
  }
  await level.close();
  // The next start moves the last rows from the log of the engine to a table.
  const again = open();
  await again.open();
  await again.close();
}

function valuesOf(tables: readonly TableFile[]): string[] {
  const values: string[] = [];
  forEachValue(tables, ({ memory, start, end }) =>
    values.push(memory.toString('utf8', start, end)),
  );
  return values;
}

test.each(['1', '2', '3'])(
  'the newest values are found in the order of the keys (%s)',
  async (seed) => {
    await churn(seed);
    const tables = await Tables.check(location);
    const found = valuesOf(await tables.inUse());
    const level = open();
    const expected = await level.values().all();
    await level.close();
    expect(expected.length).toBeGreaterThan(1000);
    expect(found).toEqual(expected);
  },
);

test('tables that the engine replaces while they are read are read again', async () => {
  await churn('1');
  const tables = await Tables.check(location);
  const expected = valuesOf(await tables.inUse());
  const last = readdirSync(location).findLast((name) => name.endsWith('.ldb')) ?? '';
  vi.mocked(readFile).mockImplementationOnce(async (path) => {
    renameSync(join(location, last), join(location, '999999.ldb'));
    return readFileSync(path as string);
  });
  expect(valuesOf(await tables.inUse())).toEqual(expected);
  expect(readdirSync(location)).toContain('999999.ldb');
});

test('damage of any row is found', async () => {
  await churn('1');
  const name = readdirSync(location).find((one) => one.endsWith('.ldb')) ?? '';
  const file = readFileSync(join(location, name));
  expect(TableFile.of(file)?.damage()).toBeNull();
  // After the rows comes a filter, which is not used.
  for (let at = 0; at < 0.9 * file.length; at += Math.ceil(file.length / 50)) {
    const damaged = Buffer.from(file);
    damaged[at] = (damaged[at] ?? 0) ^ 1;
    expect(TableFile.of(damaged)?.damage()).not.toBeNull();
  }
  writeFileSync(join(location, name), file.subarray(0, -1));
  expect(TableFile.of(readFileSync(join(location, name)))).toBeNull();
});

test('compressed tables are refused', async () => {
  const level = open({ compression: true });
  await level.put('key', 'x'.repeat(10_000));
  await level.compactRange('a', 'z');
  await level.close();
  const tables = await Tables.check(location);
  await expect(tables.inUse().then(valuesOf)).rejects.toThrow('compressed');
});

test('a node reads its rows from the tables when it starts, not from the engine', async () => {
  const options = { directory: location, onWarning: () => undefined };
  const first = await openFileStorage(options);
  await first.recover();
  const entries = entriesBetween(1, 50);
  await first.persist(persistBatch(1, [entriesRecord(one, entries)]));
  await first.saveState(stateBatch({ group: one, point: point(50), rows: rowsOf(entries) }));
  await first.close();
  const values = vi.spyOn(ClassicLevel.prototype, 'values');
  const second = await openFileStorage(options);
  const recovered = await second.recover();
  await second.close();
  expect(groupIn(recovered, one).point).toEqual(point(50));
  expect(values).not.toHaveBeenCalled();
});

test('a node reads its rows from the engine if a table was missing', async () => {
  const options = { directory: location, onWarning: () => undefined };
  // The last entry replaces one of five rows.
  for (const [from, to] of [
    [1, 50],
    [51, 51],
  ] as const) {
    const storage = await openFileStorage(options);
    await storage.recover();
    const entries = entriesBetween(from, to);
    await storage.persist(persistBatch(from, [entriesRecord(one, entries)]));
    await storage.saveState(stateBatch({ group: one, point: point(to), rows: rowsOf(entries) }));
    await storage.close();
  }
  const { inUse } = Tables.prototype;
  const withoutFirst = vi.spyOn(Tables.prototype, 'inUse').mockImplementation(async function (
    this: Tables,
  ) {
    return (await inUse.call(this)).slice(1);
  });
  const values = vi.spyOn(ClassicLevel.prototype, 'values');
  const storage = await openFileStorage(options);
  const recovered = await storage.recover();
  await storage.close();
  withoutFirst.mockRestore();
  expect(groupIn(recovered, one).point).toEqual(point(51));
  expect(groupIn(recovered, one).rows.filter(({ kind }) => kind === 'item')).toHaveLength(5);
  expect(values).toHaveBeenCalledOnce();
});

test('a damaged table is put back, unless the engine has used its name again', async () => {
  await churn('1');
  const [first = '', second = ''] = readdirSync(location).filter((one) => one.endsWith('.ldb'));
  for (const name of [first, second]) {
    const file = readFileSync(join(location, name));
    writeFileSync(join(location, name), file.fill(0xff, 100, 110));
  }
  const damaged = readFileSync(join(location, first));
  const tables = await Tables.check(location);
  writeFileSync(join(location, second), 'new');
  await tables.restore();
  expect(readFileSync(join(location, first))).toEqual(damaged);
  expect(readFileSync(join(location, second), 'utf8')).toBe('new');
  expect(readdirSync(location).filter((name) => name.endsWith('.damaged'))).toEqual([]);
});
