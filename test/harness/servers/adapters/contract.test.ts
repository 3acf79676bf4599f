// The shape of an adapter, and the types of its results.

import { expect, test } from 'vitest';
import {
  checkedResult,
  describeAdapter,
} from '../../../../src/harness/servers/adapters/contract.ts';

const open = () => null;

test('an adapter is described with its defaults', () => {
  const workloads = { register: { read: open, write: open } };
  expect(describeAdapter({ open, isLeader: () => true, workloads })).toEqual({
    functions: ['open', 'isLeader', 'register.read', 'register.write'],
    services: null,
    clients: null,
    leaders: 1,
    failoverMs: 5000,
    timeoutMs: 1000,
  });
});

test.each([
  [undefined, 'the default export is undefined, not an object'],
  [{}, 'the default export needs the function open'],
  [{ open, isleader: open }, 'did you mean isLeader?'],
  [{ open, close: true }, 'needs the function close'],
  [{ open, workloads: { sets: {} } }, 'did you mean set?'],
  [{ open, workloads: { set: { add: open } } }, 'workloads.set needs the function read'],
  [{ open, services: 'db' }, "services is 'db', not a list of services"],
  [{ open, timeoutMs: '1s' }, "timeoutMs is '1s', not a whole number"],
])('%o is refused', (adapter, message) => {
  expect(() => describeAdapter(adapter as never)).toThrow(message);
});

const steps = [
  ['append', 'k', 1],
  ['r', 'k', null],
];

test.each([
  ['isLeader', true, 1],
  ['register.read', null, 7],
  ['register.cas', false, undefined],
  ['set.read', [1, 2], ['1', '2']],
  ['counter.read', 3, Number.NaN],
  ['bank.read', { a: 1 }, { a: '1' }],
  ['append.transact', [steps[0], ['r', 'k', [1]]], steps],
  ['append.transact', [steps[0], ['r', 'k', []]], [['r', 'k', [1]]]],
])('%s may return %o, but not %o', (name, good, bad) => {
  expect(checkedResult(name, good, [steps])).toEqual(good);
  expect(() => checkedResult(name, bad, [steps])).toThrow(`${name} returned`);
});
