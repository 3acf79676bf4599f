// Tests the guarantees of the consistency levels `one`, `quorum` and `all`, with and without
// failures.

import { beforeEach, describe, expect, it } from 'vitest';
import type { NodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import type { Refusal, Result } from '../../../src/core/model/operation.ts';
import { put, World } from '../node/world.ts';

let world: World;
let leader: NodeId;
let followers: readonly NodeId[];
const key = 'user:1001';

function refusalOf(result: Result): Refusal {
  if (result.kind !== 'refused')
    throw new Error(`expected a refusal, got ${JSON.stringify(result)}`);
  return result.refusal;
}

function follower(number: 0 | 1): NodeId {
  const name = followers[number];
  if (!name) throw new Error('expected two followers in a cluster of three nodes');
  return name;
}

beforeEach(() => {
  world = new World();
  world.runUntilLed();
  leader = world.leaderOf(world.groupOf(key)) as NodeId;
  followers = world.names.filter((name) => name !== leader);
});

describe('quorum', () => {
  it('acknowledges a write when a majority has it; the leader then returns it', () => {
    const result = world.put(leader, key, 'Alice');
    if (result.kind !== 'written') throw new Error(JSON.stringify(result));
    expect(result.acks.length).toBeGreaterThanOrEqual(2);
    expect(world.get(leader, key)).toBe('Alice');
  });

  it('continues to read and write when one replica is down', () => {
    world.kill(follower(0));
    expect(world.put(leader, key, 'Alice').kind).toBe('written');
    expect(world.get(leader, key)).toBe('Alice');
  });

  it('refuses requests without effect when two of three replicas are down, and says how many are reachable', () => {
    world.kill(follower(0));
    world.kill(follower(1));
    const refusal = refusalOf(world.put(leader, key, 'Alice'));
    expect(refusal).toMatchObject({ reason: 'unavailable', effect: 'none', reachable: [leader] });
    expect(refusal.replicas).toHaveLength(3);
  });

  it('a write ends at its timeout, also if the node counts several ticks at once', () => {
    for (const name of followers) world.cut(leader, name);
    const { id } = world.ask(leader, put(key, 'Alice'), { timeoutMs: 100 });
    const tick = { kind: 'tick', ticks: limits.heartbeatTicks, wallMs: world.wallMs } as const;
    for (const _ of [1, 2]) world.node(leader).step(tick);
    world.run(1);
    expect(refusalOf(world.answer(id) as Result)).toMatchObject({ effect: 'unknown' });
  });

  it('names the leader when a follower is asked', () => {
    const refusal = refusalOf(world.put(follower(0), key, 'Alice'));
    expect(refusal).toMatchObject({ reason: 'not-leader', effect: 'none', leader });
  });

  it('lets a follower forward the request and return the result, if that is allowed', () => {
    const written = world.put(follower(0), key, 'Alice', { forward: true });
    expect(written).toMatchObject({ kind: 'written', via: follower(0) });
    expect(world.get(follower(1), key, { forward: true })).toBe('Alice');
  });

  it('does not read old data from a leader that is cut off', () => {
    world.put(leader, key, 'old');
    for (const name of followers) world.cut(leader, name);
    const read = world.ask(leader, { kind: 'get', key }, { timeoutMs: 4000 });
    world.runUntil(() => world.leaderOf(world.groupOf(key)) !== leader, 4000);
    const next = world.leaderOf(world.groupOf(key)) as NodeId;
    world.put(next, key, 'new');
    world.runUntil(() => world.answer(read.id) !== undefined);
    expect(refusalOf(world.answer(read.id) as Result).effect).toBe('none');
    world.heal();
    world.run(100);
    expect(world.get(next, key, { forward: true })).toBe('new');
  });

  it('reports a write as unknown, not failed, if the leader that proposed it is cut off until the timeout', () => {
    for (const name of followers) world.cut(leader, name);
    const refusal = refusalOf(world.put(leader, key, 'Alice', { timeoutMs: 200 }));
    expect(refusal).toMatchObject({ reason: 'timeout', effect: 'unknown' });
  });

  it('reports that a write had no effect if another leader has overwritten it', () => {
    for (const name of followers) world.cut(leader, name);
    // The next leader's empty entry takes the place of the first write, and its write that of the second.
    world.ask(leader, put(key, 'first'));
    const lost = world.ask(leader, put(key, 'lost'), { timeoutMs: 20_000 });
    world.runUntil(() => world.leaderOf(world.groupOf(key)) !== leader, 4000);
    const next = world.leaderOf(world.groupOf(key)) as NodeId;
    world.put(next, key, 'kept');
    world.heal();
    world.runUntil(() => world.answer(lost.id) !== undefined);
    expect(refusalOf(world.answer(lost.id) as Result).effect).toBe('none');
    expect(world.get(next, key)).toBe('kept');
  });

  it('executes a retry with the same session only once', () => {
    const operation = { kind: 'increment', key, delta: 5 } as const;
    const first = world.ask(leader, operation);
    world.runUntil(() => world.answer(first.id) !== undefined);
    const again = world.call(leader, operation, { seq: first.seq });
    expect(again).toEqual({ ...world.answer(first.id), acks: expect.anything() });
    expect(world.get(leader, key)).toBe('5');
  });

  it('compares ifVersion with the log index, where 0 means that the key is absent', () => {
    const created = world.call(leader, put(key, 'a', 0));
    if (created.kind !== 'written') throw new Error(JSON.stringify(created));
    const refusal = refusalOf(world.call(leader, put(key, 'b', 0)));
    expect(refusal).toMatchObject({ reason: 'condition-failed', effect: 'none' });
    expect(refusal.version?.index).toBe(created.version.index);
    expect(world.call(leader, put(key, 'c', created.version.index)).kind).toBe('written');
  });

  it('does not acknowledge a write before it is durable on a majority', () => {
    for (const name of followers) world.stopDisk(name);
    const write = world.ask(leader, put(key, 'Alice'));
    world.run(10);
    expect(world.answer(write.id)).toBeUndefined();
    world.startDisk(follower(0));
    world.runUntil(() => world.answer(write.id) !== undefined);
    expect(world.answer(write.id)?.kind).toBe('written');
  });
});

describe('one', () => {
  it('works on the remaining node when two of three are down, and returns its own write', () => {
    const survivor = follower(0);
    for (const name of world.names) if (name !== survivor) world.kill(name);
    expect(world.put(survivor, key, 'alone', { consistency: 'one' })).toMatchObject({
      kind: 'written',
      acks: [survivor],
    });
    expect(world.get(survivor, key, { consistency: 'one' })).toBe('alone');
  });

  it('does not acknowledge a write before it is durable in the journal of its owner', () => {
    const owner = follower(0);
    world.stopDisk(owner);
    const write = world.ask(owner, put(key, 'v'), { consistency: 'one' });
    world.run(10);
    expect(world.answer(write.id)).toBeUndefined();
    world.startDisk(owner);
    expect(world.answer(write.id)?.kind).toBe('written');
  });

  it('merges a write into the log, after which `quorum` returns it', () => {
    const owner = follower(0);
    world.put(owner, key, 'tentative', { consistency: 'one' });
    world.run(50);
    expect(world.get(leader, key)).toBe('tentative');
    const status = world.call(owner, { kind: 'status' });
    if (status.kind !== 'status') throw new Error('expected a status');
    expect(status.status.pendingOneWrites).toBe(0);
  });

  it('keeps a write in the journal without a leader and merges it when there is one again', () => {
    const owner = follower(0);
    for (const name of world.names) if (name !== owner) world.cut(owner, name);
    world.put(owner, key, 'minority', { consistency: 'one' });
    world.run(200);
    world.heal();
    world.runUntil(() => world.get(leader, key, { forward: true }) === 'minority');
  });

  it('refuses conditions and increments, because they need an order', () => {
    const ask = { consistency: 'one' } as const;
    expect(refusalOf(world.call(leader, put(key, 'v', 0), ask)).reason).toBe('invalid');
    const increment = { kind: 'increment', key, delta: 1 } as const;
    expect(refusalOf(world.call(leader, increment, ask)).reason).toBe('invalid');
  });
});

describe('all', () => {
  it('acknowledges a write when every replica has applied it, so that `one` returns it everywhere', () => {
    const result = world.put(leader, key, 'everywhere', { consistency: 'all' });
    expect(result).toMatchObject({ kind: 'written', acks: world.names });
    for (const name of world.names) {
      expect(world.get(name, key, { consistency: 'one' })).toBe('everywhere');
    }
  });

  it('fails if a replica is down, names that replica, and says that the write was committed', () => {
    world.kill(follower(0));
    const refusal = refusalOf(world.put(leader, key, 'most', { consistency: 'all' }));
    expect(refusal).toMatchObject({
      reason: 'not-at-all',
      effect: 'committed',
      missing: [follower(0)],
    });
    expect(refusal.message).toContain(`committed by a quorum; ${follower(0)} has not applied it`);
    expect(world.get(leader, key)).toBe('most');
  });

  it('fails in the same way at the timeout if a replica does not answer', () => {
    world.cut(leader, follower(1));
    const ask = { consistency: 'all', timeoutMs: 200 } as const;
    const refusal = refusalOf(world.put(leader, key, 'most', ask));
    expect(refusal).toMatchObject({ reason: 'not-at-all', missing: [follower(1)] });
  });

  it('reads only if every replica is at the index, otherwise refuses without effect', () => {
    world.put(leader, key, 'v');
    expect(world.get(leader, key, { consistency: 'all' })).toBe('v');
    world.kill(follower(0));
    const refusal = refusalOf(world.call(leader, { kind: 'get', key }, { consistency: 'all' }));
    expect(refusal).toMatchObject({ effect: 'none', missing: [follower(0)] });
  });

  it('continues a committed write at the next leader, which does not execute it again', () => {
    const slow = follower(1);
    const increment = { kind: 'increment', key, delta: 1 } as const;
    const ask = { consistency: 'all', timeoutMs: 60_000 } as const;
    world.stopDisk(slow);
    const write = world.ask(leader, increment, ask);
    world.run(5);
    world.node(leader).step({ kind: 'drain' });
    world.runUntil(() => world.answer(write.id) !== undefined, 100);
    const refusal = refusalOf(world.answer(write.id) as Result);
    expect(refusal).toMatchObject({ reason: 'not-leader', effect: 'unknown' });
    world.startDisk(slow);
    const again = world.call(slow, increment, { ...ask, seq: write.seq, forward: true });
    expect(again).toMatchObject({ kind: 'written', number: 1, acks: world.names });
  });

  it('a read is refused at once when its node loses the leadership', () => {
    world.cut(leader, follower(0));
    world.put(leader, key, 'v');
    const read = world.ask(leader, { kind: 'get', key }, { consistency: 'all', timeoutMs: 60_000 });
    world.run(5);
    expect(world.answer(read.id)).toBeUndefined();
    world.node(leader).step({ kind: 'drain' });
    world.runUntil(() => world.answer(read.id) !== undefined, 100);
    const refusal = refusalOf(world.answer(read.id) as Result);
    expect(refusal).toMatchObject({ reason: 'not-leader', effect: 'none' });
  });
});

describe('request limits', () => {
  it.each([
    ['', 'empty'],
    ['k'.repeat(4097), '4097'],
    ['é'.repeat(2049), '4098'],
  ])('refuse a key that is empty or longer than 4 KiB of UTF-8', (wrong, told) => {
    const refusal = refusalOf(world.put(leader, wrong, 'v'));
    expect(refusal).toMatchObject({ reason: 'invalid', effect: 'none' });
    expect(refusal.message).toContain(told);
  });

  it('refuse further requests as overloaded without effect if too many are open', () => {
    for (const name of followers) world.stopDisk(name);
    const ask = { timeoutMs: 60_000 } as const;
    const asked = Array.from({ length: limits.pendingRequestsMax }, () =>
      world.ask(leader, put(key, 'v'), ask),
    );
    expect(world.answer(asked.at(-1)?.id ?? 0)).toBeUndefined();
    const refused = world.ask(leader, put(key, 'one more'), ask);
    const refusal = refusalOf(world.answer(refused.id) as Result);
    expect(refusal).toMatchObject({ reason: 'overloaded', effect: 'none' });
  });

  it('refuse new requests on a draining node, which transfers its leaderships', () => {
    world.node(leader).step({ kind: 'drain' });
    world.runUntil(() => world.leaderOf(world.groupOf(key)) !== leader);
    expect(refusalOf(world.put(leader, key, 'v')).reason).toBe('stopping');
    world.runUntil(() => world.node(leader).drained);
  });
});
