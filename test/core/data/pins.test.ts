// When a pin moves, and when it ends. The simulator checks what it shows.

import { expect, it } from 'vitest';
import { resolverWith } from '../../../src/core/data/merges.ts';
import { Partition } from '../../../src/core/data/partition.ts';
import { Pins } from '../../../src/core/data/pins.ts';
import { groupId, logIndex } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';

const newPins = () => new Pins({ keysIn: () => [], read: () => null, readPacked: () => null });
const first = { name: 'a', previous: null };
const second = { name: 'a', previous: logIndex(1) };

it('a pin moves only after a change, and not for a late copy of a request', () => {
  const pins = newPins();
  pins.pin(first, logIndex(1));
  expect(pins.pin(second, logIndex(2))).toBe(1);
  pins.beforeChange('k');
  expect(pins.pin(first, logIndex(3))).toBe(1);
  expect(pins.pin(second, logIndex(4))).toBe(4);
  expect(pins.view({ name: 'a', index: logIndex(1) })).toBeNull();
});

it('a pin stays as long as it is read, unless there are too many', () => {
  const pins = newPins();
  const pin = { name: 'a', index: pins.pin(first, logIndex(1)) };
  for (let i = 0; i < 3; i++) {
    pins.tick(limits.pinIdleTicks);
    expect(pins.view(pin)).not.toBeNull();
  }
  for (let i = 0; i < limits.pinsMax; i++) pins.pin({ name: `${i}`, previous: null }, logIndex(2));
  expect(pins.view(pin)).toBeNull();
  expect(pins.count).toBe(limits.pinsMax);
});

it('a pin is lost when the state of its partition is replaced', () => {
  const group = groupId(1);
  const partition = new Partition({ group, resolver: resolverWith({}) });
  const index = partition.pin({ kind: 'pin', group, prefix: '', holdMs: 0, ...first }, logIndex(1));
  const scan = () =>
    partition.scanPinned({ prefix: '', after: null, limit: 1 }, { name: 'a', index });
  expect(scan()).toEqual({ entries: [], next: null });
  partition.restore([]);
  expect(scan()).toBeNull();
});
