// What a person is told who corrupts nodes.

import { expect, test } from 'vitest';
import { type Corrupted, warningFor } from '../../../src/database/faults/corruption.ts';

test.each<readonly [Corrupted, string | null]>([
  [{ consensus: 'raft', nodes: 5, corrupt: ['wrong-value'] }, 'clients can get wrong values. Raft'],
  [{ consensus: 'raft', nodes: 5, corrupt: ['equivocate'] }, 'replicas can become different'],
  [{ consensus: 'raft', nodes: 5, corrupt: ['silent', 'replay'] }, 'writes can be lost'],
  [{ consensus: 'raft', nodes: 5, corrupt: ['silent', 'bad-signature'] }, null],
  [{ consensus: 'raft', nodes: 4, corrupt: ['silent', 'bad-signature'] }, 'no majority is left'],
  [{ consensus: 'pbft', nodes: 4, corrupt: ['equivocate'] }, null],
  [{ consensus: 'pbft', nodes: 4, corrupt: ['silent', 'silent'] }, '2 of 4 nodes are corrupt'],
  [{ consensus: 'pbft', nodes: 7, corrupt: ['wrong-value', 'replay'] }, null],
  [{ consensus: 'pbft', nodes: 3, corrupt: ['replay'] }, 'PBFT survives 0'],
])('%j is told %j', (corrupted, warning) => {
  const told = warningFor(corrupted);
  if (warning === null) expect(told).toBeNull();
  else expect(told).toContain(warning);
});
