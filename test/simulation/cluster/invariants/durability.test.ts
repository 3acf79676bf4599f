// The invariants of durability report what violates them, and nothing else.

import { describe, expect, test } from 'vitest';
import type { LogRecord } from '../../../../src/core/model/records.ts';
import { Commits } from '../../../../src/simulation/cluster/invariants/commits.ts';
import {
  ConfigurationRules,
  VoterDisks,
} from '../../../../src/simulation/cluster/invariants/configurations.ts';
import { Disks } from '../../../../src/simulation/cluster/invariants/disks.ts';
import {
  DurableBeforeSent,
  RecoveryAfterCrash,
} from '../../../../src/simulation/cluster/invariants/durability.ts';
import {
  appended,
  entriesRecord,
  entry,
  group,
  hardState,
  machine,
  node1,
  node2,
  node3,
  ready,
  recovered,
  replica,
  tentative,
  view,
  vote,
} from './planted.ts';

const persisted = { kind: 'persisted', number: 1 } as const;

function diskOf(records: readonly LogRecord[], options: { durable: boolean }) {
  const disks = new Disks();
  const commits = new Commits();
  const configurations = new ConfigurationRules(commits);
  const voterDisks = new VoterDisks(configurations, disks);
  const sends = new DurableBeforeSent({ disks, commits, configurations, voterDisks });
  configurations.onView(machine(node1), replica([]), { before: null, now: view({}) });
  disks.onReady(machine(node1), ready({ records }));
  if (options.durable) disks.onInput(machine(node1), persisted);
  return { disks, commits, sends, keeps: new RecoveryAfterCrash(disks) };
}

describe('messages are sent after what they promise is durable (figure 2)', () => {
  const promises = [
    ['vote', [hardState(2, node2)], vote({ term: 2 }), 'term 2'],
    ['appended', [entriesRecord(entry({ index: 1 }))], appended(0, 1), 'index 1'],
  ] as const;

  test.each(promises)(
    '%s before its records are durable is a violation',
    (_, records, sent, what) => {
      const { sends } = diskOf(records, { durable: false });
      expect(() => sends.onReady(machine(node1), ready({ sent: [[node2, sent]] }))).toThrow(
        `before ${what} was durable`,
      );
    },
  );

  test.each(promises)('%s after its records are durable is right', (_, records, sent) => {
    const { sends } = diskOf(records, { durable: true });
    sends.onReady(machine(node1), ready({ sent: [[node2, sent]] }));
  });

  test('a vote that is not durable is a violation, a pre-vote is not', () => {
    const { sends } = diskOf([hardState(2, node2)], { durable: true });
    expect(() =>
      sends.onReady(machine(node1), ready({ sent: [[node3, vote({ term: 2 })]] })),
    ).toThrow('before its vote in term 2 was durable');
    sends.onReady(machine(node1), ready({ sent: [[node3, vote({ term: 9, pre: true })]] }));
  });

  test('an entry that is committed without a majority of disks is a violation', () => {
    const { commits } = diskOf([entriesRecord(entry({ index: 1 }))], { durable: true });
    const change = { before: null, now: view({ commit: 1 }) };
    expect(() => commits.onView(machine(node1), replica([1]), change)).toThrow(
      'which was durable only on node1 of node1, node2, node3',
    );
  });

  test('an entry that is committed on a majority of disks is allowed', () => {
    const { commits, disks } = diskOf([entriesRecord(entry({ index: 1 }))], { durable: true });
    disks.onReady(machine(node2), ready({ records: [entriesRecord(entry({ index: 1 }))] }));
    disks.onInput(machine(node2), persisted);
    commits.onView(machine(node1), replica([1]), { before: null, now: view({ commit: 1 }) });
  });
});

describe('durable data survives a crash', () => {
  const records: readonly LogRecord[] = [
    hardState(2, node2),
    entriesRecord(entry({ index: 1 }), entry({ index: 2, term: 2 })),
    { kind: 'tentative', group, write: tentative(1) },
  ];
  const all = {
    term: 2,
    votedFor: node2,
    entries: [entry({ index: 1 }), entry({ index: 2, term: 2 })],
    tentative: [tentative(1)],
  };
  const losses = [
    ['term', { ...all, term: 1 }, 'term 2, found 1'],
    ['vote', { ...all, votedFor: null }, 'the vote for node2 in term 2, found none'],
    ['entry', { ...all, entries: [entry({ index: 1 })] }, 'index 2 of term 2, found none'],
    ['one', { ...all, tentative: [] }, 'expected the write node1#1:1 of k at `one`, found none'],
  ] as const;

  test.each(losses)('a lost %s is a violation', (_, found, why) => {
    const { keeps } = diskOf(records, { durable: true });
    expect(() => keeps.onStart(machine(node1), { groups: [recovered(found)] })).toThrow(why);
  });

  test('finding everything is allowed; so is finding nothing, if nothing was durable', () => {
    diskOf(records, { durable: true }).keeps.onStart(machine(node1), { groups: [recovered(all)] });
    diskOf(records, { durable: false }).keeps.onStart(machine(node1), { groups: [recovered({})] });
    diskOf(records, { durable: false }).keeps.onStart(machine(node1), { groups: [recovered(all)] });
  });

  test('entries that the saved state includes may be missing from the log', () => {
    const { keeps } = diskOf(records, { durable: true });
    const groups = [recovered({ ...all, entries: [], start: 2, point: 2 })];
    keeps.onStart(machine(node1), { groups });
  });

  test('a start with a disk that has lost data is a violation', () => {
    const { keeps } = diskOf([], { durable: true });
    expect(() => keeps.onStart(machine(node1, { diskSurvived: false }), { groups: [] })).toThrow(
      'although its disk has lost data',
    );
  });

  test('a refused start with an intact disk is a violation', () => {
    const { keeps } = diskOf([], { durable: true });
    const refusal = 'storage-corrupt';
    expect(() => keeps.onStartRefused(machine(node1, { refusal }))).toThrow(
      'node1 refused to start (storage-corrupt), although its disk is intact',
    );
    keeps.onStartRefused(machine(node1, { refusal, diskSurvived: false }));
    keeps.onStartRefused(machine(node1, { refusal: 'disk-full' }));
  });
});
