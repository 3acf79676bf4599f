// Tests the labels of nodes in flags and in dsys.yaml.

import { expect, it } from 'vitest';
import { checkLabels, labelsAt, splitLabels } from '../../../src/foundation/home/labels.ts';
import { parseConfig } from '../../../src/foundation/home/settings.ts';

it.each([
  ['worker', 'not a valid label'],
  ['role=', 'not a valid value'],
  ['role=a,b', 'not a valid value'],
  ['__proto__=a', 'not a valid label name'],
  ['role=a role=b', 'given twice'],
  ['ZONE=a', 'too similar to zone'],
  ['zones=a', 'too similar to zone'],
  ['zoen=a', 'too similar to zone'],
])('%s is refused', (words, why) => {
  expect(() => checkLabels(splitLabels(words.split(' ')))).toThrow(why);
});

it('the values of a list are assigned in turn', async () => {
  const { labels = {} } = await parseConfig('labels: { rack: 1, role: "a, b" }', 'dsys.yaml');
  expect([0, 1, 2].map((at) => labelsAt(labels, at))).toEqual(
    ['a', 'b', 'a'].map((role) => ({ rack: '1', role })),
  );
});

it.each(['', 'role=a', '[a]', '{ role: [a] }'])('dsys.yaml refuses labels: %s', async (text) => {
  await expect(parseConfig(`labels: ${text}`, 'dsys.yaml')).rejects.toMatchObject({
    code: 'config-invalid',
  });
});
