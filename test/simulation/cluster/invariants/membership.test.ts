// The invariants of configurations and members report what violates them, and nothing else.

import { describe, expect, test } from 'vitest';
import type { Ready } from '../../../../src/core/contract.ts';
import { LockTable } from '../../../../src/core/control/lock-table.ts';
import type { Configuration, Entry } from '../../../../src/core/model/configuration.ts';
import type { ControlRow } from '../../../../src/core/model/control-row.ts';
import { groupId, logIndex, type NodeId, nodeId } from '../../../../src/core/model/ids.ts';
import { Commits } from '../../../../src/simulation/cluster/invariants/commits.ts';
import {
  ConfigurationChanges,
  ConfigurationRules,
  VoterDisks,
} from '../../../../src/simulation/cluster/invariants/configurations.ts';
import { Disks } from '../../../../src/simulation/cluster/invariants/disks.ts';
import {
  DurableBeforeSent,
  RecoveryAfterCrash,
} from '../../../../src/simulation/cluster/invariants/durability.ts';
import { ElectedByVoters } from '../../../../src/simulation/cluster/invariants/elections.ts';
import {
  AddressBooks,
  ReleaseReports,
  Removals,
  ReplacedDisks,
  ReplicaDrops,
} from '../../../../src/simulation/cluster/invariants/member-rules.ts';
import type { ReplicaView } from '../../../../src/simulation/cluster/invariants/observations.ts';
import {
  memberOf,
  storageOf,
} from '../../../../src/simulation/cluster/machines/initial-cluster.ts';
import {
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

const node4 = nodeId('node4');
const voters = [node1, node2, node3];

function named(some: Partial<Configuration>): Configuration {
  return { voters, votersOutgoing: [], learners: [], ...some };
}

function change(index: number, some: Partial<Configuration>): Entry {
  const payload = { kind: 'configuration', configuration: named(some) } as const;
  return { ...entry({ index }), payload };
}

/** node1 leads with these entries, committed up to an index, and writes the last one now. */
function writes(
  log: readonly Entry[],
  options: { commit: number; held?: number; term?: number },
): void {
  const commits = new Commits();
  const disks = new Disks();
  const configurations = new ConfigurationRules(commits);
  const invariant = new ConfigurationChanges(commits, configurations, disks);
  const { commit, term = 1 } = options;
  const now = view({ role: 'leader', term, last: log.length, commit });
  const seen = replica(log, { view: now });
  const leader = machine(node1, { node: { replica: () => seen } as never });
  const birth = { before: null, now: view({}) };
  configurations.onView(leader, replica([]), birth);
  for (const each of [configurations, commits]) {
    if ('onReady' in each)
      each.onReady(leader, ready({ records: [entriesRecord(...log.slice(0, -1))] }));
    each.onView(leader, seen, { before: view({}), now });
  }
  disks.onReady(machine(node4), ready({ records: [entriesRecord(...log.slice(0, options.held))] }));
  disks.onInput(machine(node4), { kind: 'persisted', number: 1 });
  invariant.onReady(leader, ready({ records: [entriesRecord(...log.slice(-1))] }));
}

describe('configurations change one at a time (thesis, chapter 4)', () => {
  const learner = change(1, { learners: [node4] });

  test('a second change before the first is committed is a violation', () => {
    const second = change(2, { voters: [...voters, node4] });
    expect(() => writes([learner, second], { commit: 0 })).toThrow(
      'while the one at 1 was not committed',
    );
    writes([learner, second], { commit: 1 });
  });

  test('a change before the leader has committed in its own term is a violation', () => {
    const old = entry({ index: 1 });
    const own = entry({ index: 2, term: 2 });
    const early = { ...change(2, { learners: [node4] }), term: own.term };
    expect(() => writes([old, early], { commit: 1, term: 2 })).toThrow(
      'before it had committed anything in term 2',
    );
    const later = { ...change(3, { learners: [node4] }), term: own.term };
    writes([old, own, later], { commit: 2, term: 2 });
  });

  test('a change of two voters needs a joint configuration', () => {
    const swapped = change(2, { voters: [node1, node2, node4] });
    expect(() => writes([learner, swapped], { commit: 1 })).toThrow('majorities may not overlap');
    const joint = change(2, { voters: [node1, node2, node4], votersOutgoing: voters });
    writes([learner, joint], { commit: 1 });
    const left = change(3, { voters: [node1, node2, node4] });
    writes([learner, joint, left], { commit: 2 });
    const another = change(3, { voters: [node1, node4] });
    expect(() => writes([learner, joint, another], { commit: 2 })).toThrow('may not overlap');
  });

  test('a new voter was a learner, and has stored the entry that made it one', () => {
    const stranger = change(2, { voters: [...voters, node4] });
    expect(() => writes([entry({ index: 1 }), stranger], { commit: 1 })).toThrow(
      'the new voter node4 was no learner',
    );
    const promoted = change(2, { voters: [...voters, node4] });
    expect(() => writes([learner, promoted], { commit: 1, held: 0 })).toThrow(
      'the new voter node4 has the log only up to 0',
    );
  });
});

describe('a leader is elected by voters', () => {
  const removals = {
    isRemoved: (storage: string) => storage === storageOf(node3),
  } as unknown as Removals;

  function elects(yes: readonly NodeId[], configuration: Partial<Configuration>): void {
    const commits = new Commits();
    const configurations = new ConfigurationRules(commits);
    const voterDisks = new VoterDisks(configurations, new Disks());
    const invariant = new ElectedByVoters({ configurations, voterDisks, removals });
    const birth = view({ configuration });
    configurations.onView(machine(node1), replica([]), { before: null, now: birth });
    for (const name of yes) {
      invariant.onReady(machine(name), ready({ sent: [[node1, vote({ term: 2 })]] }));
    }
    const before = view({ role: 'candidate', term: 2, configuration });
    const now = view({ role: 'leader', term: 2, configuration });
    invariant.onView(machine(node1), replica([]), { before, now });
  }

  test('it needs a majority of every set of voters', () => {
    elects([node2], {});
    elects([node2], { voters: [node1, node2], votersOutgoing: [node1, node2, node4] });
    expect(() => elects([], {})).toThrow('only node1 of node1, node2, node3 voted for it');
    expect(() => elects([node2], { votersOutgoing: [node3, node4] })).toThrow('only none of');
  });

  test('learners, removed disks and candidates that are no voters do not count', () => {
    const learners = { voters: [node1, node2], learners: [node4] };
    expect(() => elects([node4], learners)).toThrow('only node1 of node1, node2');
    expect(() => elects([node3], {})).toThrow('only node1 of');
    expect(() => elects([node2], { voters: [node2, node3, node4] })).toThrow('only node2 of');
  });
});

describe('a leader counts disks, not names (decision 008)', () => {
  const ofBirth = voters.map((node) => memberOf(node));
  const withNewDisk = [...ofBirth.slice(0, 2), memberOf(node3, { generation: 2 })];

  function learns(options: { isLeader?: boolean; configuration?: Partial<Configuration> }): void {
    const { isLeader = true, configuration = {} } = options;
    const raft = { isLeader, term: 3, configuration: named({ voters, ...configuration }) };
    const leader = machine(node1, {
      membersAtStart: ofBirth,
      node: { replica: () => ({ raft }) } as never,
    });
    const invariant = new ReplacedDisks(1);
    invariant.onStart(leader);
    const books = [ofBirth.slice(0, 2), withNewDisk];
    for (const members of books) {
      invariant.onReady(leader, { ...ready({}), addressBook: { members, removed: [] } });
    }
  }

  test('a leader that continues after a voter got another disk is a violation', () => {
    expect(() => learns({})).toThrow('knows that its voter node3 has another disk now');
  });

  test('a leader that steps down, or whose configuration lacks the node, is allowed', () => {
    learns({ isLeader: false });
    learns({ configuration: { voters: [node1, node2] } });
  });
});

describe('a member is released by each group', () => {
  const row = (some: Partial<ControlRow>): ReplicaView => ({
    ...replica([]),
    group: groupId(0),
    appliedIndex: logIndex(5),
    machine: {
      kind: 'control',
      control: {
        row: { members: [memberOf(node3)], departures: [], removed: [], ...some } as never,
        locks: new LockTable(),
      },
    },
  });
  const nothing = { before: null, now: view({}) };

  function removalsAfter(log: readonly Entry[]): Removals {
    const commits = new Commits();
    const configurations = new ConfigurationRules(commits);
    configurations.onView(machine(node1), replica([]), nothing);
    const now = view({ commit: log.length });
    commits.onView(machine(node1), replica(log, { view: now }), { before: view({}), now });
    return new Removals(configurations, 1);
  }

  test('not while the committed configuration has the member', () => {
    const departures = [{ node: node3, how: 'leaving', epoch: 2, groups: [groupId(0)] }] as const;
    expect(() => removalsAfter([]).onView(machine(node1), row({ departures }), nothing)).toThrow(
      'group 1: according to node1, node3 is released',
    );
    const removals = removalsAfter([change(1, { voters: [node1, node2] })]);
    removals.onView(machine(node1), row({ departures }), nothing);
    expect(removals.wasDeclaredLost(storageOf(node3))).toBe(false);
  });

  test('lost and removed disks are known', () => {
    const removals = removalsAfter([change(1, { voters: [node1, node2] })]);
    const departures = [{ node: node3, how: 'lost', epoch: 2, groups: [groupId(0)] }] as const;
    removals.onView(machine(node1), row({ departures }), nothing);
    expect(removals.wasDeclaredLost(storageOf(node3))).toBe(true);
    const later = {
      ...row({ removed: [memberOf(node3)], members: [] }),
      appliedIndex: logIndex(6),
    };
    removals.onView(machine(node1), later, nothing);
    expect(removals.isRemoved(storageOf(node3))).toBe(true);
  });
});

describe('a release is reported', () => {
  const report = { kind: 'report-released', node: node3, groups: [group], epoch: 5 } as const;
  const departures = [{ node: node3, how: 'leaving', epoch: 5, groups: [group] }];
  const control = (role: 'leader' | 'follower'): ReplicaView => ({
    ...replica([], { view: view({ role }) }),
    machine: { kind: 'control', control: { row: { departures } as never, locks: new LockTable() } },
  });
  const without = change(1, { voters: [node1, node2], epoch: 5 });

  function says(log: readonly Entry[], options: { commit: number; said: Partial<Ready> }): void {
    const commits = new Commits();
    const configurations = new ConfigurationRules(commits);
    configurations.onView(machine(node1), replica([]), { before: null, now: view({}) });
    const now = view({ role: 'leader', last: log.length, commit: options.commit });
    commits.onView(machine(node1), replica(log, { view: now }), { before: view({}), now });
    const reporter = machine(node1, { node: { replica: () => control('leader') } as never });
    new ReleaseReports(configurations).onReady(reporter, { ...ready({}), ...options.said });
  }

  const sent = {
    messages: [{ to: node2, lane: 'raft', message: report }],
  } satisfies Partial<Ready>;

  test('when the configuration without it is committed, not when it is written', () => {
    says([without], { commit: 1, said: sent });
    expect(() => says([without], { commit: 0, said: sent })).toThrow(
      'group 1: node1 reports that node3 is released',
    );
    const written = {
      ...entry({ index: 1 }),
      payload: {
        kind: 'command',
        command: { kind: 'groups-released', node: node3, groups: [group] },
      },
    } as const;
    const records = [{ kind: 'entries', group: groupId(0), entries: [written] }] as const;
    const itself = { persist: ready({ records }).persist };
    says([without], { commit: 1, said: itself });
    expect(() => says([without], { commit: 0, said: itself })).toThrow('is released');
  });

  test('and may be passed on after a later member with that name has begun to leave', () => {
    const messages = [{ to: node2, lane: 'raft', message: { ...report, epoch: 3 } }] as const;
    expect(() => says([without], { commit: 0, said: { messages } })).not.toThrow();
  });

  test('not for a configuration from before the member began to leave', () => {
    const older = change(1, { voters: [node1, node2], epoch: 4 });
    expect(() => says([older], { commit: 1, said: sent })).toThrow(
      'since it began to leave (epoch 5)',
    );
  });
});

describe('a dropped replica', () => {
  const dropped = (life: number): Ready => {
    const promise = recovered({ term: 3, votedFor: node2 }).hardState;
    const drop = { group, life, hardState: promise };
    const { persist, ...others } = ready({ records: [{ kind: 'group-dropped', ...drop }] });
    return { ...others, persist: persist && { ...persist, drops: [drop] } };
  };
  const holding = (): Disks => {
    const disks = new Disks();
    const write = { kind: 'tentative', group, write: tentative(1) } as const;
    const records = [hardState(3, node2), entriesRecord(entry({ index: 1, term: 3 })), write];
    disks.onReady(machine(node1), ready({ records }));
    disks.onInput(machine(node1), { kind: 'persisted', number: 1 });
    return disks;
  };
  const found = (some: Parameters<typeof recovered>[0]) => ({ groups: [recovered(some)] });

  test('keeps only its term and vote', () => {
    const disks = holding();
    const keeps = new RecoveryAfterCrash(disks);
    const kept = { term: 3, votedFor: node2 };
    expect(() => keeps.onStart(machine(node1), found(kept))).toThrow('expected index 1');
    disks.onReady(machine(node1), dropped(1));
    keeps.onStart(machine(node1), found({ ...kept, life: 1 }));
    expect(() => keeps.onStart(machine(node1), found({ life: 1 }))).toThrow(
      'has lost durable data',
    );
    disks.onInput(machine(node1), { kind: 'persisted', number: 1 });
    expect(() => keeps.onStart(machine(node1), found(kept))).toThrow('life 1, found 0');
  });

  test('does not count for commits', () => {
    const disks = new Disks();
    const commits = new Commits();
    const configurations = new ConfigurationRules(commits);
    configurations.onView(machine(node1), replica([]), { before: null, now: view({}) });
    const voterDisks = new VoterDisks(configurations, disks);
    new DurableBeforeSent({ disks, commits, configurations, voterDisks });
    const records = [entriesRecord(entry({ index: 1 }))];
    for (const name of [node1, node2]) {
      disks.onReady(machine(name), ready({ records }));
      disks.onInput(machine(name), { kind: 'persisted', number: 1 });
    }
    disks.onReady(machine(node2), dropped(1));
    disks.onInput(machine(node2), { kind: 'persisted', number: 1 });
    const now = view({ role: 'leader', commit: 1 });
    const seen = replica([entry({ index: 1 })], { view: now });
    expect(() => commits.onView(machine(node1), seen, { before: view({}), now })).toThrow(
      'which was durable only on node1 of node1, node2, node3',
    );
  });
});

describe('a replica is dropped', () => {
  interface Life {
    readonly committed: readonly Entry[];
    /** Where configurations stand in its log, in turn: that name it, and that do not. */
    readonly seen: number;
    readonly excludedAt?: number;
  }

  /** The birth names three. `name` has seen configurations, and drops its replica. */
  function drops(name: NodeId, options: Life): void {
    const commits = new Commits();
    const configurations = new ConfigurationRules(commits);
    const invariant = new ReplicaDrops(configurations);
    configurations.onView(machine(node1), replica([]), { before: null, now: view({}) });
    for (const { index, payload } of options.committed) {
      if (payload.kind !== 'configuration') throw new Error('a change was meant');
      configurations.committed(group).push({ index, configuration: payload.configuration });
    }
    const looks = (index: number, some: readonly NodeId[]): void => {
      const now = view({ configurationIndex: index, configuration: named({ voters: some }) });
      invariant.onView(machine(name), replica([]), { before: null, now });
    };
    looks(options.seen, [...voters, name]);
    if (options.excludedAt !== undefined) looks(options.excludedAt, [node2, node3]);
    const { hardState: promise } = recovered({});
    const { persist, ...others } = ready({ records: [] });
    const dropped = [{ group, life: 1, hardState: promise }];
    invariant.onReady(machine(name), {
      ...others,
      persist: persist && { ...persist, drops: dropped },
    });
  }
  const without = change(5, { voters: [node2, node3, node4] });

  test('after a configuration without its node is committed', () => {
    drops(node1, { seen: 4, committed: [without] });
    expect(() => drops(node1, { seen: 6, committed: [without] })).toThrow('at 6 or after');
    expect(() => drops(node4, { seen: 5, committed: [without] })).toThrow('at 5 or after');
  });

  test('when its log starts with a state after that configuration', () => {
    drops(node1, { seen: 4, excludedAt: 7, committed: [without] });
    expect(() => drops(node1, { seen: 6, excludedAt: 7, committed: [without] })).toThrow('at 6');
  });

  test('when it was never a member, because the leader that added it was deposed', () => {
    drops(node4, { seen: 0, committed: [] });
    expect(() => drops(node1, { seen: 0, committed: [] })).toThrow('at 0 or after');
    expect(() => drops(node4, { seen: 2, committed: [] })).toThrow('at 2 or after');
  });
});

test('AddressBooks has the last address book of each node', () => {
  const books = new AddressBooks();
  expect(books.of(machine(node1))).toBeNull();
  const addressBook = { members: [memberOf(node1), memberOf(node4)], removed: [] };
  books.onReady(machine(node1), { ...ready({}), addressBook });
  expect(books.of(machine(node1))).toEqual([storageOf(node1), storageOf(node4)]);
  books.onStart(machine(node1));
  expect(books.of(machine(node1))).toBeNull();
});
