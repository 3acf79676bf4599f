// Trimming with `~`. test/peers/redis compares the ends of the blocks with those of Redis.

import { expect, it, vi } from 'vitest';
import { Gateway } from '../../../src/redis/session.ts';
import { clientOf, MemoryStore } from '../memory-store.ts';

// Otherwise commands would reach their timeouts on a busy machine.
vi.useFakeTimers({ toFake: ['performance'] });

it.each([
  { bytes: 1, trimming: 'maxlen ~ 21', removed: 100 },
  { bytes: 1, trimming: 'maxlen ~ 20', removed: 200 },
  { bytes: 1, trimming: 'maxlen ~ 0', removed: 220 },
  { bytes: 1000, trimming: 'maxlen ~ 21', removed: 196 },
  { bytes: 1000, trimming: 'minid ~ 1-10', removed: 8 },
  { bytes: 1000, trimming: 'maxlen ~ 0 limit 7', removed: 4 },
  { bytes: 5000, trimming: 'maxlen ~ 21', removed: 199 },
])(
  '$trimming removes $removed of 220 entries of $bytes bytes',
  async ({ bytes, trimming, removed }) => {
    const send = clientOf(new Gateway(new MemoryStore()));
    for (let at = 0; at < 220; at++) await send(`xadd s 1-${at} f ${'x'.repeat(bytes)}`);
    expect(await send(`xtrim s ${trimming}`)).toBe(removed);
  },
);
