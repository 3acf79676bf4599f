// Invalid arguments are refused before anything is sent: no node is listening in this test.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { curveKeyPair } from 'zeromq';
import type { VersionVector } from '../../../../src/core/model/ids.ts';
import { limits } from '../../../../src/core/model/limits.ts';
import type { Db } from '../../../../src/database/client/api.ts';
import { connect } from '../../../../src/database/client/connect.ts';
import { testCluster } from '../fake-node.ts';

const keys = curveKeyPair();
const addresses = [{ node: 'node1', address: 'tcp://127.0.0.1:1', publicKey: keys.publicKey }];
let db: Db;
beforeAll(async () => {
  db = await connect({ addresses, keys, clusterId: testCluster });
});
afterAll(() => db.close());

const wideContext = Object.fromEntries(
  Array.from({ length: 1024 }, (_, i) => [`x${i}#1`, 1]),
) as VersionVector;
const longKey = 'k'.repeat(limits.keyBytesMax + 1);

test.each<[string, () => Promise<unknown>]>([
  ['an empty key', () => db.get('')],
  ['a key over the limit', () => db.put(longKey, 'v')],
  [
    'a key that is over the limit only in bytes',
    () => db.del('é'.repeat(limits.keyBytesMax / 2 + 1)),
  ],
  ['a value over the limit', () => db.put('k', new Uint8Array(limits.valueBytesMax + 1))],
  ['a condition at one', () => db.put('k', 'v', { ifVersion: 1, consistency: 'one' })],
  ['a condition at one on a delete', () => db.del('k', { ifVersion: 1, consistency: 'one' })],
  ['an increment by a fraction', () => db.incr('k', 0.5)],
  ['a negative version', () => db.put('k', 'v', { ifVersion: -1 })],
  ['an unknown consistency', () => db.get('k', JSON.parse('{"consistency":"most"}'))],
  ['a timeout of 0', () => db.get('k', { timeoutMs: 0 })],
  ['a timeout that is no number', () => db.get('k', { timeoutMs: Number.NaN })],
  ['a context that no read returned', () => db.put('k', 'v', JSON.parse('{"context":{"foo":1}}'))],
  ['a context of too many origins', () => db.put('k', 'v', { context: wideContext })],
  ['a scan of no entries', async () => db.scan({ limit: 0 })[Symbol.asyncIterator]().next()],
])('%s is an invalid argument', async (_what, attempt) => {
  await expect(attempt()).rejects.toMatchObject({ code: 'invalid-argument', outcome: 'failed' });
});

test('keys and values of the maximum size are allowed', async () => {
  const put = db.put('k'.repeat(limits.keyBytesMax), new Uint8Array(limits.valueBytesMax));
  await expect(put).rejects.toMatchObject({ code: 'not-running' });
});

test('`addresses` needs keys and the cluster id', async () => {
  await expect(connect({ addresses })).rejects.toMatchObject({ code: 'invalid-argument' });
  await expect(connect({ addresses: [] })).rejects.toMatchObject({ code: 'invalid-argument' });
});

test('a name that is too long is refused', async () => {
  const named = connect({ addresses, keys, clusterId: testCluster, name: 'a'.repeat(65) });
  await expect(named).rejects.toMatchObject({ code: 'invalid-argument' });
});

test('the error for an unknown cluster names it', async () => {
  await expect(connect({ home: '/nonexistent', cluster: 'lab' })).rejects.toMatchObject({
    code: 'cluster-not-found',
    message: expect.stringContaining('lab'),
    hint: expect.stringContaining('dsys up'),
  });
});
