// How many events a node records.

import { describe, expect, it } from 'vitest';
import { Quota } from '../../../src/database/events/operations.ts';

/** Offers `count` events at the same time. Returns how many were admitted. */
function offer(quota: Quota, t: number, source: string, count: number): number {
  quota.onTurn(t);
  return Array.from({ length: count }).filter(() => quota.admits(source)).length;
}

describe('the quota of a node', () => {
  it('admits everything while there is little to record', () => {
    const quota = new Quota();
    for (let t = 0; t < 2000; t += 100) expect(offer(quota, t, 'client', 12)).toBe(12);
    expect(quota.takeSkipped()).toBe(0);
  });

  it('limits a busy client, but not the others, and counts what it left out', () => {
    const quota = new Quota();
    expect(offer(quota, 50, 'busy', 1000)).toBeLessThan(50);
    expect(offer(quota, 60, 'quiet', 3)).toBe(3);
    expect(quota.takeSkipped()).toBeGreaterThan(950);
    expect(quota.takeSkipped()).toBe(0);
  });

  it('has an upper limit, however many clients there are', () => {
    const quota = new Quota();
    const admitted = Array.from({ length: 1000 }, (_, at) => offer(quota, 1, `client ${at}`, 1));
    expect(admitted.filter((each) => each === 1).length).toBeLessThan(100);
  });

  it('begins again in the next period', () => {
    const quota = new Quota();
    offer(quota, 99, 'busy', 1000);
    expect(offer(quota, 100, 'busy', 1)).toBe(1);
  });
});
