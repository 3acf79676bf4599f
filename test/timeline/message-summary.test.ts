// Messages as labels of diagrams, also if they were recorded only in part.

import { expect, it } from 'vitest';
import { summarizeMessage } from '../../src/timeline/message-summary.ts';
import { sequenceLines } from '../../src/ui/terminal/sequence-diagram.ts';

it.each([
  ['vote_ok {"term":3,"granted":false}', 'vote_ok term 3, granted false'],
  ['append {"entries":[{"a":1,"b":[2,3]},{"a":4}],"commit":7}', 'append entries (2), commit 7'],
  ['gossip {"values":[1,2],"seen":[],"by":{"n1":2}}', 'gossip values [1,2], seen [], by {…}'],
  ['echo {"echo":"a\\"},[:b"}', 'echo echo "a\\"},[:b"'],
  ['POST /pay {"order":7} → 200', 'POST /pay order 7 → 200'],
  ['append {"term":1,"entries":[{"term":1,"va…', 'append term 1, entries …'],
  ['append {"term":1,"entr…', 'append term 1, …'],
  ['read_ok {"value":"a long te…', 'read_ok value "a long te…'],
  ['read → [1,2]', 'read → [1,2]'],
])('summarizes %s', (text, summary) => {
  expect(summarizeMessage(text)).toBe(summary);
});

it('continues a long label on a second line of the terminal', () => {
  const text = 'request_vote_ok {"term":13,"lastIndex":1234,"lastTerm":12,"granted":false}';
  const lines = sequenceLines({ steps: [{ t: 5, from: 'n2', to: 'n1', text }], began: 0 }, 70);
  expect(lines).toEqual([
    '             n1    n2',
    '   0.005 s   │◄────┤    request_vote_ok term 13, lastIndex 1234,',
    '             │     │      lastTerm 12, granted false',
  ]);
});
