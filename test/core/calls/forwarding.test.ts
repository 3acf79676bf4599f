// Tests requests that one node forwards to another, and what the caller may conclude when that node
// fails.

import { beforeEach, describe, expect, it } from 'vitest';
import { Calls } from '../../../src/core/calls/calls.ts';
import { ForwardArrivals, Forwarding, Route } from '../../../src/core/calls/forwarding.ts';
import { HybridClock } from '../../../src/core/clocks/hlc.ts';
import {
  connectionId,
  groupId,
  incarnation,
  type NodeId,
  nodeId,
  storageId,
} from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import type { Result } from '../../../src/core/model/operation.ts';
import { Outbox } from '../../../src/core/replicas/durability.ts';
import { Liveness } from '../../../src/core/replicas/liveness.ts';
import { type Replica, Replicas } from '../../../src/core/replicas/replica.ts';
import { memberOf, put, World } from '../node/world.ts';
import { keyOf, ledWorld, row } from '../rebalancing/world.ts';

const key = 'user:1001';
let world: World;
let leader: NodeId;
let asked: NodeId;
let third: NodeId;

beforeEach(() => {
  world = new World();
  world.runUntilLed();
  leader = world.leaderOf(world.groupOf(key)) as NodeId;
  [asked, third] = world.names.filter((name) => name !== leader) as [NodeId, NodeId];
});

describe('a forwarded write', () => {
  it('has an unknown outcome if its leader died, even if the new leader refuses it', () => {
    world.cut(leader, third);
    world.stopDisk(asked);
    const { id } = world.ask(asked, put(key, 'Alice'), { forward: true, timeoutMs: 5000 });
    world.run(2);
    world.kill(leader);
    world.startDisk(asked);
    world.runUntil(() => world.leaderOf(world.groupOf(key)) === asked);
    world.kill(third);
    world.runUntil(() => world.answer(id) !== undefined);
    expect(world.answer(id)).toMatchObject({ kind: 'refused', refusal: { effect: 'unknown' } });
  });

  it('is reported as refused if the leader had applied the refusal before it was killed', () => {
    const { forwarding, outbox, calls, replica } = forwardingOf(1);
    const caller = { kind: 'client', connection: connectionId('c') } as const;
    const operation = put(key, 'Alice', 7);
    const asks = { consistency: 'quorum', timeoutMs: 1000, forward: true, session: null } as const;
    forwarding.start(calls.start(caller, { id: 1, operation, ...asks }), replica);
    const [sent] = outbox.take().messages;
    const attempt = sent?.message.kind === 'forward' ? sent.message.request.id : 0;
    forwarding.onPeerDown(nodeId('node2'));
    const refusal = {
      reason: 'condition-failed',
      effect: 'none',
      message: '',
      leader: null,
    } as const;
    const noReplicas = {
      replicas: [],
      reachable: [],
      missing: [],
      version: null,
      issueAfter: null,
    };
    forwarding.onReply({
      id: attempt,
      result: { kind: 'refused', refusal: { ...refusal, ...noReplicas } },
    });
    expect(outbox.take().replies.map(({ reply }) => reply.result)).toMatchObject([
      { kind: 'refused', refusal: { reason: 'condition-failed' } },
    ]);
  });

  it('has no effect if no leader ever received it', () => {
    world.kill(leader);
    world.kill(third);
    const { id } = world.ask(asked, put(key, 'Alice'), { forward: true, timeoutMs: 500 });
    world.runUntil(() => world.answer(id) !== undefined);
    expect(world.answer(id)).toMatchObject({ kind: 'refused', refusal: { effect: 'none' } });
  });
});

describe('a forwarded request that is refused with a hint', () => {
  it('follows one hint, then waits, so that nodes which name each other cause no message storm', () => {
    const { forwarding, outbox, calls, replica } = forwardingOf(1);
    const caller = { kind: 'client', connection: connectionId('c') } as const;
    const asks = { consistency: 'quorum', timeoutMs: 1000, forward: true, session: null } as const;
    const operation = { kind: 'get', key } as const;
    forwarding.start(calls.start(caller, { id: 1, operation, ...asks }), replica);
    const sent: NodeId[] = [];
    const refuseAll = (hint: NodeId) => {
      for (const { to, message } of outbox.take().messages) {
        if (message.kind !== 'forward') continue;
        sent.push(to);
        forwarding.onReply({ id: message.request.id, result: notLeader(hint) });
      }
    };
    for (const hint of ['node3', 'node2', 'node3', 'node2']) refuseAll(nodeId(hint));
    expect(sent).toEqual(['node2', 'node3']);
    forwarding.tick(5);
    for (const hint of ['node3', 'node2', 'node3']) refuseAll(nodeId(hint));
    expect(sent).toEqual(['node2', 'node3', 'node2']);
  });

  it('goes to the next replica if the first one never responds', () => {
    const world = ledWorld({ nodes: 4, partitions: 1 });
    const { placement } = row(world, nodeId('node1'));
    const outsider = world.names.find((name) => !placement[1]?.includes(name)) as NodeId;
    world.lose('forward');
    const { id } = world.ask(outsider, put(key, 'Alice'), { forward: true, timeoutMs: 5000 });
    world.run(10);
    world.heal();
    world.run(150);
    expect(world.answer(id)?.kind).toBe('written');
  });

  it('asks the next replica if this node is the preferred leader but does not lead yet', () => {
    const { forwarding, outbox, calls, executed } = forwardingOf(1);
    const caller = { kind: 'client', connection: connectionId('c') } as const;
    const asks = { consistency: 'quorum', timeoutMs: 1000, forward: true, session: null } as const;
    const call = calls.start(caller, { id: 1, operation: { kind: 'get', key }, ...asks });
    const holders = ['node1', 'node2'].map(nodeId);
    forwarding.start(call, {
      get leader() {
        return holders[0] ?? null;
      },
      isHere: false,
      reach: () => ({ leader: null, replicas: holders, reachable: holders }),
      describe: () => 'held elsewhere',
      learn: () => undefined,
      skip: () => holders.shift(),
    } as unknown as Route);
    expect(outbox.take().messages).toEqual([]);
    forwarding.tick(5);
    expect(outbox.take().messages.map(({ to }) => to)).toEqual(['node2']);
    expect(executed).toEqual([]);
  });

  it('does not learn the leader from a hint, because a leader that hands over names its successor too early', () => {
    const { forwarding, outbox, calls, replica, executed } = forwardingOf(1);
    const caller = { kind: 'client', connection: connectionId('c') } as const;
    const asks = { consistency: 'quorum', timeoutMs: 1000, forward: true, session: null } as const;
    const operation = { kind: 'get', key } as const;
    forwarding.start(calls.start(caller, { id: 1, operation, ...asks }), replica);
    const [sent] = outbox.take().messages;
    const attempt = sent?.message.kind === 'forward' ? sent.message.request.id : 0;
    forwarding.onReply({ id: attempt, result: notLeader(nodeId('node1')) });
    expect({ executed, open: calls.open }).toEqual({ executed: [], open: 1 });
  });
});

function notLeader(leader: NodeId): Result {
  const noReplicas = { replicas: [], reachable: [], missing: [], version: null, issueAfter: null };
  const refusal = {
    reason: 'not-leader',
    effect: 'none',
    message: '',
    leader,
    ...noReplicas,
  } as const;
  return { kind: 'refused', refusal };
}

describe('a forwarded request that arrives twice', () => {
  it('is answered once: the copy must not be refused while the first one takes effect', () => {
    const node = world.node(leader);
    for (const id of [7, 8, 7, 6, 8]) {
      const operation = { kind: 'get', key: '' } as const;
      const asks = {
        consistency: 'quorum',
        timeoutMs: 1000,
        forward: false,
        session: null,
      } as const;
      const message = { kind: 'forward', request: { id, operation, ...asks } } as const;
      node.step({ kind: 'message', from: asked, message });
    }
    const answers = node
      .takeReady()
      .messages.flatMap(({ to, message }) =>
        message.kind === 'forwarded' ? [{ to, id: message.reply.id }] : [],
      );
    expect(answers).toEqual([7, 8, 6].map((id) => ({ to: asked, id })));
  });

  it('is dropped by a later process, which cannot know whether the first copy was executed', () => {
    const to = world.peerUp(leader);
    const restarted = new ForwardArrivals({ ...to, incarnation: incarnation(2) });
    const replaced = new ForwardArrivals({ ...to, storageId: storageId('new disk') });
    const admitted = [new ForwardArrivals(to), restarted, replaced].map((arrivals) =>
      arrivals.admit(asked, 7, to),
    );
    expect(admitted).toEqual([true, false, false]);
  });

  it('is distinguished from a new one within the window', () => {
    const arrivals = new ForwardArrivals(world.peerUp(leader));
    for (let id = 1; id <= 5000; id++) expect(arrivals.admit(asked, id)).toBe(true);
    expect(arrivals.admit(asked, 5000)).toBe(false);
    expect(arrivals.admit(asked, 4500)).toBe(false);
    expect(arrivals.admit(asked, 3000)).toBe(false);
    expect(arrivals.admit(third, 3000)).toBe(true);
    expect(arrivals.admit(asked, 9000)).toBe(true);
    expect(arrivals.admit(asked, 8500)).toBe(true);
    expect(arrivals.admit(asked, 8500)).toBe(false);
  });
});

describe('a restarted node', () => {
  it('never reuses the numbers of requests that it forwarded before the restart', () => {
    const before = firstForwardId(1);
    const after = firstForwardId(2);
    expect(after).toBeGreaterThan(before);
    expect(firstForwardId(1_000_000)).toBeLessThan(Number.MAX_SAFE_INTEGER);
  });
});

/** The number of the first request that a node with this incarnation forwards. */
function firstForwardId(incarnationNumber: number): number {
  const { forwarding, outbox, calls, replica } = forwardingOf(incarnationNumber);
  const operation = { kind: 'get', key } as const;
  const asks = { consistency: 'quorum', session: null, timeoutMs: 100, forward: true } as const;
  const caller = { kind: 'node', node: nodeId('node3') } as const;
  forwarding.start(calls.start(caller, { id: 1, operation, ...asks }), replica);
  const [sent] = outbox.take().messages;
  return sent?.message.kind === 'forward' ? sent.message.request.id : Number.NaN;
}

/** A node that knows one replica, whose leader is node2. */
function forwardingOf(incarnationNumber: number) {
  const outbox = new Outbox();
  const liveness = new Liveness(nodeId('node1'), world.names);
  for (const peer of liveness.peers) liveness.up(peer, world.peerUp(peer));
  const calls = new Calls(outbox, liveness, limits, new HybridClock());
  const executed: number[] = [];
  const forwarding = new Forwarding({
    calls,
    liveness,
    outbox,
    incarnation: incarnation(incarnationNumber),
    executeHere: ({ request }) => executed.push(request.id),
  });
  const raft = { leader: nodeId('node2'), isLeader: false };
  const replica = { raft, dropped: false, hasLeftGroup: false } as unknown as Replica;
  const route = new Route(groupId(1), { replicas: new Replicas(), latencyMsTo: () => 0 }, replica);
  return { forwarding, outbox, calls, replica: route, executed };
}

describe('a request for a group without a replica on this node', () => {
  it('is forwarded to the current leader even if the preferred leader was down before', () => {
    const world = ledWorld({ nodes: 5, partitions: 8 });
    const isHeldBy = (node: NodeId, group: number) =>
      world.node(node).replica(groupId(group)) !== undefined;
    const group = world.groups().find((one) => world.names.some((node) => !isHeldBy(node, one)));
    if (group === undefined) throw new Error('every node has a replica of every group');
    const outsider = world.names.find((node) => !isHeldBy(node, group)) as NodeId;
    const leader = world.leaderOf(group) as NodeId;
    world.kill(leader);
    world.runUntil(() => ![null, leader].includes(world.leaderOf(group)));
    world.run(100);
    const options = { forward: true, timeoutMs: 5000 } as const;
    const { id } = world.ask(outsider, put(keyOf(world, group), 'v'), options);
    world.runUntil(() => world.answer(id) !== undefined, 50);
    expect(world.answer(id)?.kind).toBe('written');
  });
});

describe('a forwarded cluster change', () => {
  it('has an unknown outcome if no response arrived', () => {
    const world = ledWorld({ nodes: 3, partitions: 2 });
    const leader = world.leaderOf(0) as NodeId;
    const [asked, other] = world.names.filter((name) => name !== leader) as [NodeId, NodeId];
    const member = memberOf(nodeId('node4'), 'storage-node4');
    world.stopDisk(asked);
    world.cut(leader, other);
    const { id } = world.ask(asked, { kind: 'join', member }, { forward: true, timeoutMs: 200 });
    world.run(25);
    expect(world.answer(id)).toMatchObject({ refusal: { reason: 'timeout', effect: 'unknown' } });
  });
});
