// The end of `dsys join`.

import { expect, test } from 'vitest';
import { waitForRefutation } from '../../../src/cluster/membership/join.ts';
import type { Db } from '../../../src/database/client/api.ts';

/** A cluster whose one responding node has these beliefs about node4, one in each query. */
function believing(...beliefs: string[]): Pick<Db, 'nodes'> {
  const nodes = async () => {
    const peers = [
      { node: 'node2', belief: 'suspect' },
      { node: 'node4', belief: beliefs.shift() },
    ];
    return [{ ok: false }, { ok: true, answer: { peers } }];
  };
  return { nodes } as unknown as Pick<Db, 'nodes'>;
}

test('waits until nobody suspects the new node, whatever they believe of others', async () => {
  const db = believing('suspect', 'alive', 'dead');
  await waitForRefutation(db, 'node4', { timeoutMs: 60_000 });
  expect(await db.nodes()).toMatchObject([{}, { answer: { peers: [{}, { belief: 'dead' }] } }]);
});

test('does not fail if the suspicion outlasts the time limit', async () => {
  const db = believing(...Array(100).fill('suspect'));
  await expect(waitForRefutation(db, 'node4', { timeoutMs: 1 })).resolves.toBeUndefined();
});
