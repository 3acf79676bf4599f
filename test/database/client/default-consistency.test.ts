// Tests which level a call uses when the client has a default.

import { afterEach, expect, it, vi } from 'vitest';
import { connect } from '../../../src/database/client/connect.ts';
import {
  chooseLevel,
  readDefaultLevel,
  withDefaultLevel,
} from '../../../src/database/client/default-consistency.ts';
import { type RecordedCall, recordedDb } from '../../../src/database/client/recording-client.ts';
import { inCluster } from './simulated.ts';

afterEach(() => vi.unstubAllEnvs());

it('prefers the option to the variable, and names the one that is invalid', async () => {
  vi.stubEnv('DSYS_CONSISTENCY', undefined);
  expect(readDefaultLevel()).toBe('quorum');
  vi.stubEnv('DSYS_CONSISTENCY', 'ALL');
  expect(readDefaultLevel()).toBe('all');
  vi.stubEnv('DSYS_CONSISTENCY', 'most');
  expect(readDefaultLevel({ consistency: 'one' })).toBe('one');
  await expect(connect()).rejects.toThrow('DSYS_CONSISTENCY is "most"');
  await expect(connect({ consistency: 'two' as never })).rejects.toThrow('consistency is "two"');
});

it.each([
  ['one', 'etcd', 'get', 'one'],
  ['one', 'etcd', 'scan', 'one'],
  ['one', 'attached', 'put', 'quorum'],
  ['all', 'etcd', 'get', 'quorum'],
  ['one', 'pbft', 'get', 'quorum'],
  ['all', 'pbft', 'put', 'quorum'],
] as const)('with the default %s on %s, %s uses %s', (level, kind, method, used) => {
  expect(chooseLevel(level, kind, method, {})).toBe(used);
});

it.each([
  ['one', 'quorum'],
  ['all', 'all'],
] as const)(
  'with the default %s, every call works and is recorded at its level',
  (level, ordered) =>
    inCluster(async (simulated, { sleep }) => {
      const calls: RecordedCall[] = [];
      const recorded = recordedDb(simulated, { client: 'c', write: (call) => calls.push(call) });
      const db = withDefaultLevel(recorded, level, 'raft');
      const levelOf = (call: Promise<unknown>) => call.then(() => calls.at(-1)?.consistency);
      expect(await levelOf(db.put('a', '1'))).toBe(level);
      expect(await levelOf(db.get('a'))).toBe(level);
      expect(await levelOf(db.del('a'))).toBe(level);
      expect(await levelOf(db.incr('b'))).toBe(ordered);
      expect(await levelOf(db.put('c', '1', { ifVersion: 0 }))).toBe(ordered);
      expect(await levelOf(db.put('c', '1', { ttlMs: 1000 }))).toBe(ordered);
      expect(await levelOf(db.get('c', { fence: await db.lock('l') }))).toBe(ordered);
      expect(await levelOf(db.get('c', { consistency: 'quorum' }))).toBe('quorum');
      expect(await levelOf(db.transaction((tx) => tx.incr('b')))).toBeUndefined();
      // A scan is recorded only if its replica has an entry.
      await sleep(500);
      expect(await levelOf(db.scan()[Symbol.asyncIterator]().next())).toBe(level);
      await expect(db.del('c', { ifVersion: 0, consistency: 'one' })).rejects.toThrow(
        'needs quorum',
      );
    }),
);
