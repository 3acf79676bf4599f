// When the power cuts of a run have tested a server, and when its data was out of their reach.

import { expect, test } from 'vitest';
import type { Service } from '../../../src/foundation/wire/server-facts.ts';
import { describePowerCuts } from '../../../src/harness/servers/launcher/cut-evidence.ts';

const services = [
  { name: 'db', count: 2 },
  { name: 'queue', count: 1 },
] as Service[];

function cut(node: string, loss: object = {}) {
  const nothing = {
    droppedBytes: 0,
    droppedByFile: {},
    outsideFiles: [],
    mappedFiles: [],
    renamedFiles: [],
    hasWritten: true,
    hasSynced: false,
    syncCount: 0,
  };
  return { node, detail: { ...nothing, ...loss } };
}

const dropped = { droppedBytes: 9, droppedByFile: { log: 1, wal: 8 } };

test.each([
  ['one node has synced', [cut('db1', { hasSynced: true }), cut('db2')], null],
  ['a replica can have brought the bytes back', [cut('db1', dropped)], null],
  ['a cut of one replica has dropped nothing', [cut('db1')], /^db synced no file/],
  ['all nodes have lost bytes', [cut('db1', dropped), cut('db2', dropped)], /^db synced no/],
  ['nothing was written', [cut('db1', { hasWritten: false })], /^no server wrote/],
])('the doubt when %s', (_, events, doubt) => {
  expect(describePowerCuts(services, events, () => ['wal'], 0).doubt).toEqual(
    doubt && expect.stringMatching(doubt),
  );
});

test('a service that never syncs is named, also if another one has been tested', () => {
  const events = [cut('db1', { hasSynced: true }), cut('queue1', dropped)];
  expect(describePowerCuts(services, events, () => ['wal'], 0)).toEqual({
    doubt: null,
    warnings: [
      expect.stringContaining('dropped 9 unsynced bytes of wal, log;'),
      expect.stringMatching(/^queue synced no file/),
    ],
  });
});

test('files that only a rename has kept are named', () => {
  const events = [cut('db1', { hasSynced: true, renamedFiles: ['data.json'] })];
  expect(describePowerCuts(services, events, () => ['wal'], 0).warnings[1]).toContain(
    'without a sync: data.json;',
  );
});

test.each(['mappedFiles', 'renamedFiles', 'outsideFiles'])(
  '%s are a doubt unless the keys are only in other files',
  (kind) => {
    const events = [cut('db1', { hasSynced: true, [kind]: ['table'] })];
    const doubtWith = (...files: string[]) =>
      describePowerCuts(services, events, () => files, 0).doubt;
    expect(doubtWith('wal')).toBeNull();
    expect(doubtWith('wal', 'table')).toMatch(/hold the workload's writes: table \(/);
    expect(doubtWith()).toMatch(/^no file .* spared table \(/);
  },
);

test.each([
  [3, null],
  [4, expect.stringContaining('more writes in a row (4) than they made syncs (3)')],
])('three syncs before the first cut, for %d writes in a row', (writes, doubt) => {
  const synced = (node: string, syncCount: number) => cut(node, { hasSynced: true, syncCount });
  const events = [synced('db1', 1), synced('db2', 2), synced('db1', 50)];
  expect(describePowerCuts(services, events, () => ['wal'], writes).doubt).toEqual(doubt);
});
