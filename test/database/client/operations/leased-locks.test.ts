// Locks and elections through the client library.

import { describe, expect, it } from 'vitest';
import { logIndex, tick } from '../../../../src/core/model/ids.ts';
import type { Db, Fence, Lock, Transaction } from '../../../../src/database/client/api.ts';
import { node1, node2, node3 } from '../../../simulation/cluster/plans.ts';
import { inCluster } from '../simulated.ts';

async function expectFenced(db: Db, fence: Fence): Promise<void> {
  const tooLate = [
    db.put('k', 'late', { fence }),
    db.get('k', { fence }),
    db.incr('k', 1, { fence }),
    db.transaction((tx) => tx.put('k', 'late'), { fence }),
    db.batch([{ put: 'k', value: 'late' }], { fence }),
  ];
  const fenced = { code: 'fenced', outcome: 'failed' };
  await Promise.all(tooLate.map((late) => expect(late).rejects.toMatchObject(fenced)));
}

describe('a lock', () => {
  it('is held by one client at a time, in the order of asking', () =>
    inCluster(async (db, { open, sleep }) => {
      const first = await db.lock('job');
      const order: string[] = [];
      const use = async (name: string): Promise<void> => {
        const lock = await open(name).lock('job');
        order.push(`${name} begins`);
        await sleep(50);
        order.push(`${name} ends`);
        await lock.release();
      };
      const second = use('b');
      await sleep(300);
      const third = use('c');
      await sleep(300);
      expect(order).toEqual([]);
      await first.release();
      await Promise.all([second, third]);
      expect(order).toEqual(['b begins', 'b ends', 'c begins', 'c ends']);
    }));

  it('has a greater token each time', () =>
    inCluster(async (db) => {
      const tokens: number[] = [];
      for (let n = 0; n < 3; n++) {
        const lock = await db.lock('job');
        tokens.push(lock.token);
        await lock.release();
      }
      expect(tokens).toEqual([...tokens].sort((a, b) => a - b));
      expect(new Set(tokens).size).toBe(3);
    }));

  it('is refused to a client that does not want to wait, or not for so long', () =>
    inCluster(async (db, { open, now }) => {
      await db.lock('job');
      const other = open();
      await expect(other.lock('job', { waitMs: 0 })).rejects.toMatchObject({ code: 'lock-held' });
      const startedAt = now();
      await expect(other.lock('job', { waitMs: 400 })).rejects.toMatchObject({ code: 'lock-held' });
      expect(now() - startedAt).toBeLessThan(2000);
      const { locks } = await db.control();
      expect(locks).toMatchObject([{ name: 'job', waiting: 0 }]);
    }));

  it('cannot be released twice', () =>
    inCluster(async (db) => {
      const lock = await db.lock('job');
      await lock.release();
      await expect(lock.release()).rejects.toThrow('was already released');
    }));

  it('is kept for as long as its client lives', () =>
    inCluster(async (db, { open, sleep }) => {
      const lock = await db.lock('job', { ttlMs: 1000 });
      await sleep(12_000);
      expect(lock.lost.aborted).toBe(false);
      await expect(open().lock('job', { waitMs: 0 })).rejects.toMatchObject({ code: 'lock-held' });
      await lock.release();
    }));

  it('passes to the next client when its holder is gone, which can then write no more', () =>
    inCluster(async (db, { open, sleep }) => {
      const gone = open('gone');
      const lost: Lock = await gone.lock('job', { ttlMs: 1000 });
      await gone.close();
      const next = await db.lock('job');
      expect(next.token).toBeGreaterThan(lost.token);
      await sleep(1000);
      expect(lost.lost.aborted).toBe(true);
      await expect(lost.release()).rejects.toMatchObject({ code: 'lock-lost' });
      expect((await db.get('k', { fence: next })).found).toBe(false);
      // Unlike the lock object, its token reaches the nodes.
      await expectFenced(db, { name: lost.name, token: lost.token });
      await db.put('k', 'mine', { fence: next });
      expect((await db.get('k')).text).toBe('mine');
    }));

  it('is refused as a fence once it is released or lost, even without a later holder', () =>
    inCluster(async (db, { open, sleep }) => {
      const released = await db.lock('released');
      const releasing = async (tx: Transaction) => {
        tx.put('k', 'late');
        await released.release();
      };
      await expect(db.transaction(releasing, { fence: released })).rejects.toThrow('was released');
      await expectFenced(db, released);
      const gone = open('gone');
      const lost = await gone.lock('lost', { ttlMs: 1000 });
      await gone.close();
      await sleep(1000);
      await expectFenced(db, lost);
      expect((await db.get('k')).found).toBe(false);
    }));

  it('is lost to its client before others can get it, when no node answers', () =>
    inCluster(
      async (db, { sleep }) => {
        const lock = await db.lock('job', { ttlMs: 1000 });
        await sleep(6000);
        expect(lock.lost.aborted).toBe(true);
        expect(lock.lost.reason).toMatchObject({ code: 'lock-lost' });
      },
      {
        faults: [node1, node2, node3].map((node) => {
          return { kind: 'pause', node, at: tick(300), for: tick(400) } as const;
        }),
      },
    ));

  it('must have a sensible name, ttl and fence', () =>
    inCluster(async (db) => {
      await expect(db.lock('')).rejects.toThrow('the name of a lock');
      for (const ttlMs of [-1, 10, 1e12, Number.NaN])
        await expect(db.lock('job', { ttlMs })).rejects.toThrow('the ttlMs of a lock');
      await expect(db.lock('job', { waitMs: -1 })).rejects.toThrow('waitMs');
      const fence = { name: 'job', token: 0 };
      await expect(db.get('k', { fence })).rejects.toThrow('the token of a lock');
    }));

  it('can be given up while waiting', () =>
    inCluster(async (db, { open, sleep }) => {
      await db.lock('job');
      const controller = new AbortController();
      const waiting = open().lock('job', { signal: controller.signal });
      await sleep(100);
      controller.abort();
      await expect(waiting).rejects.toMatchObject({ code: 'interrupted' });
      await sleep(100);
      expect((await db.control()).locks).toMatchObject([{ waiting: 0 }]);
    }));
});

describe('an election', () => {
  it('shows its winner to everybody', () =>
    inCluster(async (db, { open, sleep }) => {
      const seen: (string | null)[] = [];
      const controller = new AbortController();
      const observing = (async () => {
        for await (const holder of open().observe('boss', { signal: controller.signal }))
          seen.push(holder?.value ?? null);
      })().catch(() => undefined);
      await sleep(100);
      const first = await db.elect('boss', 'alice');
      await sleep(100);
      const second = open().elect('boss', 'bob');
      await sleep(100);
      await first.resign();
      await (await second).resign();
      await sleep(30_000);
      const third = await db.elect('boss', 'carol');
      await sleep(100);
      expect(seen).toEqual([null, 'alice', 'bob', null, 'carol']);
      expect(third.token).toBeGreaterThan(logIndex(0));
      controller.abort();
      await observing;
    }));
});

it('tells when a lock will be free unless its holder renews it', () =>
  inCluster(async (db, { sleep }) => {
    const lock = await db.lock('job', { ttlMs: 3_600_000 });
    await sleep(5000);
    const [{ freeInMs = null } = {}] = (await db.control()).locks;
    expect(Math.round((freeInMs ?? 0) / 5000)).toBe(720);
    await lock.release();
  }));
