// The coordinator as a machine: what it does when votes, outcomes and time arrive.

import { beforeEach, describe, expect, it } from 'vitest';
import { type GroupId, groupId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import {
  because,
  type GroupPart,
  type Part,
  type ReadValue,
} from '../../../src/core/model/transaction.ts';
import { Coordinator, Participant } from '../../../src/core/transactions/coordinator.ts';
import { bytes, session } from '../data/script.ts';

const g1 = groupId(1);
const g2 = groupId(2);
const g3 = groupId(3);
const txn = session('a', 1);
const writing: Part = {
  reads: [],
  writes: [{ key: 'k', value: bytes('v'), ttlMs: 0 }],
  fences: [],
};
const reading: Part = { reads: [{ key: 'k', version: null }], writes: [], fences: [] };
const parts = (part: Part, ...groups: GroupId[]): GroupPart[] =>
  groups.map((group) => ({ group, part }));

let did: string[];
let canPropose: boolean;
let isLocked: boolean;
let own: ReadValue[];
let coordinator: Coordinator;

beforeEach(() => {
  did = [];
  canPropose = true;
  isLocked = false;
  own = [];
  const proposes = (what: string) => {
    if (canPropose) did.push(what);
    return canPropose;
  };
  coordinator = new Coordinator({
    prepare: (group) => did.push(`prepare ${group}`),
    resolve: (group, _, outcome) => did.push(`tell ${group} ${outcome}`),
    commit: (_, __, others) => proposes(`commit with ${others.join()}`),
    abort: (_, why) => proposes(`abort ${why.reason}`),
    forget: (txns) => proposes(`forget ${txns.length}`),
    isLocked: () => isLocked,
    valuesOf: () => own,
    isReachable: (group) => group !== g2,
  });
});

const vote = (group: GroupId, no: Parameters<typeof because>[0] | null = null) =>
  coordinator.onVoted({
    kind: 'voted',
    txn,
    group,
    no: no === null ? null : because(no),
    values: [],
  });
const take = () => did.splice(0);

describe('a coordinator', () => {
  it('commits a transaction of one partition at once', () => {
    coordinator.begin(txn, parts(writing, g1));
    expect(take()).toEqual(['commit with ']);
  });

  it('aborts a transaction whose concurrent values would not fit into its response', () => {
    const value = new Uint8Array(limits.valueBytesMax);
    const siblings = Array.from({ length: limits.siblingsMax - 1 }, () => value);
    own = ['a', 'b'].map((key) => ({ key, value: null, version: null, siblings }));
    coordinator.begin(txn, parts(writing, g1));
    expect(take()).toEqual(['abort too-large']);
  });

  it('asks all others first, tells them the outcome, and forgets when they have carried it out', () => {
    coordinator.begin(txn, parts(writing, g1, g2, g3));
    expect(take()).toEqual(['prepare 2', 'prepare 3']);
    vote(g2);
    expect(take()).toEqual([]);
    vote(g3);
    expect(take()).toEqual(['commit with 2,3']);
    coordinator.onDecided(txn, 'committed');
    expect(take()).toEqual(['tell 2 committed', 'tell 3 committed']);
    coordinator.onResolved(txn, g2);
    coordinator.tick(limits.transactionRepeatTicks);
    expect(take()).toEqual(['tell 3 committed']);
    coordinator.onResolved(txn, g3);
    coordinator.tick(1);
    expect(take()).toEqual(['forget 1']);
    expect(coordinator.isIdle).toBe(true);
  });

  it('aborts after a no, and tells that only once', () => {
    coordinator.begin(txn, parts(writing, g1, g2, g3));
    vote(g2, 'changed');
    vote(g3);
    expect(take()).toEqual(['prepare 2', 'prepare 3', 'abort changed']);
    coordinator.onDecided(txn, 'aborted');
    expect(take()).toEqual(['tell 2 aborted', 'tell 3 aborted']);
    coordinator.tick(1000);
    expect(take()).toEqual([]);
    expect(coordinator.isIdle).toBe(true);
  });

  it('waits longer for the vote of a partition that it can reach, but not forever', () => {
    coordinator.begin(txn, parts(writing, g1, g3));
    coordinator.tick(limits.transactionTicksMax - 1);
    expect(take()).not.toContain('abort timeout');
    coordinator.tick(1);
    expect(take()).toEqual(['abort timeout']);
  });

  it('repeats questions to an unreachable partition, and gives up after half a second', () => {
    coordinator.begin(txn, parts(writing, g1, g2));
    take();
    for (let tick = 1; tick < limits.transactionTicks; tick++) coordinator.tick(1);
    expect(take()).toEqual(Array.from({ length: 4 }, () => 'prepare 2'));
    coordinator.tick(1);
    expect(take()).toEqual(['abort timeout']);
  });

  it('joins a repeated transaction with the first', () => {
    coordinator.begin(txn, parts(writing, g1, g2));
    coordinator.begin(txn, parts(writing, g1, g2));
    expect(take()).toEqual(['prepare 2']);
  });

  it('waits with a snapshot for the locks of writers, instead of giving up', () => {
    isLocked = true;
    coordinator.begin(txn, parts(reading, g1, g2));
    vote(g2, 'locked');
    expect(take()).toEqual(['prepare 2']);
    coordinator.tick(1);
    expect(take()).toEqual(['prepare 2']);
    vote(g2);
    coordinator.tick(1);
    expect(take()).toEqual([]);
    isLocked = false;
    coordinator.tick(1);
    expect(take()).toEqual(['commit with 2']);
  });

  it('proposes again when the log was full', () => {
    canPropose = false;
    coordinator.begin(txn, parts(writing, g1));
    canPropose = true;
    coordinator.tick(1);
    expect(take()).toEqual(['commit with ']);
  });

  it('continues what an earlier leader has left', () => {
    coordinator.onDecided(txn, 'committed', [g2]);
    expect(take()).toEqual(['tell 2 committed']);
  });
});

describe('a participant', () => {
  it('asks for an outcome that takes too long, now and then', () => {
    const participant = new Participant();
    const row = { kind: 'prepared', txn, anchor: g1, part: writing, wallMs: 0 } as const;
    const asked: number[] = [];
    for (let tick = 1; tick <= 45; tick++) {
      if (participant.tick(1, [row]).length > 0) asked.push(tick);
    }
    expect(asked).toEqual([21, 31, 41]);
    participant.tick(1, []);
    expect(participant.tick(1, [row])).toEqual([]);
  });
});
