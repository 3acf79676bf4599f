// Which commands of one client wait for each other, and for how long.

import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Deadline, KeyOrder } from '../../src/redis/key-order.ts';
import { NotSent } from '../../src/redis/resp.ts';

const outage = new NotSent();

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['performance'] });
});
afterEach(() => {
  vi.useRealTimers();
});

/** Starts work that ends when it is told to. */
function starter() {
  const order = new KeyOrder();
  const begun: string[] = [];
  const start = (name: string, key: string, read: string | null = null) => {
    const deadline = new Deadline();
    let resolve: (value: string) => void = () => undefined;
    let reject: (cause: Error) => void = () => undefined;
    const promise = new Promise<string>((...settle) => {
      [resolve, reject] = settle;
    });
    const run = () => {
      begun.push(name);
      return promise;
    };
    const result = order.run({ key, deadline, run, read });
    result.catch(() => undefined);
    return { result, deadline, resolve, reject } as const;
  };
  return { begun, start };
}

const settled = () => new Promise((resolve) => setImmediate(resolve));

describe('the order of commands', () => {
  it('commands wait only for earlier ones with their key', async () => {
    const { begun, start } = starter();
    const first = start('set a', 'a');
    start('get a', 'a');
    start('set b', 'b');
    await settled();
    expect(begun).toEqual(['set a', 'set b']);
    first.resolve('OK');
    await settled();
    expect(begun).toEqual(['set a', 'set b', 'get a']);
  });

  it('equal reads that wait share one answer, but not across a write', async () => {
    const { begun, start } = starter();
    const running = start('get 1', 'a', 'get a');
    const waiting = start('get 2', 'a', 'get a');
    const sharing = start('get 3', 'a', 'get a');
    start('set', 'a');
    start('get 4', 'a', 'get a');
    running.resolve('old');
    waiting.resolve('same');
    expect(await sharing.result).toBe('same');
    await settled();
    expect(begun).toEqual(['get 1', 'get 2', 'set']);
  });
});

describe('the timeout', () => {
  it('starts again when the command before has been answered', async () => {
    const { start } = starter();
    const first = start('append 1', 'a');
    const second = start('append 2', 'a');
    vi.advanceTimersByTime(1900);
    first.resolve('1');
    await settled();
    expect(second.deadline.leftMs).toBe(2000);
  });

  it('does not start again when the cluster is silent', async () => {
    const { start } = starter();
    const first = start('append 1', 'a');
    const waiting = [start('append 2', 'a'), start('append 3', 'a')];
    vi.advanceTimersByTime(2000);
    const late = start('append 4', 'a');
    first.reject(outage);
    waiting[0]?.reject(outage);
    await settled();
    expect(waiting.map(({ deadline }) => deadline.leftMs)).toEqual([0, 0]);
    expect(late.deadline.leftMs).toBe(2000);
  });
});
