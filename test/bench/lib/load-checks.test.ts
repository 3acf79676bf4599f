// Tests the checks of a torture run with correct results and with each violation that they must find.

import { describe, expect, it } from 'vitest';
import {
  CounterCheck,
  divergences,
  isSettled,
  RegisterCheck,
} from '../../../bench/lib/load-checks.ts';

describe('RegisterCheck', () => {
  it('accepts null before the first write, and the last acknowledged value after it', () => {
    const check = new RegisterCheck('k');
    expect(check.read(null)).toBeNull();
    check.wrote('a', 'acknowledged');
    check.wrote('b', 'acknowledged');
    expect(check.read('b')).toBeNull();
  });

  it('finds a lost write', () => {
    const check = new RegisterCheck('k');
    check.wrote('a', 'acknowledged');
    check.wrote('b', 'acknowledged');
    expect(check.read('a')).toContain('expected b, found a');
    expect(check.read(null)).toContain('expected b, found null');
  });

  it('finds a value that was never written', () => {
    expect(new RegisterCheck('k').read('z')).toContain('found z');
  });

  it('finds a write that was reported as failed but took effect', () => {
    const check = new RegisterCheck('k');
    check.wrote('a', 'failed');
    expect(check.read('a')).toContain('reported as failed');
  });

  it('accepts a write with unknown outcome, and from then on requires it', () => {
    const check = new RegisterCheck('k');
    check.wrote('a', 'acknowledged');
    check.wrote('b', 'unknown');
    expect(check.read('a')).toBeNull();
    expect(check.read('b')).toBeNull();
    expect(check.read('a')).toContain('expected b, found a');
    expect(check.late).toBe(0);
  });

  it('counts writes with unknown outcome that take effect after a later write', () => {
    const check = new RegisterCheck('k');
    check.wrote('a', 'unknown');
    check.wrote('b', 'acknowledged');
    expect(check.read('a')).toBeNull();
    expect(check.late).toBe(1);
  });
});

describe('CounterCheck', () => {
  it('accepts only values between acknowledged and acknowledged plus unknown', () => {
    const check = new CounterCheck('c');
    for (const fate of ['acknowledged', 'acknowledged', 'unknown', 'failed'] as const) {
      check.incremented(fate);
    }
    expect(check.read(2)).toBeNull();
    expect(check.read(3)).toBeNull();
    expect(check.read(1)).toContain('expected 2 to 3, found 1');
    expect(check.read(4)).toContain('expected 2 to 3, found 4');
  });
});

describe('replica states', () => {
  const state = (node: string, appliedIndex: number, hash: string) => ({
    node,
    group: 7,
    appliedIndex,
    hash,
  });

  it('diverge if the hashes at the same applied index differ', () => {
    expect(divergences([state('node1', 5, 'aa'), state('node2', 5, 'bb')])).toHaveLength(1);
  });

  it('are not compared at different indexes', () => {
    expect(divergences([state('node1', 5, 'aa'), state('node2', 6, 'bb')])).toEqual([]);
  });

  it('are settled when all replicas are at the same index', () => {
    const two = [state('node1', 5, 'aa'), state('node2', 5, 'aa')];
    expect(isSettled(two, 2)).toBe(true);
    expect(isSettled(two, 3)).toBe(false);
    expect(isSettled([...two, state('node3', 4, 'cc')], 3)).toBe(false);
  });
});
