// The checks of the end speak when a promise is broken, and are silent when it is kept.

import { describe, expect, test } from 'vitest';
import type { Origin } from '../../../../src/core/model/ids.ts';
import type { Result } from '../../../../src/core/model/operation.ts';
import {
  checkFailed,
  checkLastReads,
  openWorkOf,
} from '../../../../src/simulation/cluster/checks/checks.ts';
import {
  checkCounters,
  checkKeys,
  checkWeakReads,
} from '../../../../src/simulation/cluster/checks/histories.ts';
import { reachableMachines } from '../../../../src/simulation/cluster/checks/placement.ts';
import {
  ClientRecorder,
  type Recorded,
} from '../../../../src/simulation/cluster/clients/recorder.ts';
import { Commits } from '../../../../src/simulation/cluster/invariants/commits.ts';
import { Disks } from '../../../../src/simulation/cluster/invariants/disks.ts';
import { MergedOnce } from '../../../../src/simulation/cluster/invariants/merge-rules.ts';
import { ExactlyOnce } from '../../../../src/simulation/cluster/invariants/responses.ts';
import { memberOf } from '../../../../src/simulation/cluster/machines/initial-cluster.ts';
import type { Json } from '../../../../src/verification/checkers/history/json.ts';
import {
  entry,
  group,
  machine,
  node1,
  node2,
  node3,
  asked as question,
  ready,
  replica,
  session,
  view,
  write,
} from '../invariants/planted.ts';

type Asked = Parameters<ClientRecorder['begin']>[0];

const asked: Asked = {
  planned: 1,
  client: 1,
  f: 'read',
  key: 'r1',
  consistency: 'quorum',
  input: null,
  tick: 0,
};

interface Step extends Partial<Asked> {
  readonly output?: Json;
  readonly fails?: string | null;
  readonly session?: string;
  readonly open?: boolean;
}

/** One operation after the other. */
function recorded(...steps: readonly Step[]): ClientRecorder {
  const recorder = new ClientRecorder();
  for (const { output = null, fails, session = null, open = false, ...rest } of steps) {
    const one = recorder.begin({ ...asked, ...rest });
    if (open) continue;
    if (fails === undefined) recorder.succeed(one, output);
    else recorder.fail(one, { failure: fails, session });
  }
  return recorder;
}

describe('linearizability of each key', () => {
  const write1 = { f: 'write', input: 'v1' } as const;
  const write2 = { f: 'write', input: 'v2' } as const;

  test('a read that lost an acknowledged write is a violation', () => {
    const { history } = { history: recorded(write1, { f: 'read', output: null }).history() };
    expect(() => checkKeys(history)).toThrow('r1 is not linearizable');
  });

  test('a write at `one` may take effect late or never, but not before its call', () => {
    const one = { ...write2, consistency: 'one' } as const;
    checkKeys(recorded(write1, one, { output: 'v1' }, { output: 'v2' }).history());
    checkKeys(recorded(write1, one, { output: 'v1' }).history());
    const early = recorded(write1, { output: 'v2' }, one).history();
    expect(() => checkKeys(early)).toThrow('r1 is not linearizable');
  });

  test('a cas that failed for another reason than its comparison is ignored', () => {
    const cas = { f: 'cas', input: ['v1', 'v2'] } as const;
    checkKeys(recorded(write1, { ...cas, fails: 'unavailable' }, { output: 'v1' }).history());
    const compared = recorded(write1, { ...cas, fails: null }, { output: 'v1' }).history();
    expect(() => checkKeys(compared)).toThrow('r1 is not linearizable');
  });
});

describe('counters', () => {
  const add = (output: number) => ({ f: 'increment', key: 'c1', input: 2, output }) as const;
  const read = (output: string) => ({ f: 'read', key: 'c1', output }) as const;

  test('two increments with the same result are a violation', () => {
    checkKeys(recorded(add(2), add(4), read('4')).history());
    const lost = recorded(add(2), add(2), read('2')).history();
    expect(() => checkKeys(lost)).toThrow('c1 is not linearizable');
  });

  test('an increment with an unknown outcome may have happened, but only once', () => {
    const open = { ...add(0), open: true };
    checkKeys(recorded(add(2), open, read('4')).history());
    checkKeys(recorded(add(2), open, read('2')).history());
    const twice = recorded(add(2), open, read('6'));
    expect(() => checkKeys(twice.history())).toThrow('c1 is not linearizable');
    expect(() => checkCounters(twice.operations)).toThrow(
      'c1 is 6 at the end, but 2 was acknowledged, and 2 more is unknown',
    );
    checkCounters(recorded(add(2), open, read('4')).operations);
  });
});

describe('reads at `one`', () => {
  const weak = (output: string) => ({ f: 'read', consistency: 'one', output }) as const;
  const one = { f: 'write', input: 'v1', consistency: 'one' } as const;

  test('may return old values', () => {
    checkWeakReads(recorded(one, { ...one, input: 'v2' }, weak('v1')).operations);
  });

  test('must not return a value that was never written, or whose write failed', () => {
    expect(() => checkWeakReads(recorded(weak('v1'), one).operations)).toThrow(
      'which was never written',
    );
    const failed = recorded({ ...one, fails: 'overloaded' }, weak('v1'));
    expect(() => checkWeakReads(failed.operations)).toThrow('whose write had failed');
  });
});

const refusedByLog: Result = {
  kind: 'refused',
  refusal: {
    reason: 'condition-failed',
    effect: 'none',
    message: '',
    leader: null,
    replicas: [],
    reachable: [],
    missing: [],
    version: null,
    issueAfter: null,
  },
};

describe('failed writes have no effect', () => {
  const { commits, disks } = { commits: new Commits(), disks: new Disks() };
  const exactlyOnce = new ExactlyOnce(commits);
  const mergedOnce = new MergedOnce(disks, commits);
  const the = { partitions: 1, exactlyOnce, mergedOnce };
  const log = [entry({ index: 1, command: write(7) })];
  commits.onView(machine(node1), replica(log), { before: null, now: view({ commit: 1 }) });
  const failed = (seq: number, failure: string | null): readonly Recorded[] =>
    recorded({ f: 'write', input: 'v', session: `client1/${seq}`, fails: failure }).operations;

  test('a failed write in a log is a violation', () => {
    expect(() => checkFailed(failed(7, 'unavailable'), the)).toThrow(
      'client1/7 (write r1) failed (unavailable), but is at index 1',
    );
  });

  test('a failed write outside the log is allowed; so is one that the log refused', () => {
    checkFailed(failed(8, 'unavailable'), the);
    checkFailed(failed(7, null), the);
    checkFailed(failed(7, 'not-a-number'), the);
  });

  test('a failed write is allowed if the log refused an earlier attempt', () => {
    const log = [entry({ index: 1, command: write(9) })];
    const seen = new Commits();
    const the = { partitions: 1, exactlyOnce: new ExactlyOnce(seen), mergedOnce };
    seen.onView(machine(node1), replica(log), { before: null, now: view({ commit: 1 }) });
    expect(() => checkFailed(failed(9, 'overloaded'), the)).toThrow('but is at index 1');
    the.exactlyOnce.onResponse(machine(node1), question({ session: session(9) }), refusedByLog);
    checkFailed(failed(9, 'overloaded'), the);
  });

  test('a failed write at `one` in a journal is a violation', () => {
    const dot = { origin: 'node1#1' as Origin, counter: 1 };
    const value = Uint8Array.of('w'.charCodeAt(0));
    const hlc = { wallMs: 1, logical: 0 };
    const kept = { dot, key: 'r1', value, context: {}, hlc, appliedAt: entry({ index: 0 }).index };
    mergedOnce.onReady(
      machine(node1),
      ready({ records: [{ kind: 'tentative', group, write: kept }] }),
    );
    const one = {
      f: 'write',
      consistency: 'one',
      session: 'client1/9',
      fails: 'overloaded',
    } as const;
    checkFailed(recorded({ ...one, input: 'x' }).operations, the);
    expect(() => checkFailed(recorded({ ...one, input: 'w' }).operations, the)).toThrow(
      'but is in a journal',
    );
  });
});

describe('the end of a run', () => {
  test('a failed last read is a violation if all members run', () => {
    expect(openWorkOf([], 1)).toBeNull();
    const last = recorded({ planned: -1, fails: 'no-answer' }).operations;
    expect(() => checkLastReads([machine(node1)], last)).toThrow('the last read of r1 at quorum');
    checkLastReads([machine(node1, { state: 'refused' })], last);
  });

  test('also waits for a removed node that knew no current member when it started', () => {
    const control = {
      ...replica([]),
      machine: { kind: 'control', control: { row: { members: [memberOf(node1)] } as never } },
    } as const;
    const replicaOf = (number: number) => (number === 0 ? control : undefined);
    const member = machine(node1, { node: { replica: replicaOf } as never });
    const told = machine(node2, { isMember: false, membersAtStart: [memberOf(node1)] });
    const lonely = machine(node3, { isMember: false, membersAtStart: [memberOf(node3)] });
    const machines = [member, told, lonely];
    expect(reachableMachines({ machines, partitions: 1 })).toEqual(machines);
  });

  test('does not wait for a removed node whose name has had another disk since', () => {
    const old = memberOf(node2);
    const later = memberOf(node2, { generation: 2 });
    const reachableAfter = (removed: readonly unknown[]) => {
      const row = { members: [memberOf(node1)], removed } as never;
      const control = { ...replica([]), machine: { kind: 'control', control: { row } } } as const;
      const member = machine(node1, { node: { replica: () => control } as never });
      const facts = {
        isMember: false,
        storageId: old.storageId,
        membersAtStart: [memberOf(node1)],
      };
      return reachableMachines({ machines: [member, machine(node2, facts)], partitions: 0 }).length;
    };
    expect([reachableAfter([old]), reachableAfter([old, later])]).toEqual([2, 1]);
  });
});
