// The rules by which a partition applies transactions (docs/internals/transactions.md). Each test of the
// first group is one of the counterexamples that the model of the protocol has found for a simpler rule.

import { describe, expect, it } from 'vitest';
import type { Partition } from '../../../src/core/data/partition.ts';
import { groupId, logIndex } from '../../../src/core/model/ids.ts';
import type { SessionRef } from '../../../src/core/model/operation.ts';
import { because, type Part } from '../../../src/core/model/transaction.ts';
import {
  at,
  bytes,
  newPartition,
  put,
  restored,
  rowsOf,
  Script,
  session,
  tentative,
} from './script.ts';

const anchor = groupId(1);
const hlc = at(3000);
const other = groupId(2);

const part = (some: Partial<Part>): Part => ({ reads: [], writes: [], fences: [], ...some });
const writes = (key: string, value = 'new') =>
  part({ writes: [{ key, value: bytes(value), ttlMs: 0 }] });
const reads = (key: string, version: number | null) =>
  part({ reads: [{ key, version: version === null ? null : logIndex(version) }] });
const fenced = (key: string, token: number) => ({
  ...writes(key),
  fences: [{ name: 'lock', token: logIndex(token) }],
});

class Transactions extends Script {
  prepare(txn: SessionRef, own: Part) {
    const result = this.apply({ kind: 'prepare', txn, anchor, part: own, wallMs: 0, hlc });
    if (result.kind !== 'voted') throw new Error(result.kind);
    return result.no === null ? 'yes' : result.no.reason;
  }

  commit(txn: SessionRef, own: Part, others = [other]) {
    const result = this.apply({ kind: 'commit', txn, part: own, others, wallMs: 0, hlc });
    return result.kind === 'decided' ? result.outcome : result.kind;
  }

  abort(txn: SessionRef) {
    const result = this.apply({ kind: 'abort', txn, why: because('timeout'), hlc });
    return result.kind === 'decided' ? result.outcome : result.kind;
  }

  resolve(txn: SessionRef, outcome: 'committed' | 'aborted') {
    this.apply({ kind: 'resolve', txn, anchor, outcome, hlc });
  }
}

const t1 = session('a', 1);
const t2 = session('b', 1);

describe('in another partition than the anchor, a transaction', () => {
  it('locks its keys until it is resolved, and is then visible', () => {
    const log = new Transactions();
    expect(log.prepare(t1, writes('y'))).toBe('yes');
    expect(log.value('y')).toBeNull();
    expect(log.write(put('y', 'other'))).toEqual({ kind: 'locked' });
    expect(log.prepare(t2, writes('y'))).toBe('locked');
    log.resolve(t1, 'committed');
    expect(log.value('y')).toBe('new');
    expect(log.write(put('y', 'later')).kind).toBe('written');
  });

  it('leaves nothing when it is aborted', () => {
    const log = new Transactions();
    log.prepare(t1, writes('y'));
    log.resolve(t1, 'aborted');
    expect(log.value('y')).toBeNull();
    expect(log.write(put('y', 'other')).kind).toBe('written');
  });

  it('is not prepared again by a late copy, which would overwrite a later put', () => {
    const log = new Transactions();
    log.prepare(t1, writes('y'));
    log.resolve(t1, 'committed');
    log.write(put('y', 'later'));
    expect(log.prepare(t1, writes('y'))).toBe('timeout');
    log.resolve(t1, 'committed');
    expect(log.value('y')).toBe('later');
  });

  it('locks what it has read against writes and merges, but not against other readers', () => {
    const log = new Transactions();
    expect(log.prepare(t1, reads('y', 0))).toBe('yes');
    expect(log.prepare(t2, reads('y', 0))).toBe('yes');
    expect(log.write(put('y', 'x')).kind).toBe('locked');
    const write = tentative({ from: 'node1#1', counter: 1, key: 'y', value: 'm', hlc });
    expect(log.merge(write)).toBe('locked');
    expect(log.partition.hasMerged(write.dot)).toBe(false);
    log.resolve(t1, 'aborted');
    expect(log.merge(write)).toBe('locked');
    log.resolve(t2, 'aborted');
    expect(log.merge(write)).toBe('replaced');
  });

  it('is refused when a key has changed since it was read', () => {
    const log = new Transactions();
    log.write(put('y', 'x'));
    expect(log.prepare(t1, reads('y', 0))).toBe('changed');
    expect(log.prepare(t1, reads('y', 1))).toBe('yes');
  });

  it('votes again as before while it is open', () => {
    const log = new Transactions();
    expect(log.prepare(t1, writes('y'))).toBe('yes');
    expect(log.prepare(t1, writes('y'))).toBe('yes');
    expect(log.partition.transactions.locks.table.count).toBe(1);
  });

  it('is refused when too many are open, and stores nothing', () => {
    const log = new Transactions(newPartition({ preparedMax: 1 }));
    log.prepare(t1, writes('x'));
    expect(log.prepare(t2, writes('y'))).toBe('overloaded');
    expect(log.write(put('y', 'free')).kind).toBe('written');
  });
});

describe('in its anchor, a transaction', () => {
  it('is committed once, however often it is asked for', () => {
    const log = new Transactions();
    expect(log.commit(t1, writes('x'))).toBe('committed');
    log.write(put('x', 'later'));
    expect(log.commit(t1, writes('x'))).toBe('committed');
    expect(log.abort(t1)).toBe('committed');
    expect(log.value('x')).toBe('later');
  });

  it('stays aborted, also for a late commit', () => {
    const log = new Transactions();
    expect(log.abort(t1)).toBe('aborted');
    expect(log.commit(t1, writes('x'))).toBe('aborted');
    expect(log.value('x')).toBeNull();
  });

  it('respects the locks of others', () => {
    const log = new Transactions();
    log.prepare(t2, writes('x'));
    expect(log.commit(t1, writes('x'))).toBe('aborted');
  });

  it('keeps its outcome for the others when the session is gone', () => {
    const log = new Transactions(newPartition({ sessionsMax: 1 }));
    log.commit(t1, writes('x'));
    log.write(put('z', '1'), session('another', 1, { issuedAt: at(9000) }));
    expect(log.partition.transactions.decisionOn(t1)?.outcome).toBe('committed');
    log.apply({ kind: 'forget', txns: [t1] });
    expect(log.partition.transactions.decisionOn(t1)?.outcome).toBe('gone');
    expect(log.commit(t1, writes('x'))).toBe('gone');
  });

  it('returns the values that it read before its own writes', () => {
    const log = new Transactions();
    log.write(put('x', 'old'));
    const own = { ...writes('x'), reads: [{ key: 'x', version: null }] };
    const result = log.apply({ kind: 'commit', txn: t1, part: own, others: [], wallMs: 0, hlc });
    expect(result).toMatchObject({ values: [{ key: 'x', value: bytes('old') }] });
  });
});

describe('a fence', () => {
  it('refuses earlier holders, also in transactions', () => {
    const log = new Transactions();
    expect(log.commit(t1, fenced('x', 9), [])).toBe('committed');
    expect(log.commit(t2, fenced('x', 5), [])).toBe('aborted');
    expect(log.prepare(session('c', 1), fenced('x', 5))).toBe('fenced');
  });

  it('of a later holder waits for the open transaction of an earlier one', () => {
    const log = new Transactions();
    log.prepare(t1, fenced('y', 5));
    const raise = { kind: 'raise', fence: { name: 'lock', token: logIndex(9) } } as const;
    expect(log.apply(raise).kind).toBe('locked');
    log.resolve(t1, 'committed');
    expect(log.apply(raise).kind).toBe('done');
    expect(log.partition.transactions.fences.markOf('lock')).toBe(9);
  });

  it('is remembered for a limited number of locks, and is stricter for the others', () => {
    const log = new Transactions(newPartition({ marksMax: 2 }));
    const raise = (name: string, token: number) =>
      log.apply({ kind: 'raise', fence: { name, token: logIndex(token) } });
    raise('a', 3);
    raise('b', 7);
    raise('c', 5);
    const { fences } = log.partition.transactions;
    expect(['a', 'b', 'c', 'new'].map((name) => fences.markOf(name))).toEqual([3, 7, 5, 3]);
  });
});

describe('a value with a TTL', () => {
  const wallMs = 10_000;
  const write = (log: Script, ttlMs: number) => {
    const operation = { ...put('k', 'v'), ttlMs } as ReturnType<typeof put>;
    const options = { fence: null, wallMs };
    log.apply({ kind: 'write', operation, session: session('w', log.index + 1), hlc, options });
  };
  const due = (partition: Partition, time: number) =>
    partition.expired(time, 10).map(({ key, version }) => ({ key, version }));

  it('is due after its time, and deleted only if it has not changed', () => {
    const log = new Script();
    write(log, 500);
    expect(due(log.partition, wallMs + 499)).toEqual([]);
    expect(due(log.partition, wallMs + 500)).toEqual([{ key: 'k', version: 1 }]);
    write(log, 900);
    log.apply({ kind: 'expire', key: 'k', version: logIndex(1), hlc });
    expect(log.value('k')).toBe('v');
    log.apply({ kind: 'expire', key: 'k', version: logIndex(2), hlc });
    expect(log.value('k')).toBeNull();
    expect(due(log.partition, wallMs * 2)).toEqual([]);
  });

  it('is found after any time, among many others', () => {
    const log = new Script();
    const operation = (n: number, ttlMs: number) =>
      ({ ...put(`k${n}`, 'v'), ttlMs }) as ReturnType<typeof put>;
    for (let n = 1; n <= 3000; n++) {
      const options = { fence: null, wallMs };
      const write = { operation: operation(n, n * 1000), session: session('w', n), hlc, options };
      log.apply({ kind: 'write', ...write });
    }
    expect(log.partition.expired(wallMs + 5000, 100)).toHaveLength(5);
    expect(log.partition.expired(wallMs * 1e6, 10_000)).toHaveLength(3000);
  });
});

describe('open transactions', () => {
  it('survive a snapshot with all that depends on them', () => {
    const log = new Transactions();
    log.prepare(t1, fenced('y', 5));
    log.prepare(t2, reads('z', 0));
    log.commit(session('c', 1), writes('x'));
    const copy = new Transactions(restored(rowsOf(log.partition)), log.index);
    expect(copy.partition.hash()).toBe(log.partition.hash());
    for (const each of [log, copy]) {
      expect(each.write(put('z', '1')).kind).toBe('locked');
      each.resolve(t1, 'committed');
      each.resolve(t2, 'aborted');
      expect(each.write(put('z', '1')).kind).toBe('written');
      expect(each.value('y')).toBe('new');
    }
    expect(copy.partition.hash()).toBe(log.partition.hash());
  });
});
