// Requests that wait for other clients must not keep out the requests that they wait for.

import { beforeEach, describe, expect, it } from 'vitest';
import { Calls } from '../../../src/core/calls/calls.ts';
import { HybridClock } from '../../../src/core/clocks/hlc.ts';
import {
  controlGroup,
  groupId,
  type LogIndex,
  logIndex,
  type NodeId,
} from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import type { Result } from '../../../src/core/model/operation.ts';
import { Outbox } from '../../../src/core/replicas/durability.ts';
import type { Liveness } from '../../../src/core/replicas/liveness.ts';
import { put, World } from '../node/world.ts';

const pendingRequestsMax = 3;
const ask = { timeoutMs: 60_000 } as const;

let world: World;
let leader: NodeId;

beforeEach(() => {
  world = new World({ bounds: { pendingRequestsMax } });
  world.runUntilLed();
  leader = world.leaderOf(controlGroup) as NodeId;
});

function beginLease(client: string): LogIndex {
  const result = world.call(leader, { kind: 'lease-begin', ttlMs: 60_000, client }, ask);
  if (result.kind !== 'lease') throw new Error(JSON.stringify(result));
  return result.lease;
}

const lockFor = (lease: LogIndex) =>
  ({ kind: 'lock-ask', name: 'printer', lease, value: '', waits: true }) as const;

describe('when as many clients as possible wait for a lock', () => {
  let holder: LogIndex;
  let waiting: readonly number[];
  const answers = (): (Result | undefined)[] => waiting.map((id) => world.answer(id));

  beforeEach(() => {
    holder = beginLease('holder');
    expect(world.call(leader, lockFor(holder), ask).kind).toBe('holder');
    const leases = ['a', 'b', 'c'].map(beginLease);
    waiting = leases.map((lease) => world.ask(leader, lockFor(lease), ask).id);
    world.run(50);
    expect(answers()).toEqual([undefined, undefined, undefined]);
  });

  it('one more is refused', () => {
    const refused = world.call(leader, lockFor(beginLease('d')), ask);
    expect(refused).toMatchObject({ kind: 'refused', refusal: { reason: 'overloaded' } });
  });

  it('the holder can renew its lease, ask again, write, and release the lock', () => {
    const renewed = world.call(leader, { kind: 'lease-renew', lease: holder }, ask);
    expect(renewed).toEqual({ kind: 'lease', lease: holder });
    expect(world.call(leader, lockFor(holder), ask).kind).toBe('holder');
    expect(world.put(leader, 'key', 'value', { forward: true }).kind).toBe('written');
    expect(world.call(leader, { kind: 'lease-end', lease: holder }, ask).kind).toBe('lease');
    world.runUntil(() => answers()[0] !== undefined);
    expect(answers()).toMatchObject([{ kind: 'holder' }, undefined, undefined]);
  });
});

it('a call that has its response does not count as waiting for others, if its entry is applied later', () => {
  const liveness = { self: leader, reachable: () => true } as unknown as Liveness;
  const calls = new Calls(new Outbox(), liveness, limits, new HybridClock());
  const request = { id: 1, operation: { kind: 'get', key: 'a' }, consistency: 'quorum' } as const;
  const asked = { ...request, session: null, timeoutMs: 100, forward: false } as const;
  const call = calls.start({ kind: 'node', node: leader }, asked);
  calls.answer(call, { kind: 'lease', lease: logIndex(1) });
  calls.wait(call, { for: 'holder', replica: null });
  expect([calls.open, calls.working]).toEqual([0, 0]);
});

describe('a write at a leader that is cut off', () => {
  it('is refused when an entry of the next leader takes its place in the log', () => {
    const cutOff = new World({ partitions: 1 });
    cutOff.runUntilLed();
    const old = cutOff.leaderOf(1) as NodeId;
    for (const other of cutOff.names) if (other !== old) cutOff.cut(old, other);
    // The first entry of the next leader is no command, so the second write counts.
    cutOff.ask(old, put('key', 'first'), ask);
    const lost = cutOff.ask(old, put('key', 'lost'), ask);
    cutOff.runUntil(() => cutOff.names.some((name) => name !== old && leads(cutOff, name)));
    const next = cutOff.names.find((name) => name !== old && leads(cutOff, name)) as NodeId;
    expect(cutOff.put(next, 'key', 'kept').kind).toBe('written');
    cutOff.heal();
    cutOff.runUntil(() => cutOff.answer(lost.id) !== undefined);
    const refusal = { reason: 'not-leader', effect: 'none' };
    expect(cutOff.answer(lost.id)).toMatchObject({ kind: 'refused', refusal });
  });
});

const leads = (of: World, name: NodeId) =>
  of.node(name).replica(groupId(1))?.raft.isLeader === true;
