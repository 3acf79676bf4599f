// What must not go back, and what must not come too early.

import { describe, expect, it } from 'vitest';
import type { Input } from '../../../../src/core/contract.ts';
import type { LockCommand } from '../../../../src/core/model/command.ts';
import {
  connectionId,
  incarnation,
  type LogIndex,
  logIndex,
  storageId,
} from '../../../../src/core/model/ids.ts';
import { limits } from '../../../../src/core/model/limits.ts';
import type { Result } from '../../../../src/core/model/operation.ts';
import type { RaftMessage } from '../../../../src/core/raft/contract.ts';
import { ForeignFrames } from '../../../../src/simulation/cluster/invariants/member-rules.ts';
import type {
  Applied,
  References,
} from '../../../../src/simulation/cluster/invariants/reference.ts';
import { ConfirmedReads } from '../../../../src/simulation/cluster/invariants/responses.ts';
import {
  checkLogTime,
  LockHolders,
} from '../../../../src/simulation/cluster/invariants/transaction-rules.ts';
import { asked, group, machine, node1, node2, node3, replica, view } from './planted.ts';

describe('a read is confirmed by a majority of every voting set (thesis, §6.4 and §4.3)', () => {
  const question = asked({ operation: { kind: 'get', key: 'k' }, asLeader: true });
  const answer = { kind: 'read', value: null, version: null, via: node1 } as Result;
  const leader = machine(node1);

  function read(...confirming: readonly (typeof node1)[]): void {
    const invariant = new ConfirmedReads();
    const configuration = { voters: [node1, node2], votersOutgoing: [node1, node2, node3] };
    invariant.onView(leader, replica([]), { before: null, now: view({ configuration }) });
    const { request } = question;
    invariant.onInput(leader, { kind: 'request', connection: connectionId('c'), request });
    for (const from of confirming) {
      const ack = { kind: 'heartbeat-ack' } as RaftMessage;
      const message = { kind: 'group', group, message: ack } as const;
      invariant.onInput(leader, { kind: 'message', from, message });
    }
    invariant.onResponse(leader, question, answer);
  }

  it('a response with a majority of only one set is a violation', () => {
    expect(() => read(node3)).toThrow('without a majority of every voting set');
    expect(() => read()).toThrow('without a majority of every voting set');
  });

  it('a response with a majority of both sets is allowed', () => {
    read(node2);
  });
});

it('a process that is heard after its successor is a violation', () => {
  const invariant = new ForeignFrames();
  const up = (number: number): Input => {
    return {
      kind: 'peer-up',
      peer: node2,
      storageId: storageId('disk'),
      incarnation: incarnation(number),
    };
  };
  invariant.onInput(machine(node3), up(1));
  const observer = machine(node1);
  for (const number of [1, 2, 2]) invariant.onInput(observer, up(number));
  expect(() => invariant.onInput(observer, up(1))).toThrow(
    'heard process 1 of node2 after process 2',
  );
});

it('a log time that falls is a violation', () => {
  let listener: (applied: Applied) => void = () => undefined;
  checkLogTime({
    onApplied: (each: typeof listener) => (listener = each),
  } as unknown as References);
  const apply = (wallMs: number, logical: number) =>
    listener({ group, index: logIndex(7), partition: { hlc: { wallMs, logical } } } as Applied);
  apply(5, 1);
  apply(5, 1);
  apply(6, 0);
  expect(() => apply(5, 2)).toThrow('the log time fell from 6.0 to 5.2 at 7');
});

describe('a lock whose holder is lost', () => {
  const token = logIndex(3);

  /** The lease of its holder expires, and the lock is opened after these ticks. */
  function openAfter(ticks: number): void {
    let listener: (command: LockCommand, index: LogIndex) => void = () => undefined;
    const row = { name: 'printer', holder: null, cooling: token };
    const references = {
      onLock: (each: typeof listener) => (listener = each),
      locks: { leases: new Map(), locks: { rows: () => [row] } },
    } as unknown as References;
    const invariant = new LockHolders(references);
    invariant.onTick(99);
    listener({ kind: 'lease-end', lease: logIndex(1), why: 'expired' } as LockCommand, logIndex(8));
    invariant.onTick(99 + ticks);
    listener({ kind: 'lock-open', name: 'printer', token } as LockCommand, logIndex(9));
  }

  it('must not be opened early', () => {
    expect(() => openAfter(limits.coolingTicks / 2)).toThrow('printer was opened 250 ticks after');
  });

  it('is opened after a while', () => {
    openAfter(limits.coolingTicks);
  });
});
