// The invariants of responses and merges report what violates them, and nothing else.

import { describe, expect, test } from 'vitest';
import type { ItemRow } from '../../../../src/core/model/applied-state.ts';
import type { Entry } from '../../../../src/core/model/configuration.ts';
import { connectionId, term, type Version } from '../../../../src/core/model/ids.ts';
import type { Result } from '../../../../src/core/model/operation.ts';
import { Commits } from '../../../../src/simulation/cluster/invariants/commits.ts';
import { Disks } from '../../../../src/simulation/cluster/invariants/disks.ts';
import {
  ForeignFrames,
  foreignTermMin,
} from '../../../../src/simulation/cluster/invariants/member-rules.ts';
import { MergedOnce } from '../../../../src/simulation/cluster/invariants/merge-rules.ts';
import {
  type Invariant,
  Observations,
} from '../../../../src/simulation/cluster/invariants/observations.ts';
import {
  AcknowledgedReplicas,
  AppliedEverywhere,
  ExactlyOnce,
  FreshReads,
  ReadYourWrites,
} from '../../../../src/simulation/cluster/invariants/responses.ts';
import {
  asked,
  entry,
  group,
  heartbeat,
  item,
  machine,
  node1,
  node2,
  node3,
  put,
  ready,
  reference,
  replica,
  session,
  tentative,
  version,
  view,
  write,
  written,
} from './planted.ts';

type Written = Extract<Result, { kind: 'written' }>;

/** All entries are committed. The reference applies them; its state then has the items. */
function executed(
  make: (commits: Commits, references: ReturnType<typeof reference>) => unknown,
  log: readonly Entry[],
  items: readonly ItemRow[],
): void {
  const commits = new Commits();
  const references = reference();
  make(commits, references);
  const now = view({ commit: log.length });
  commits.onView(machine(node1), replica(log, { view: now }), { before: null, now });
  for (const each of log) references.apply(each, items);
}

/** Node1 commits and applies the log; its state then has the items. */
function applied(
  commits: Commits,
  invariant: Invariant,
  state: { log: readonly Entry[]; items: readonly ItemRow[]; hasMerged?: boolean },
): void {
  const now = view({ commit: state.log.length });
  const seen = replica(state.log, { ...state, view: now });
  commits.onView(machine(node1), seen, { before: null, now });
  invariant.onView?.(machine(node1), seen, { before: null, now });
}

describe('a write is executed once (thesis, §6.3)', () => {
  const log = [entry({ index: 1, command: write(7) }), entry({ index: 2, command: write(7) })];

  test('a repeated entry that changes a value is a violation', () => {
    const play = () => executed((...facts) => new ExactlyOnce(...facts), log, [item('k', 2)]);
    expect(play).toThrow(
      'client1/7 changed k at index 2, although it was already executed at index 1',
    );
  });

  test('a repeated entry that changes nothing is allowed', () => {
    let repeated = () => 0;
    const make = (...facts: ConstructorParameters<typeof ExactlyOnce>) => {
      const invariant = new ExactlyOnce(...facts);
      repeated = () => invariant.repeated;
    };
    executed(make, log, [item('k', 1)]);
    expect(repeated()).toBe(1);
  });

  test('two different responses are a violation, two equal ones are allowed', () => {
    const commits = new Commits();
    const invariant = new ExactlyOnce(commits);
    applied(commits, invariant, { log, items: [item('k', 1)] });
    const question = asked({ session: session(7) });
    invariant.onResponse(machine(node1), question, written(1, 4));
    invariant.onResponse(machine(node2), question, written(1, 4));
    expect(() => invariant.onResponse(machine(node3), question, written(1, 5))).toThrow(
      'node1 answered client1/7 with index 1 (4), node3 with index 1 (5)',
    );
  });

  test('an acknowledged write that is not committed is a violation', () => {
    const invariant = new ExactlyOnce(new Commits());
    const question = asked({ session: session(7) });
    expect(() => invariant.onResponse(machine(node1), question, written(1))).toThrow(
      'found nothing committed',
    );
  });
});

describe('a dot is merged once (Bayou, §4)', () => {
  const merge = (index: number, value = 'v') =>
    entry({ index, command: { kind: 'merge', write: tentative(1, value) } });

  test('a repeated merge that changes a value is a violation', () => {
    for (const [index, isWrong] of [
      [2, true],
      [1, false],
    ] as const) {
      const make = (...facts: [Commits, ReturnType<typeof reference>]) =>
        new MergedOnce(new Disks(), ...facts);
      const play = () => executed(make, [merge(1), merge(2)], [item('k', index)]);
      if (isWrong) expect(play).toThrow('node1#1:1 changed k at index 2');
      else play();
    }
  });

  test('a replica that forgets a merge is a violation', () => {
    const commits = new Commits();
    const invariant = new MergedOnce(new Disks(), commits);
    const forgetful = { log: [merge(1)], items: [item('k', 1)], hasMerged: false };
    expect(() => applied(commits, invariant, forgetful)).toThrow(
      'does not know node1#1:1, which was merged at index 1',
    );
  });

  test('a dot for two writes is a violation', () => {
    const commits = new Commits();
    const invariant = new MergedOnce(new Disks(), commits);
    const log = [merge(1, 'v'), merge(2, 'w')];
    expect(() => applied(commits, invariant, { log, items: [] })).toThrow('the dot node1#1:1');
  });

  test('an acknowledgment is allowed only after the journal is durable', () => {
    const disks = new Disks();
    const invariant = new MergedOnce(disks, new Commits());
    const { hlc } = tentative(1);
    const result: Result = {
      kind: 'written',
      version: { ...version(0), hlc },
      acks: [node1],
      number: null,
      via: node1,
    };
    const question = asked({ operation: put('k'), consistency: 'one' });
    const records = [{ kind: 'tentative', group, write: tentative(1) }] as const;
    disks.onReady(machine(node1), ready({ records }));
    expect(() => invariant.onResponse(machine(node1), question, result)).toThrow(
      'is in no journal',
    );
    disks.onInput(machine(node1), { kind: 'persisted', number: 1 });
    invariant.onResponse(machine(node1), question, result);
    expect(invariant.acknowledged).toHaveLength(1);
  });
});

describe('reads are fresh (§8)', () => {
  const read: Result = { kind: 'read', value: null, version: null, via: node1 };
  const question = asked({ operation: { kind: 'get', key: 'k' }, committed: 9 });

  test('a state that is older than the request is a violation', () => {
    const invariant = new FreshReads(() => 8);
    expect(() => invariant.onResponse(machine(node1), question, read)).toThrow(
      'answered a read from its state at 8, although 9 was committed when it received',
    );
  });

  test('a newer state is allowed; so are reads at `one` and forwarded reads', () => {
    new FreshReads(() => 9).onResponse(machine(node1), question, read);
    const stale = new FreshReads(() => 0);
    stale.onResponse(machine(node1), { ...question, asLeader: false }, read);
    const weak = asked({ operation: { kind: 'get', key: 'k' }, consistency: 'one', committed: 9 });
    stale.onResponse(machine(node1), weak, read);
  });
});

describe('a response at `all` needs every replica', () => {
  test('a response before every replica has applied the write is a violation', () => {
    const invariant = new AppliedEverywhere();
    const question = asked({ consistency: 'all', session: session(1), asLeader: true });
    const applies = (name: typeof node1, commit: number) =>
      invariant.onView(machine(name), replica([]), { before: null, now: view({ commit }) });
    applies(node1, 3);
    applies(node2, 3);
    applies(node3, 2);
    expect(() => invariant.onResponse(machine(node1), question, written(3))).toThrow(
      'but node3 has applied only 2',
    );
    applies(node3, 3);
    invariant.onResponse(machine(node1), question, written(3));
  });
});

describe('an acknowledgment names replicas that have the write', () => {
  const holdsUpTo = (disks: Disks, name: typeof node1, count: number) => {
    const entries = Array.from({ length: count }, (_, at) => entry({ index: at + 1 }));
    disks.onReady(machine(name), ready({ records: [{ kind: 'entries', group, entries }] }));
    disks.onInput(machine(name), { kind: 'persisted', number: 1 });
  };
  const question = asked({ session: session(1), asLeader: true });

  test('a replica without the write is a violation; at `all`, so is a missing replica', () => {
    const disks = new Disks();
    const invariant = new AcknowledgedReplicas(disks);
    invariant.onView(machine(node1), replica([]), { before: null, now: view({}) });
    holdsUpTo(disks, node1, 3);
    holdsUpTo(disks, node2, 2);
    const said = (...acks: (typeof node1)[]): Result => ({ ...(written(3) as Written), acks });
    expect(() => invariant.onResponse(machine(node1), question, said(node1, node2))).toThrow(
      'but the disk of node2 ends at 2',
    );
    holdsUpTo(disks, node3, 3);
    const atAll = asked({ session: session(1), consistency: 'all', asLeader: true });
    expect(() => invariant.onResponse(machine(node1), atAll, said(node1, node3))).toThrow(
      'but there are 3 voters',
    );
    invariant.onResponse(machine(node1), question, said(node1, node3));
    invariant.onResponse(machine(node1), question, said(node1));
  });
});

describe('a read at `one` includes the writes of the same node (Bayou)', () => {
  const question = asked({ operation: { kind: 'get', key: 'k' }, consistency: 'one' });
  const read = (vector: Version['vector']): Result => {
    return { kind: 'read', value: null, version: { ...version(1), vector }, via: node1 };
  };
  const journal = () => {
    const disks = new Disks();
    const records = [{ kind: 'tentative', group, write: tentative(2) }] as const;
    disks.onReady(machine(node1), ready({ records }));
    disks.onInput(machine(node1), { kind: 'persisted', number: 1 });
    return disks;
  };

  test('a response without a write in the journal is a violation', () => {
    const invariant = new ReadYourWrites(journal(), () => false);
    const { origin } = tentative(2).dot;
    const answer = (counter: number) => () =>
      invariant.onResponse(machine(node1), question, read({ [origin]: counter }));
    expect(answer(1)).toThrow('without the write node1#1:2');
    expect(answer(2)).not.toThrow();
  });

  test('merged writes, other keys and other levels do not matter', () => {
    new ReadYourWrites(journal(), () => true).onResponse(machine(node1), question, read({}));
    const invariant = new ReadYourWrites(journal(), () => false);
    const other = asked({ operation: { kind: 'get', key: 'l' }, consistency: 'one' });
    invariant.onResponse(machine(node1), other, read({}));
    const strong = asked({ operation: { kind: 'get', key: 'k' } });
    invariant.onResponse(machine(node1), strong, read({}));
  });
});

describe('frames of other clusters are dropped', () => {
  test('a term of another cluster is a violation', () => {
    const invariant = new ForeignFrames();
    const input = (inTerm: number) =>
      ({
        kind: 'message',
        from: node2,
        message: { kind: 'group', group, message: heartbeat(inTerm) },
      }) as const;
    invariant.onInput(machine(node1), input(5));
    expect(() => invariant.onInput(machine(node1), input(foreignTermMin))).toThrow(
      'accepted heartbeat',
    );
    const now = { ...view({}), term: term(foreignTermMin) };
    expect(() => invariant.onView(machine(node1), replica([]), { before: null, now })).toThrow(
      'which must be from another cluster',
    );
  });
});

describe('Watch assigns answers to requests', () => {
  test('an invariant gets each response once, with what was committed at the time of the request', () => {
    const answers: number[] = [];
    const invariant: Invariant = {
      onResponse: (_machine, { committed }) => answers.push(committed),
    };
    let committed = 4;
    const watch = new Observations({
      partitions: 1,
      committed: () => committed,
      invariants: [invariant],
    });
    const connection = connectionId('c');
    const { request } = asked({ operation: { kind: 'get', key: 'k' } });
    watch.onStart(machine(node1), { groups: [] });
    watch.onInput(machine(node1), { kind: 'request', connection, request });
    committed = 5;
    watch.onInput(machine(node1), { kind: 'request', connection, request });
    const reply = { id: request.id, result: written(1) };
    const out = { ...ready({}), replies: [{ connection, reply }] };
    watch.onReady(machine(node1), out);
    watch.onReady(machine(node1), out);
    expect(answers).toEqual([4]);
  });
});
