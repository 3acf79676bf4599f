// What a partition remembers for watchers.

import { describe, expect, it } from 'vitest';
import { ChangeMemory, Changes } from '../../../src/core/data/changes.ts';
import { logIndex, term } from '../../../src/core/model/ids.ts';
import { at, bytes, vector } from './script.ts';

const everything = { what: 'prefix', text: '', bytesMax: 1 << 20 } as const;

function changesOf(memory = new ChangeMemory()): Changes & { write(...keys: string[]): void } {
  const changes = new Changes(memory);
  let index = 0;
  const write = (...keys: string[]): void => {
    index += 1;
    const version = { index: logIndex(index), term: term(1), vector: vector({}), hlc: at(1) };
    for (const key of keys)
      changes.add({ key, value: bytes('x'), version, txn: null, before: null });
  };
  return Object.assign(changes, { write });
}

const keysAfter = (changes: Changes, after: number, more: object = {}) => {
  const range = { ...everything, after: logIndex(after), upTo: logIndex(99), ...more };
  const { upTo, changes: found } = changes.find(range);
  return { upTo, keys: found.map(({ key }) => key) };
};

describe('the changes of a partition', () => {
  it('are found by key and by prefix', () => {
    const changes = changesOf();
    for (const key of ['a1', 'b', 'a2', 'a']) changes.write(key);
    expect(keysAfter(changes, 0, { text: 'a' }).keys).toEqual(['a1', 'a2', 'a']);
    expect(keysAfter(changes, 1, { what: 'key', text: 'a' }).keys).toEqual(['a']);
    expect(keysAfter(changes, 4)).toEqual({ upTo: 99, keys: [] });
  });

  it('are divided only between entries', () => {
    const changes = changesOf();
    changes.write('a', 'b', 'c');
    changes.write('d');
    expect(keysAfter(changes, 0, { bytesMax: 1 })).toEqual({ upTo: 1, keys: ['a', 'b', 'c'] });
    expect(keysAfter(changes, 1, { bytesMax: 1 })).toEqual({ upTo: 99, keys: ['d'] });
  });

  it('are found in order when some are older', () => {
    const changes = changesOf(new ChangeMemory({ changeBytesMax: 2000 }));
    for (const key of ['a', 'b', 'c', 'd', 'e']) changes.write(key);
    expect(changes.floor).toBe(0);
    expect(keysAfter(changes, 0).keys).toEqual(['a', 'b', 'c', 'd', 'e']);
    expect(keysAfter(changes, 4).keys).toEqual(['e']);
  });

  it('of all partitions share a limit, and say from where on they are complete', () => {
    const memory = new ChangeMemory({ changeBytesMax: 5000 });
    const busy = changesOf(memory);
    const quiet = changesOf(memory);
    quiet.write('q');
    for (let n = 1; n <= 500; n++) busy.write(`k${n}`);
    const kept = keysAfter(busy, busy.floor).keys;
    expect(kept).toEqual(
      Array.from({ length: 500 - busy.floor }, (_, n) => `k${busy.floor + n + 1}`),
    );
    expect(kept.length).toBeGreaterThanOrEqual(9);
    expect(kept.length).toBeLessThanOrEqual(19);
    expect([quiet.floor, quiet.isEmpty]).toEqual([1, true]);
  });

  it('begin again after a snapshot', () => {
    const changes = changesOf();
    changes.write('a');
    changes.restart(logIndex(50));
    expect(changes.floor).toBe(50);
    expect(keysAfter(changes, 50).keys).toEqual([]);
  });
});
