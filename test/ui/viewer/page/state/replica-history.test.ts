// What the page knows about replicas at each moment, and which entries it draws.

import { expect, it } from 'vitest';
import {
  logColumns,
  ReplicaHistory,
} from '../../../../../src/ui/viewer/page/state/replica-history.ts';
import { put, sample, stateOf } from '../../../../timeline/replica-samples.ts';

const holding = (key: string, index: number) => stateOf([put(index, 1, key, `v${index}`)]);

it('has the latest sample of each replica, until the key is no longer sampled', () => {
  const history = new ReplicaHistory();
  history.add(sample(10, 'node10', 'a', holding('a', 1)));
  history.add(sample(20, 'node2', 'a', holding('a', 1)));
  history.add(sample(30, 'node2', 'a', holding('a', 2)));
  history.add(sample(40, 'node10', 'a', null));
  const at = (t: number) => history.at('a', t).map(({ node, state }) => `${node} ${state.value}`);
  expect([9, 25, 30, 40].map(at)).toEqual([
    [],
    ['node2 v1', 'node10 v1'],
    ['node2 v2', 'node10 v1'],
    ['node2 v2'],
  ]);
});

it('knows the key that was written last; an election is no write', () => {
  const history = new ReplicaHistory();
  history.add(sample(1000, 'node1', 'a', holding('a', 1)));
  history.add(sample(2000, 'node1', 'b', holding('b', 1)));
  history.add(sample(3000, 'node1', 'a', { ...holding('a', 1), term: 2 }));
  history.add(sample(4000, 'node1', 'a', holding('a', 2)));
  expect([0, 1000, 2000, 3000, 4000].map((t) => history.latestKey(t))).toEqual([
    null,
    'a',
    'b',
    'b',
    'a',
  ]);
});

it('drops old samples of a busy key, but not the only sample of a quiet one', () => {
  const history = new ReplicaHistory(100);
  history.add(sample(0, 'node1', 'quiet', holding('quiet', 1)));
  for (let t = 1; t <= 1000; t++) history.add(sample(t, 'node1', 'busy', holding('busy', t)));
  expect(history.at('busy', 500)).toEqual([]);
  expect(history.at('busy', 990)).toMatchObject([{ state: { value: 'v990' } }]);
  expect(history.at('quiet', 990)).toMatchObject([{ state: { value: 'v1' } }]);
});

it('draws the end of every log, also of one that is far behind', () => {
  const upTo = (last: number) =>
    stateOf(Array.from({ length: 8 }, (_, at) => put(last - 7 + at, 1, 'a', 'v')));
  expect(logColumns([upTo(20), upTo(19)], 5)).toEqual([16, 17, 18, 19, 20]);
  expect(logColumns([upTo(900), upTo(10)], 5)).toEqual([9, 10, 899, 900]);
});
