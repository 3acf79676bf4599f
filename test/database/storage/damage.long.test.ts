// Damaged data directories are reported, or recovered without wrong data.

import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Recovered } from '../../../src/core/model/records.ts';
import { openFileStorage } from '../../../src/database/storage/storage.ts';
import {
  allRows,
  entriesBetween,
  entriesRecord,
  entry,
  one,
  persistBatch,
  point,
  rowOf,
  stateBatch,
  two,
} from '../../foundation/io/storage-data.ts';
import {
  blocks,
  recoverIn,
  segmentsOf,
  TestDirectories,
  tinySegmentBytes,
  unexpected,
  walOf,
} from './test-directories.ts';

let directories: TestDirectories;
beforeAll(async () => {
  directories = await TestDirectories.make();
});
afterAll(() => directories.close());

const many = { segmentBytes: tinySegmentBytes };
const single = { segmentBytes: 4096 };
const firstSegment = (directory: string): string => join(walOf(directory), '00000001.log');

function entriesIn(recovered: Recovered | null): number {
  return recovered?.groups.find(({ group }) => group === one)?.entries.length ?? 0;
}

function edit(path: string, change: (bytes: Buffer) => void): void {
  const bytes = readFileSync(path);
  change(bytes);
  writeFileSync(path, bytes);
}

const lastBlock = (bytes: Buffer): number => bytes.lastIndexOf('DSWB');

describe('a damaged log', () => {
  test('is reported if a segment is missing after a clean shutdown', async () => {
    const origin = await directories.filled({ clean: true, ...many });
    const [, ...names] = segmentsOf(origin);
    expect(names.length).toBeGreaterThan(3);
    for (const name of names) {
      const outcome = await directories.recoverDamaged(origin, (directory) => {
        rmSync(join(walOf(directory), name));
      });
      expect(outcome.error, name).toMatchObject({ code: 'storage-corrupt' });
      expect(outcome.error?.message).toContain('/wal');
    }
  });

  test('is reported if all segments are missing', async () => {
    const origin = await directories.filled({ clean: true, ...many });
    const { error } = await directories.recoverDamaged(origin, (directory) => {
      for (const name of readdirSync(walOf(directory))) rmSync(join(walOf(directory), name));
    });
    expect(error).toMatchObject({ code: 'storage-corrupt' });
    expect(error?.hint).toContain('dsys replace node7');
  });

  test('is reported if the last block is damaged after a clean shutdown', async () => {
    const origin = await directories.filled({ clean: true, ...single });
    const { error } = await directories.recoverDamaged(origin, (directory) => {
      edit(firstSegment(directory), (bytes) =>
        bytes.fill(0xaa, lastBlock(bytes) + 40).fill(0, 4000),
      );
    });
    expect(error).toMatchObject({ code: 'storage-corrupt' });
  });

  test('is repaired if the last write is incomplete', async () => {
    const origin = await directories.filled({ clean: false, ...single });
    let torn = 0;
    edit(firstSegment(origin), (bytes) => {
      torn = lastBlock(bytes);
      bytes.fill(0, torn + 40, torn + 60);
    });
    const first = await recoverIn(origin);
    expect(entriesIn(first.recovered)).toBe(blocks - 1);
    expect(first.warnings).toEqual([expect.stringContaining(`incomplete write at offset ${torn}`)]);

    const storage = await openFileStorage({ directory: origin, onWarning: unexpected });
    await storage.recover();
    const more = [entriesRecord(one, entriesBetween(blocks, blocks + 2))];
    await storage.persist(persistBatch(1, more));
    await storage.close();
    const second = await recoverIn(origin);
    expect(second.warnings).toEqual([]);
    expect(entriesIn(second.recovered)).toBe(blocks + 2);
  });

  test('may contain unknown files, which cause a warning', async () => {
    const origin = await directories.filled({ clean: true, ...single });
    const outcome = await directories.recoverDamaged(origin, (directory) => {
      writeFileSync(join(walOf(directory), 'notes.txt'), 'hello');
    });
    expect(outcome.warnings).toEqual([expect.stringContaining('notes.txt')]);
    expect(entriesIn(outcome.recovered)).toBe(blocks);
  });

  test('is reported if a segment has the name of another one', async () => {
    const origin = await directories.filled({ clean: true, ...many });
    const [first = '', second = ''] = segmentsOf(origin);
    const { error } = await directories.recoverDamaged(origin, (directory) => {
      const bytes = readFileSync(join(walOf(directory), first));
      writeFileSync(join(walOf(directory), second), bytes);
    });
    expect(error).toMatchObject({ code: 'storage-corrupt' });
    expect(error?.message).toContain(second);
  });

  test('may contain an incomplete spare segment', async () => {
    const origin = await directories.filled({ clean: true, ...many });
    const outcome = await directories.recoverDamaged(origin, (directory) => {
      writeFileSync(join(walOf(directory), 'spare'), 'half');
    });
    expect(outcome).toMatchObject({ error: null, warnings: [] });
    expect(entriesIn(outcome.recovered)).toBe(blocks);
  });

  test('is reported if it starts after the applied point', async () => {
    const origin = await directories.filled({ clean: false, ...many });
    const { error } = await directories.recoverDamaged(origin, (directory) => {
      for (const name of segmentsOf(directory).slice(0, 3)) rmSync(join(walOf(directory), name));
    });
    expect(error).toMatchObject({ code: 'storage-corrupt' });
    expect(error?.message).toContain('group 1');
  });
});

describe('a damaged engine', () => {
  const entries = entriesBetween(1, 50);

  /** Creates two groups, with rows in a table of the engine and in its log. */
  async function filledEngine(): Promise<string> {
    const directory = directories.newPath();
    for (const half of [1, 2]) {
      const storage = await openFileStorage({ directory, onWarning: unexpected, ...single });
      await storage.recover();
      const records = [one, two].map((group) => entriesRecord(group, entries));
      if (half === 1) await storage.persist(persistBatch(1, records));
      for (const group of [one, two]) {
        const rows = Array.from({ length: 300 }, (_, i) => {
          return { ...rowOf(entry(1)), key: `row${half}-${i}` };
        });
        const at = point(half * 5);
        await storage.saveState(stateBatch({ group, point: at, rows, sync: true }));
      }
      await storage.close();
    }
    return directory;
  }

  const engineFiles = (directory: string): string[] =>
    readdirSync(join(directory, 'state')).filter((name) => !/^LO(G|CK)/.test(name));

  /** Expects that each group has one of its saved states, and the rest of its log. */
  function expectConsistent(found: Recovered, place: string): void {
    for (const group of found.groups) {
      const { point: at, start, entries: left } = group;
      const rows = allRows(group);
      expect([undefined, 5, 10], place).toContain(at?.index);
      expect(rows.length, place).toBe((at?.index ?? 0) * 60);
      expect(start.index + left.length, place).toBe(50);
    }
  }

  test('is reported or recovered after a flipped bit in any place', async () => {
    const origin = await filledEngine();
    const names = engineFiles(origin);
    expect(names.some((name) => name.endsWith('.ldb'))).toBe(true);
    let rejected = 0;
    for (const name of names) {
      const { length } = readFileSync(join(origin, 'state', name));
      for (let at = 0; at < length; at += Math.ceil(length / 25)) {
        const { recovered, error } = await directories.recoverDamaged(origin, (directory) => {
          edit(join(directory, 'state', name), (bytes) => {
            bytes[at] = (bytes[at] ?? 0) ^ (1 << (at % 8));
          });
        });
        const place = `${name} at ${at}: ${error?.message}`;
        if (recovered !== null) expectConsistent(recovered, place);
        else {
          rejected++;
          expect(error?.code, place).toBe('storage-corrupt');
          expect(error?.message, place).toContain('state');
        }
      }
    }
    expect(rejected).toBeGreaterThan(20);
  });

  test('is reported with the name of the damaged table, and stays unchanged', async () => {
    const directory = await filledEngine();
    const table = engineFiles(directory).find((name) => name.endsWith('.ldb')) ?? '';
    const path = join(directory, 'state', table);
    edit(path, (bytes) => bytes.fill(0xff, 100, 110));
    for (const _ of [1, 2]) {
      const { error } = await recoverIn(directory);
      expect(error?.message).toContain(`${path} is damaged at offset 0`);
      expect(error?.hint).toContain('dsys replace node7');
    }
  });

  test('may contain an unneeded damaged table', async () => {
    const origin = await filledEngine();
    const table = engineFiles(origin).find((name) => name.endsWith('.ldb')) ?? '';
    const { recovered, error } = await directories.recoverDamaged(origin, (directory) => {
      const bytes = readFileSync(join(directory, 'state', table)).fill(0xff, 100, 110);
      writeFileSync(join(directory, 'state', '999999.ldb'), bytes);
    });
    expect(error).toBe(null);
    expect(recovered?.groups.map((group) => allRows(group).length)).toEqual([600, 600]);
  });

  test('is reported if the engine has lost a batch without an error', async () => {
    const directory = directories.newPath();
    const storage = await openFileStorage({ directory, onWarning: unexpected, ...single });
    await storage.recover();
    await storage.persist(persistBatch(1, [entriesRecord(one, entries)]));
    for (const part of [1, 2, 3]) {
      const rows = Array.from({ length: 1000 }, (_, i) => {
        return { ...rowOf(entry(1)), key: `row${part}-${i}` };
      });
      await storage.saveState(stateBatch({ group: one, point: point(part), rows, sync: true }));
    }
    const origin = await directories.copy(directory);
    await storage.close();
    const log = engineFiles(origin).find((name) => name.endsWith('.log')) ?? '';
    const { error } = await directories.recoverDamaged(origin, (copy) => {
      edit(join(copy, 'state', log), (bytes) => bytes.fill(0, 5000, 5010));
    });
    expect(error).toMatchObject({ code: 'storage-corrupt' });
    expect(error?.message).toMatch(/group 1: expected 3000 rows .*, found 2000/);
  });

  test('is reported if a table is missing', async () => {
    const origin = await filledEngine();
    const table = engineFiles(origin).find((name) => name.endsWith('.ldb')) ?? '';
    const { error } = await directories.recoverDamaged(origin, (directory) => {
      rmSync(join(directory, 'state', table));
    });
    expect(error).toMatchObject({ code: 'storage-corrupt' });
  });

  test('can be deleted while the log is complete', async () => {
    const origin = await filledEngine();
    const { recovered } = await directories.recoverDamaged(origin, (directory) => {
      rmSync(join(directory, 'state'), { recursive: true });
    });
    expect(recovered?.groups.map(({ point: at }) => at)).toEqual([null, null]);
    expect(entriesIn(recovered)).toBe(50);
  });
});
