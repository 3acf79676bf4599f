// Tests reads at `one`: they may be old, but for one client they never go back in time.

import { expect, it } from 'vitest';
import { tick } from '../../../../src/core/model/ids.ts';
import { node3 } from '../../../simulation/cluster/plans.ts';
import { inCluster } from '../simulated.ts';

const isolated = { kind: 'isolate', node: node3, breaks: false, at: tick(150), for: 1500 } as const;

it('a client never reads less than it has written or read', () =>
  inCluster(
    async (db, { open, sleep }) => {
      await db.put('a', '1', { consistency: 'all' });
      const before = open();
      const stale = { consistency: 'one', via: 'node3' } as const;
      await sleep(2000);
      await db.put('a', '2');
      expect((await before.get('a', stale)).text).toBe('1');
      await expect(db.get('a', stale)).rejects.toMatchObject({ code: 'unavailable' });
      expect((await db.get('a', { consistency: 'one' })).text).toBe('2');
      // The other client learns of the new value, and does not go back either.
      expect((await before.get('a')).text).toBe('2');
      await expect(before.get('a', stale)).rejects.toMatchObject({ code: 'unavailable' });
    },
    { faults: [isolated] },
  ));
