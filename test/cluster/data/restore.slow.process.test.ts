// Interrupts a restore at each step. test/peers/etcd-moves.test.ts does the same on etcd.

import { test } from 'vitest';
import { checkEveryStep } from './interruptions.ts';

test.each(['--nodes 3 --partitions 4', '--consensus pbft'])(
  'an interrupted restore leaves the old cluster or the new one: %s',
  (flags) => checkEveryStep(flags),
  1_800_000,
);
