// Tests which replica a rescue takes, and what it recovers from it.

import { expect, test } from 'vitest';
import { resolverWith } from '../../../src/core/data/merges.ts';
import { Partition } from '../../../src/core/data/partition.ts';
import type { DataCommand } from '../../../src/core/model/command.ts';
import { groupId, logIndex, nodeId, term } from '../../../src/core/model/ids.ts';
import type { SurvivingReplica } from '../../../src/core/rescue/partition.ts';
import { rescue } from '../../../src/core/rescue/rescue.ts';
import { hashText } from '../../../src/foundation/wire/key-hash.ts';
import {
  at,
  bytes,
  delRange,
  put,
  rowsOf,
  Script,
  session,
  tentative,
  text,
} from '../data/script.ts';
import { memberOf } from '../node/world.ts';

const group = groupId(1);
const other = groupId(2);
const bootstrap = {
  members: ['a', 'b'].map((name) => memberOf(nodeId(name), name)),
  settings: { replicationFactor: 2, partitions: 2, resolver: 'lww', deadNodeTimeoutMs: 1 },
  featureLevel: 1,
} as const;

function replica(name: string, lastTerm: number, lastIndex: number): SurvivingReplica {
  const start = { term: term(lastTerm), index: logIndex(lastIndex) };
  const empty = {
    rows: [],
    tombstones: [],
    rangeKeys: [],
    entries: [],
    tentative: [],
    find: () => null,
  };
  return { ...empty, node: nodeId(name), group, start, point: null };
}

test.each([
  ['a later term wins over a longer log', replica('a', 2, 5), replica('b', 1, 9)],
  ['the longer log wins within a term', replica('a', 2, 6), replica('b', 2, 5)],
])('%s (Raft paper, section 5.4.1)', (_, newer, older) => {
  expect(rescue([newer, older], bootstrap, hashText).partitions.get(group)?.replica).toBe(newer);
  expect(rescue([older, newer], bootstrap, hashText).partitions.get(group)?.replica).toBe(newer);
});

function withLog(command: DataCommand, id = group): SurvivingReplica {
  const payload = { kind: 'command', command } as const;
  const entries = [{ index: logIndex(1), term: term(1), payload, size: 1 }];
  return { ...replica('a', 0, 0), group: id, entries };
}

test('of two logs that end alike, the one that reaches further back wins', () => {
  const whole = withLog({ kind: 'forget', txns: [] });
  expect(rescue([replica('b', 1, 1), whole], bootstrap, hashText).gaps.hasWholeLogs).toBe(true);
});

function rescueFrom(...replicas: SurvivingReplica[]) {
  const { partitions, gaps } = rescue(replicas, bootstrap, hashText);
  const entries = [...partitions.values()].flatMap((partition) => [...partition.loadedEntries()]);
  return { ...gaps, entries, keys: entries.map(({ key }) => key) };
}

const hlc = at(2000);
const txn = session('client', 1);
const atOne = (from: string) => tentative({ from, counter: 1, value: from, hlc });
const writing = (key: string) => {
  const part = { reads: [], writes: [{ key, value: bytes('new'), ttlMs: 0 }], fences: [] };
  return { txn, part, wallMs: 0, hlc };
};
const committed = withLog({ kind: 'commit', others: [other], ...writing('x') });

test('applies the log after the stored state', () => {
  const logged = withLog({ kind: 'write', operation: put('k', 'new'), session: txn, hlc });
  expect(rescueFrom(logged).keys).toEqual(['k']);
});

test('merges the journal of a replica with an older log', () => {
  const older = { ...replica('b', 1, 1), tentative: [atOne('b#1')] };
  expect(rescueFrom(replica('a', 1, 2), older).keys).toEqual(['k']);
});

test('finishes a committed transaction', () => {
  const prepared = withLog({ kind: 'prepare', anchor: group, ...writing('y') }, other);
  expect(rescueFrom(committed, prepared)).toMatchObject({
    keys: ['x', 'y'],
    partialTransactions: [],
  });
});

test('names a committed transaction that a surviving log lacks', () => {
  const { partialTransactions } = rescueFrom(committed, { ...replica('a', 1, 1), group: other });
  expect(partialTransactions).toMatchObject([{ keys: ['x'], missing: [other] }]);
});

test('deletes the stored keys of a range, which the log does not name', () => {
  const script = new Script();
  for (const key of ['k1', 'k2']) script.write(put(key, 'old'));
  const stored = rowsOf(script.partition).filter((row) => row.kind === 'item');
  const logged = withLog({
    kind: 'write',
    operation: delRange('k', { limit: 1 }),
    session: txn,
    hlc,
  });
  const find = (key: string) => stored.find((row) => row.key === key) ?? null;
  const { partitions } = rescue(
    [{ ...logged, rangeKeys: ['k1', 'k2'], find }],
    bootstrap,
    hashText,
  );
  const values = ['k1', 'k2'].map((key) => text(partitions.get(group)?.state.read(key)?.value));
  expect(values).toEqual([null, 'old']);
});

test('keeps the siblings of a stored key', () => {
  const script = new Script(new Partition({ group, resolver: resolverWith({ k: 'siblings' }) }));
  for (const from of ['a#1', 'b#1']) script.merge(atOne(from));
  const stored = rowsOf(script.partition);
  const rows = stored.filter((row) => row.kind !== 'item');
  const find = () => stored.find((row) => row.kind === 'item') ?? null;
  const [entry] = rescueFrom({ ...replica('a', 1, 2), rows, find }).entries;
  expect([entry?.value, ...(entry?.siblings ?? [])].map(text)).toEqual(['b#1', 'a#1']);
});
