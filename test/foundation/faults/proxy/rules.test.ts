// Which connections a fault affects, and how its settings are read, stored and described.

import { expect, test } from 'vitest';
import { nodeId } from '../../../../src/core/model/ids.ts';
import { seededRandom } from '../../../../src/core/model/random.ts';
import { describeEffect } from '../../../../src/foundation/faults/description.ts';
import type { ClientFault } from '../../../../src/foundation/faults/fault.ts';
import { formatFaultFile, parseFaultFile } from '../../../../src/foundation/faults/file.ts';
import { isNetworkEffect, type LiveEffect } from '../../../../src/foundation/faults/kinds.ts';
import {
  directionsOf,
  type Parties,
  StreamRules,
} from '../../../../src/foundation/faults/proxy/rules.ts';
import {
  clientStream,
  flakyLinks,
  type StreamSettings,
  searchRule,
  slowLinks,
} from '../../../../src/foundation/faults/proxy/settings.ts';

const db1 = nodeId('db1');
const db2 = nodeId('db2');
const app1 = nodeId('app1');
const links = { from: [db1], to: [], oneWay: false };
const client: Parties = { callee: db1, callers: [], isClient: true };
const replica: Parties = { callee: db1, callers: [db2], isClient: false };
const application: Parties = { callee: db1, callers: [app1], isClient: true };
const both = ['requests', 'responses'];

function clients(how: ClientFault['how'], settings: StreamSettings = {}): LiveEffect {
  return {
    kind: 'clients',
    node: db1,
    how,
    delayMs: 0,
    first: null,
    ...clientStream(how, settings),
  };
}

/** Whether the fault affects each of the connections that were open before it, and of those after. */
function affected(connections: string | number, before: number, after: number): boolean[] {
  const rules = new StreamRules({
    random: seededRandom(1),
    counterOf: () => () => true,
    onMatch: () => undefined,
  });
  const open = (length: number) => Array.from({ length }, () => ({ number: rules.nextNumber() }));
  const effects = [clients('reset', { connections })].filter(isNetworkEffect);
  const all = open(before);
  rules.change(effects);
  all.push(...open(after));
  rules.rulesOf({ number: rules.nextNumber() }, replica);
  const ask = () => all.map((connection) => rules.rulesOf(connection, client).requests.length > 0);
  const first = ask();
  rules.change([...effects]);
  expect([ask(), all.map((connection) => rules.mayAffect(connection, client))]).toEqual([
    first,
    first,
  ]);
  return first;
}

test('a fault keeps its choice of connections', () => {
  expect(affected(3, 2, 2)).toEqual([true, true, true, false]);
  expect(affected('open', 2, 2)).toEqual([true, true, false, false]);
  expect(affected('30%', 0, 2000).filter(Boolean).length / 2000).toBeCloseTo(0.3, 1);
});

test.each([
  [clients('reset'), ['requests'], []],
  [clients('lose'), ['responses'], []],
  [clients('reset', { afterBytes: 1 }), both, []],
  [clients('slow', { slice: 1, direction: 'responses' }), ['responses'], []],
  [searchRule([], { containing: 'x' }), ['requests'], []],
  [searchRule([db2], { containing: 'x' }), [], []],
  [slowLinks(links, { bandwidth: 1 }), [], both],
  [flakyLinks({ ...links, oneWay: true }, { containing: 'x' }, 0), [], ['responses']],
])('an application is both a client and a node: %#', (effect, ofClient, ofReplica) => {
  const directions = [effect]
    .filter(isNetworkEffect)
    .flatMap((each) =>
      [client, replica, application].map((parties) => directionsOf(each, parties)),
    );
  expect(directions).toEqual([ofClient, ofReplica, [...ofClient, ...ofReplica]]);
});

test.each([
  [
    'clients slow db1 10 KB/s, in slices of 16 B (responses, 30 % of connections)',
    clients('slow', {
      bandwidth: '10KB/s',
      slice: '16B',
      direction: 'responses',
      connections: '30%',
    }),
  ],
  ['clients reset db1 after 1.02 KB (both directions)', clients('reset', { afterBytes: '1KiB' })],
  ['clients half-open db1 (open connections)', clients('half-open', { connections: 'open' })],
  [
    'clients lose 1 response (to a request containing "COMMIT") at db1',
    searchRule([db1], { containing: 'COMMIT' }),
  ],
  ['slow db1 5 ms, 1.5 MB/s', slowLinks(links, { delayMs: 5, bandwidth: '1.5MB' })],
  ['slow db1 100 ms (first 2 connections)', slowLinks(links, { connections: 2 })],
  ['flaky db1 half-open', flakyLinks(links, { halfOpen: true }, 0.2)],
  [
    'flaky db1, lose 2 requests (containing "x")',
    flakyLinks(links, { containing: 'x', times: 2, before: true }, 0.2),
  ],
])('%s is described and stored', (text, effect) => {
  const faults = [{ id: 'f1', since: 0, expires: null, effect }];
  expect(describeEffect(effect)).toBe(text);
  expect(parseFaultFile(formatFaultFile(faults), 'faults.json')).toEqual(faults);
});

test.each([
  ['"0" is not a valid value for --bandwidth', () => clients('slow', { bandwidth: '0' })],
  ['"10Mb/s" is not a valid', () => clients('slow', { bandwidth: '10Mb/s' })],
  ['"1KB/s" is not a valid value for --slice', () => clients('slow', { slice: '1KB/s' })],
  ['-1 is not a valid', () => clients('reset', { afterBytes: -1 })],
  ['"101%" is not a valid', () => clients('reset', { connections: '101%' })],
  ['0.3 is not a valid', () => clients('reset', { connections: 0.3 })],
  ['"up" is not a direction', () => clients('slow', { direction: 'up' })],
  ['--slice cannot be used with reset', () => clients('reset', { slice: 1 })],
  ['only one side', () => clients('half-open', { direction: 'both' })],
  [
    '--half-open cannot be used with a share',
    () => flakyLinks(links, { share: 1, halfOpen: true }, 0),
  ],
  ['--times needs --containing', () => flakyLinks(links, { times: 2 }, 0)],
  ['--containing needs a text', () => searchRule([], { containing: '' })],
  [
    '--connections cannot be used with --containing',
    () => searchRule([], { containing: 'x', connections: 1 }),
  ],
])('settings are refused: %s', (message, make) => {
  expect(make).toThrow(
    expect.objectContaining({ code: 'usage', message: expect.stringContaining(message) }),
  );
});

test.each([{ sliceBytes: 0 }, { slices: 1 }, { connections: { kind: 'first' } }, null])(
  'a file with the stream options %j is refused',
  (stream) => {
    const effect = { ...clients('slow'), stream } as LiveEffect;
    const text = formatFaultFile([{ id: 'f1', since: 0, expires: null, effect }]);
    expect(() => parseFaultFile(text, 'faults.json')).toThrow('clients.stream: expected');
  },
);
