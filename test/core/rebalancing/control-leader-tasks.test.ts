// Tests what the leader of the control group does automatically about dead nodes. It acts only on
// failures that it has observed itself, and only on the same data directory.

import { describe, expect, it } from 'vitest';
import { type NodeId, nodeId } from '../../../src/core/model/ids.ts';
import { Moves, type MovesOptions } from '../../../src/core/rebalancing/moves.ts';
import { memberOf } from '../node/world.ts';
import { administer, ledWorld, row } from './world.ts';

const timeoutMs = 20_000;

describe('a name that was given up', () => {
  it('is not given up again when it returns with a new disk that no node has reached yet', () => {
    const world = ledWorld({ nodes: 5, deadNodeTimeoutMs: timeoutMs });
    const control = world.leaderOf(0) as NodeId;
    const dead = world.names.find((name) => name !== control) as NodeId;
    world.kill(dead);
    world.runUntil(() => row(world, control).members.length === 4, 5000);
    world.run(500);
    const member = memberOf(dead, 'a new disk');
    expect(administer(world, { kind: 'join', member }).kind).toBe('administered');
    world.run(100);
    expect(row(world, control).departures).toEqual([]);
    expect(row(world, control).members).toHaveLength(5);
    world.runUntil(() => row(world, control).members.length === 4, 5000);
  });
});

it('a lost node is removed while other moves wait for an absent one', () => {
  const world = ledWorld({ nodes: 6, partitions: 32 });
  const control = world.leaderOf(0) as NodeId;
  const node = world.names.find((name) => name !== control) as NodeId;
  administer(world, { kind: 'join', member: memberOf(nodeId('absent'), 'a new disk') });
  world.kill(node);
  expect(administer(world, { kind: 'leave', node, how: 'lost', force: true }).kind).toBe(
    'administered',
  );
  world.run(400);
  expect(row(world, control).departures).toEqual([]);
});

describe('a delay of the leader itself', () => {
  it('does not count as time in which other nodes were dead', () => {
    const world = ledWorld({ nodes: 4, partitions: 2 });
    const control = world.leaderOf(0) as NodeId;
    world.kill(world.names.find((name) => name !== control) as NodeId);
    world.run(1500);
    world.node(control).step({ kind: 'tick', ticks: 60_000, wallMs: 1_700_000_600_000 });
    world.run(5);
    const led = world.leaderOf(0) ?? control;
    expect(row(world, led).departures).toEqual([]);
    expect(row(world, led).members).toHaveLength(4);
  });
});

describe('the leader of a group that shrinks', () => {
  const names = ['node1', 'node2', 'node3'].map(nodeId);
  /** Returns the voters that are removed to reach `wanted`, while the nodes `behind` do not keep up. */
  function removedFor(wanted: readonly string[], behind: readonly string[]): readonly NodeId[] {
    const proposed: { readonly node: NodeId; readonly to: string }[] = [];
    const configuration = { voters: names, votersOutgoing: [], learners: [], epoch: 1 };
    const raft = {
      isLeader: true,
      configuration,
      view: () => ({ configuration, configurationIndex: 5 }),
      progressOf: () => names.map((node) => ({ node, caughtUp: !behind.includes(node) })),
      includeAll: () => undefined,
      proposeConfiguration: (changes: typeof proposed) => {
        proposed.push(...changes);
        return { kind: 'proposed' };
      },
    };
    const touch = () => undefined;
    const replica = { group: 0, appliedIndex: 5, raft, touch, machine: { kind: 'control' } };
    const members = names.map((node) => ({ node }));
    const controlRow = { epoch: 1, members, departures: [], placement: [wanted] };
    const moves = new Moves({
      self: names[0],
      replicas: { controlRow, all: [replica] },
      liveness: { peers: names.slice(1), reachable: () => true },
      bounds: { movesMax: 4, moveBytesMax: 1 },
    } as unknown as MovesOptions);
    moves.tick(10, false);
    return proposed.filter(({ to }) => to !== 'voter').map(({ node }) => node);
  }

  it('does not make the majority depend on a voter that is behind', () => {
    expect(removedFor(['node1', 'node2'], [])).toEqual(['node3']);
    expect(removedFor(['node1', 'node2'], ['node2'])).toEqual([]);
    expect(removedFor(['node1', 'node2'], ['node3'])).toEqual(['node3']);
  });
});

describe('a leader whose member list is older than the placement in its log', () => {
  it('does not release nodes that are missing in that list', () => {
    const nodes = ['node1', 'node2', 'node3'].map(nodeId);
    const proposed: unknown[] = [];
    const configuration = { voters: nodes, votersOutgoing: [], learners: [], epoch: 9 };
    const raft = {
      isLeader: true,
      configuration,
      view: () => ({ configuration, configurationIndex: 5, commitIndex: 6 }),
      progressOf: () => [],
    };
    const partition = { departed: [nodeId('node5')], bytes: 0 };
    const proposeOnce = (command: unknown) => proposed.push(command);
    const machine = { kind: 'data', partition };
    const replica = { group: 1, appliedIndex: 6, raft, proposeOnce, machine };
    const looks = (epoch: number): void => {
      const members = nodes.map((node) => ({ node }));
      const controlRow = { epoch, members, departures: [], placement: [[], nodes] };
      const moves = new Moves({
        self: nodes[0],
        replicas: { controlRow, all: [replica] },
        liveness: { peers: [], reachable: () => true },
        bounds: { movesMax: 4, moveBytesMax: 1 },
      } as unknown as MovesOptions);
      moves.tick(10, false);
    };
    looks(1);
    expect(proposed).toEqual([]);
    looks(9);
    expect(proposed).toEqual([{ kind: 'owner-released', node: 'node5' }]);
  });
});
