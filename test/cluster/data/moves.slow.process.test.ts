// Moves generated data between clusters of dsys nodes. test/peers/etcd-moves.test.ts adds etcd.

import { onTestFinished, test } from 'vitest';
import { Lab } from '../../commands/lab.ts';
import { checkMoves } from './moves.ts';

test('data arrives whole, or not at all, or the error says how much has arrived', async () => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  await checkMoves(lab, ['three', 'one', 'lww', 'pbft'], 30);
});
