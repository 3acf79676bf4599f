// Independent callers on one client, as in the HTTP gateway.

import { expect, it } from 'vitest';
import { tick } from '../../../src/core/model/ids.ts';
import { node3 } from '../../simulation/cluster/plans.ts';
import { inCluster } from './simulated.ts';

const during = { node: node3, at: tick(200), for: 1000 };
const onClose = async () => undefined;

it('a caller can read a value at one that another has overwritten', () =>
  inCluster(
    async (_, { openDatabase, sleep }) => {
      const shared = openDatabase({ isShared: true });
      const writer = shared.forCaller(1, onClose);
      await writer.put('k', 'old', { consistency: 'all' });
      await sleep(3000);
      await writer.put('k', 'new');
      const stale = { consistency: 'one', via: node3 } as const;
      await expect(writer.get('k', stale)).rejects.toMatchObject({ code: 'unavailable' });
      await writer.close();
      expect((await shared.forCaller(2, onClose).get('k', stale)).text).toBe('old');
    },
    { faults: [{ kind: 'isolate', breaks: false, ...during }] },
  ));

it('a pending write does not hold up those of other callers, and each takes effect once', () =>
  inCluster(
    async (_, { openDatabase, sleep }) => {
      const shared = openDatabase({ isShared: true });
      await sleep(3000);
      const pending = shared.forCaller(0, onClose).incr('n', 1, { via: node3, timeoutMs: 15_000 });
      for (let caller = 1; caller <= 20; caller++)
        await shared.forCaller(caller, onClose).incr('n');
      expect((await pending).value).toBe(21);
    },
    { faults: [{ kind: 'pause', ...during }], limits: { sessionResultsMax: 8 } },
  ));
