// Values with a TTL, while clocks are wrong. Without faults: transactions.test.ts.

import { describe, expect, it } from 'vitest';
import { nodeId, tick } from '../../../../src/core/model/ids.ts';
import { inCluster } from '../simulated.ts';

const hourMs = 3_600_000;
const nodes = ['node1', 'node2', 'node3'];

/** One of them leads the partition of the key. */
const cases = nodes.flatMap((node) => [3, -3].map((hours) => [node, hours] as const));

describe('the clock of one node is hours wrong', () => {
  it.each(cases)('%s, %d hours: earlier values live as long as they should', (node, hours) => {
    const jump = {
      kind: 'clock-jump',
      node: nodeId(node),
      at: tick(200),
      ms: hours * hourMs,
    } as const;
    return inCluster(
      async (db, { sleep, now }) => {
        await db.put('hour', 'x', { ttlMs: hourMs });
        await db.put('soon', 'x', { ttlMs: 3000 });
        await sleep(2500 - now());
        expect((await db.get('soon')).text).toBe('x');
        await sleep(3000);
        expect([(await db.get('hour')).text, (await db.get('soon')).text]).toEqual(['x', null]);
      },
      { faults: [jump], clocks: { offMsMax: 4 * hourMs, clientsOffMs: [] } },
    );
  });

  it.each(cases)(
    '%s, %d hours, for a moment: so do values that are written then',
    (node, hours) => {
      const time = { at: tick(10), for: 140 };
      const skew = { kind: 'skew', node: nodeId(node), ...time, ms: hours * hourMs } as const;
      return inCluster(
        async (db, { sleep }) => {
          await db.put('soon', 'x', { ttlMs: 2000 });
          await db.transaction((tx) => tx.put('in a transaction', 'x', { ttlMs: 2000 }));
          const both = async () => [
            (await db.get('soon')).text,
            (await db.get('in a transaction')).text,
          ];
          await sleep(1500);
          expect(await both()).toEqual(['x', 'x']);
          await sleep(1500);
          expect(await both()).toEqual([null, null]);
        },
        { faults: [skew], clocks: { offMsMax: 4 * hourMs, clientsOffMs: [] } },
      );
    },
  );
});
