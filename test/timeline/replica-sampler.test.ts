// Which keys are sampled, which samples become events, and the words for values.

import { describe, expect, it } from 'vitest';
import { valueText } from '../../src/timeline/replica-event.ts';
import { ReplicaSampler } from '../../src/timeline/replica-sampler.ts';
import { put, sample, stateOf } from './replica-samples.ts';

function use(sampler: ReplicaSampler, t: number, keys: readonly string[]): void {
  const entry = { node: 'node1', group: 1, index: 1, term: 1, client: null, transaction: null };
  sampler.onEvent({ t, kind: 'entry', what: 'put', keys, ...entry });
}

const names = (prefix: string) => Array.from({ length: 20 }, (_, at) => `${prefix}${at}`);
const state = stateOf([put(1, 1, 'a', '100')]);

describe('the sampler', () => {
  it('reports a sample only if it differs from the last one of that node', () => {
    const sampler = new ReplicaSampler();
    use(sampler, 0, ['a']);
    sampler.chooseKeys(0);
    expect(sampler.onSample(1, 'node1', 'a', state)).toEqual([sample(1, 'node1', 'a', state)]);
    expect(sampler.onSample(2, 'node1', 'a', { ...state })).toEqual([]);
    expect(sampler.onSample(2, 'node2', 'a', null)).toEqual([]);
    expect(sampler.onSample(3, 'node1', 'a', null)).toEqual([sample(3, 'node1', 'a', null)]);
  });

  it('keeps the latest keys for a while, then replaces them and says so', () => {
    const sampler = new ReplicaSampler();
    use(sampler, 0, names('a'));
    sampler.chooseKeys(0);
    sampler.onSample(0, 'node1', 'a19', state);
    use(sampler, 100, names('b'));
    expect(sampler.chooseKeys(250)).toEqual([]);
    expect(sampler.keys).toEqual(names('a').slice(-8));
    expect(sampler.chooseKeys(2000)).toEqual([sample(2000, 'node1', 'a19', null)]);
    expect(sampler.keys).toEqual(names('b').slice(-8));
  });

  it('samples a selected key at once, however many others are used', () => {
    const sampler = new ReplicaSampler();
    use(sampler, 0, names('a'));
    sampler.chooseKeys(0);
    sampler.select('mine');
    sampler.chooseKeys(1);
    expect(sampler.keys).toContain('mine');
    use(sampler, 2, names('b'));
    sampler.chooseKeys(60_000);
    expect(sampler.keys).toEqual(['mine', ...names('b').slice(-8)]);
  });
});

it.each([
  [{ value: '100', bytes: 3 }, '100'],
  [{ value: '', bytes: 0 }, '""'],
  [{ value: null, bytes: 0 }, '(no value)'],
  [{ value: 'a\n\u001b\u202e', bytes: 6 }, 'a\\n\\u001b\\u202e'],
  [{ value: '/w==', bytes: 1, encoding: 'base64' }, '(binary, 1 byte)'],
  [{ value: 'a'.repeat(26), bytes: 26 }, 'a'.repeat(26)],
  [{ value: 'a'.repeat(27), bytes: 27 }, 'aaaaaaaaaaaaaa… (27 bytes)'],
  [{ value: 'abc', bytes: 1 << 20, truncated: true }, 'abc… (1,048,576 bytes)'],
] as const)('the value %j is shown as %s', (value, text) => {
  expect(valueText(value, 26)).toBe(text);
});
