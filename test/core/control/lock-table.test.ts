// Locks and leases in the control group's log.

import { beforeEach, describe, expect, it } from 'vitest';
import { LockTable } from '../../../src/core/control/lock-table.ts';
import type { LockCommand } from '../../../src/core/model/command.ts';
import { logIndex } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';

let locks: LockTable;
let index: number;

beforeEach(() => {
  locks = new LockTable();
  index = 0;
});

function apply(command: LockCommand): string {
  index += 1;
  const result = locks.apply(command, logIndex(index));
  return result.kind === 'done' ? 'done' : result.reason;
}

function lease(): number {
  apply({ kind: 'lease-begin', ttlMs: 1000, client: `c${index + 1}` });
  return index;
}

const ask = (id: number, { name = 'job', waits = true } = {}) =>
  apply({ kind: 'lock-ask', name, lease: logIndex(id), value: `v${id}`, waits, wallMs: index });
const end = (id: number, why: 'released' | 'expired' = 'released') =>
  apply({ kind: 'lease-end', lease: logIndex(id), why, wallMs: index });
const holder = (name = 'job') => locks.holderOf(name)?.lease ?? null;

describe('a lock', () => {
  it('goes to the first that asks, then to the others in order', () => {
    const a = lease();
    const b = lease();
    const c = lease();
    for (const id of [a, b, c]) expect(ask(id)).toBe('done');
    expect(holder()).toBe(a);
    const token = locks.holderOf('job')?.token ?? 0;
    end(a);
    expect(holder()).toBe(b);
    expect(locks.holderOf('job')?.token).toBeGreaterThan(token);
    end(b);
    end(c);
    expect(holder()).toBeNull();
    expect(locks.locks.count + locks.leases.count).toBe(0);
  });

  it('gives the next holder a greater token, even if its lease is older', () => {
    const older = lease();
    const newer = lease();
    for (const id of [newer, older]) ask(id);
    const token = locks.holderOf('job')?.token ?? 0;
    end(newer);
    expect(locks.holderOf('job')?.token).toBeGreaterThan(token);
  });

  it('keeps its token when it is asked for again', () => {
    const a = lease();
    ask(a);
    const token = locks.holderOf('job')?.token;
    ask(a);
    expect(locks.holderOf('job')?.token).toBe(token);
  });

  it('is never given to a lease that has ended, whether it waits or asks late', () => {
    const a = lease();
    const b = lease();
    ask(a);
    ask(b);
    end(b);
    end(a);
    expect(holder()).toBeNull();
    expect(ask(a)).toBe('lease-gone');
  });

  it('of an expired holder stays closed until it is opened', () => {
    const a = lease();
    const b = lease();
    ask(a);
    ask(b);
    const token = locks.holderOf('job')?.token ?? logIndex(0);
    end(a, 'expired');
    expect(holder()).toBeNull();
    expect(ask(lease(), { waits: false })).toBe('lock-held');
    apply({ kind: 'lock-open', name: 'job', token: logIndex(token + 100), wallMs: 0 });
    expect(holder()).toBeNull();
    apply({ kind: 'lock-open', name: 'job', token, wallMs: 0 });
    expect(holder()).toBe(b);
  });

  it('is refused to those that do not wait, and when too many do', () => {
    ask(lease());
    expect(ask(lease(), { waits: false })).toBe('lock-held');
    for (let n = 0; n < limits.lockQueueMax; n++) expect(ask(lease())).toBe('done');
    expect(ask(lease())).toBe('overloaded');
  });

  it('needs a lease of its own', () => {
    const a = lease();
    ask(a);
    expect(ask(a, { name: 'another' })).toBe('invalid');
  });
});

it('the state survives a snapshot', () => {
  const a = lease();
  const b = lease();
  ask(a);
  ask(b);
  const copy = new LockTable();
  copy.restore([...locks.leases.rows(), ...locks.locks.rows()]);
  expect(copy.status()).toEqual(locks.status());
  locks = copy;
  end(a);
  expect(holder()).toBe(b);
});
