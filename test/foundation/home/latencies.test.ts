// Tests the setting `latency`.

import { expect, it } from 'vitest';
import {
  formatLatencies,
  linksBetween,
  parseLatencies,
} from '../../../src/foundation/home/latencies.ts';

const three = ['us', 'eu', 'ap'];

it.each([
  ['40ms', three, 'us-eu=40ms,us-ap=40ms,eu-ap=40ms'],
  ['eu-us=0.04s, us-ap = 90 ms,ap-eu=150ms', three, 'us-eu=40ms,us-ap=90ms,eu-ap=150ms'],
  ['80ms,us-eu=0ms', three, 'us-eu=0ms,us-ap=80ms,eu-ap=80ms'],
  ['us-east-1-eu-west=5ms', ['eu-west', 'us-east-1', 'eu-west'], 'eu-west-us-east-1=5ms'],
])('%s gives each pair its latency', (text, zones, links) => {
  expect(formatLatencies(linksBetween(parseLatencies(text, zones), zones))).toBe(links);
});

it.each([
  ['40ms', ['us', 'us'], 'at least two'],
  ['40', three, '"40" is not a latency'],
  ['-5ms', three, 'is not a latency'],
  ['', three, 'is not a latency'],
  ['151ms', three, 'would time out'],
  ['us-eu=40ms', three, 'missing for us-ap, eu-ap'],
  ['40ms,us-us=1ms', three, '"us-us" is not a pair'],
  ['40ms,us-asia=1ms', three, '"us-asia" is not a pair'],
  ['40ms,us-eu=1ms,eu-us=2ms', three, 'us-eu is given twice'],
  ['40ms,50ms', three, 'for all zones is given twice'],
  ['1ms,a-b-c=2ms', ['a', 'a-b', 'b-c', 'c'], 'several pairs'],
])('"%s" for %j is refused', (text, zones, message) => {
  expect(() => parseLatencies(text, zones)).toThrow(message);
});
