// Watches through the client library.

import { describe, expect, it } from 'vitest';
import { tick } from '../../../../src/core/model/ids.ts';
import type { Changes } from '../../../../src/database/client/api.ts';
import { node1, node2, node3 } from '../../../simulation/cluster/plans.ts';
import { inCluster } from '../simulated.ts';

async function take(changes: Changes, count: number): Promise<string[]> {
  const taken: string[] = [];
  for await (const { key, text } of changes) {
    taken.push(`${key}=${text}`);
    if (taken.length === count) break;
  }
  return taken;
}

describe('a watch', () => {
  it('delivers every change of its keys from the moment when it is ready', () =>
    inCluster(async (db) => {
      await db.put('a1', 'before');
      const changes = db.watch({ prefix: 'a' });
      await changes.ready;
      await db.put('a1', '1');
      await db.put('b1', 'other');
      await db.del('a1');
      await db.incr('a2', 5);
      expect((await take(changes, 3)).sort()).toEqual(['a1=1', 'a1=null', 'a2=5']);
    }));

  it('of a key delivers its changes in order', () =>
    inCluster(async (db) => {
      const changes = db.watch({ key: 'k' });
      await changes.ready;
      for (let n = 1; n <= 20; n++) await db.put('k', String(n));
      const expected = Array.from({ length: 20 }, (_, at) => `k=${at + 1}`);
      expect(await take(changes, 20)).toEqual(expected);
    }));

  it('keeps only a few large values for a caller that does not read', () =>
    inCluster(async (db, { sleep }) => {
      const changes = db.watch({ key: 'k' });
      await changes.ready;
      for (let n = 0; n < 6; n++) await db.put('k', 'x'.repeat(1 << 20));
      await sleep(100);
      await changes.return?.();
      expect((await take(changes, 6)).length).toBe(4);
    }));

  it('continues at a cursor', () =>
    inCluster(async (db) => {
      const first = db.watch();
      await first.ready;
      const from = first.cursor;
      await first.return?.();
      await db.put('x', '1');
      await db.put('y', '2');
      expect((await take(db.watch({ from }), 2)).sort()).toEqual(['x=1', 'y=2']);
    }));

  it('continues inside of a transaction, without repetitions', () =>
    inCluster(async (db) => {
      const keys = ['k1', 'k2', 'k3', 'k4'];
      const changes = db.watch({ prefix: 'k' });
      await changes.ready;
      await db.batch(keys.map((key) => ({ put: key, value: '1' })));
      const cursors: string[] = [];
      const seen: string[] = [];
      for await (const { key, cursor } of changes) {
        seen.push(key);
        cursors.push(cursor);
        if (seen.length === keys.length) break;
      }
      for (const [at, from] of cursors.slice(0, -1).entries()) {
        const rest = await take(db.watch({ prefix: 'k', from }), keys.length - at - 1);
        expect(rest).toEqual(seen.slice(at + 1).map((key) => `${key}=1`));
      }
    }));

  it('refuses the cursor of another cluster, but takes those of earlier versions', () =>
    inCluster(async (db) => {
      const changes = db.watch({ key: 'k' });
      await changes.ready;
      const [, index] = changes.cursor.split(':');
      await db.put('k', '1');
      expect(await take(db.watch({ key: 'k', from: String(index) }), 1)).toEqual(['k=1']);
      const foreign = db.watch({ key: 'k', from: `abc123:${index}` });
      await expect(foreign.next()).rejects.toThrow('another cluster');
    }));

  it('survives the failure of every node, one after the other', () =>
    inCluster(
      async (db, { sleep }) => {
        const changes = db.watch({ key: 'k' });
        await changes.ready;
        const writing = (async () => {
          for (let n = 1; n <= 30; n++) {
            await db.put('k', String(n), { timeoutMs: 10_000 });
            await sleep(300);
          }
        })();
        const expected = Array.from({ length: 30 }, (_, at) => `k=${at + 1}`);
        expect(await take(changes, 30)).toEqual(expected);
        await writing;
      },
      {
        faults: [node1, node2, node3].map((node, at) => {
          return { kind: 'kill', node, at: tick(300 + 250 * at), for: tick(100) } as const;
        }),
      },
    ));

  it('fails if nobody has the changes any more, and says what to do', () =>
    inCluster(
      async (db) => {
        const changes = db.watch({ key: 'k' });
        await changes.ready;
        for (let n = 1; n <= 20; n++) await db.put('k', String(n));
        const late = db.watch({ key: 'k', from: changes.cursor });
        await expect(late.next()).rejects.toMatchObject({
          code: 'compacted',
          hint: expect.stringContaining('scan'),
        });
      },
      { limits: { changeBytesMax: 2000 } },
    ));

  it('refuses a position in the future, and what is not a cursor', () =>
    inCluster(async (db) => {
      await expect(db.watch({ key: 'k', from: '99999' }).next()).rejects.toThrow('no index 99999');
      for (const from of ['', 'x', '-1', '1.5.7'])
        await expect(db.watch({ key: 'k', from }).next()).rejects.toThrow('is not a cursor');
      expect(() => db.watch({ key: 'k', prefix: 'k' })).toThrow('a key or a prefix');
    }));

  it('ends when it is aborted, also for several readers', () =>
    inCluster(async (db) => {
      const controller = new AbortController();
      const changes = db.watch({ signal: controller.signal });
      await changes.ready;
      const readers = [changes.next(), changes.next()];
      controller.abort();
      for (const reader of readers)
        await expect(reader).rejects.toMatchObject({ code: 'interrupted' });
    }));
});
