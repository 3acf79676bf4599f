// How a host handles members, removal notices, and clients that do not read. The machine and the
// transport are fakes; the frames are real.

import { beforeEach, describe, expect, it } from 'vitest';
import type { Input, MemberLists, Ready } from '../../../src/core/contract.ts';
import type { Member } from '../../../src/core/model/control-row.ts';
import {
  clusterId,
  connectionId,
  incarnation,
  type NodeId,
  nodeId,
  type StorageId,
  storageId,
} from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import type { Result } from '../../../src/core/model/operation.ts';
import { Host } from '../../../src/database/host/host.ts';
import { Peers } from '../../../src/database/host/peers.ts';
import {
  decodePeerFrame,
  decodeReplies,
  encodePeerFrame,
  encodeRemovalNotice,
  encodeRequests,
} from '../../../src/foundation/wire/frame.ts';

const cluster = clusterId('00000000-0000-4000-8000-000000000001');
const node1 = nodeId('node1');
const node2 = nodeId('node2');
const node3 = nodeId('node3');
const storage = (number: number): StorageId =>
  storageId(`00000000-0000-4000-8000-00000000010${number}`);
const member = (node: NodeId, number: number): Member => ({
  node,
  storageId: storage(number),
  addresses: { peer: '', client: '', bulk: '' },
  publicKey: `${node}/${number}`,
  zone: '',
});
const first = member(node1, 1);
const second = member(node2, 2);
const third = member(node3, 3);
const second2 = member(node2, 4);
const nothing: Ready = {
  persist: null,
  state: null,
  messages: [],
  replies: [],
  addressBook: null,
  events: [],
  decisions: [],
};

const connection = connectionId('client');

/** The host of node1, with a record of its actions. */
class World {
  readonly inputs: Input[] = [];
  readonly drops: string[] = [];
  readonly errors: unknown[] = [];
  readonly actions: string[] = [];
  readonly notices: StorageId[] = [];
  readonly results: Result[] = [];
  /** Frames to the client get lost. */
  losesReplies = false;
  ready: Ready = nothing;
  removed = false;
  wantsMembers = false;
  readonly host: Host;

  constructor() {
    const world = this;
    this.host = new Host({
      node: {
        step: (input) => this.#step(input),
        takeReady: () => this.ready,
        takeReleasable: () => null,
        hasOutput: false,
        get wantsMembers() {
          return world.wantsMembers;
        },
        get removed() {
          return world.removed;
        },
      },
      wallMs: () => 7,
      storage: {
        recover: () => Promise.resolve({ groups: [] }),
        persist: () => Promise.resolve(),
        saveState: () => Promise.resolve(),
        release: () => Promise.resolve(),
        logBytes: 0,
        logWrites: 0,
        close: () => Promise.resolve(),
      },
      transport: {
        start: () => Promise.resolve(),
        setMembers: (members) => this.actions.push(`members ${namesOf(members)}`),
        sendToPeer: ({ peer, frame }) => this.#onSent(peer, frame),
        sendToClient: ({ frame, onLost }) =>
          this.losesReplies ? onLost() : this.#onReplies(frame),
        acceptClients: () => Promise.resolve(),
        close: () => Promise.resolve(),
      },
      trace: { event: ({ kind }) => this.actions.push(kind) },
      counters: { drop: (reason) => this.drops.push(reason) },
      peers: new Peers([first, second, third]),
      readMembers: () => ({ members: [first, second2], removed: [second.storageId] }),
      identity: {
        clusterId: cluster,
        self: node1,
        storageId: first.storageId,
        incarnation: incarnation(1),
      },
      onWork: () => undefined,
      onFatal: (error) => this.errors.push(error),
    });
  }

  setMembers(addressBook: MemberLists): void {
    this.ready = { ...nothing, addressBook };
    this.host.flush();
    this.ready = nothing;
  }

  /** Sends a client `count` values of 1 MiB each. */
  sendValues(count: number): void {
    const value = new Uint8Array(limits.valueBytesMax);
    const result = { kind: 'read', value, version: null, via: node1 } as const;
    const replies = Array.from({ length: count }, (_, id) => ({
      connection,
      reply: { id, result },
    }));
    this.ready = { ...nothing, replies };
    this.host.flush();
    this.ready = nothing;
  }

  #onReplies(frame: Uint8Array): void {
    const decoded = decodeReplies(frame, { clusterId: cluster });
    if (decoded.kind !== 'frame') throw new Error(decoded.detail);
    this.results.push(...decoded.replies.map(({ result }) => result));
  }

  receive(from: Member, inc = 1): void {
    const frame = encodePeerFrame(headerOf(from, inc), [{ kind: 'alive' }]);
    this.host.onPeerFrame(frame, from.node);
  }

  receiveNotice(from: Member, removed: StorageId): void {
    this.host.onPeerFrame(encodeRemovalNotice(headerOf(from), removed), from.node);
  }

  pass(ticks: number): void {
    this.host.step({ kind: 'tick', ticks, wallMs: 0 });
  }

  #step(input: Input): void {
    if (input.kind !== 'tick') this.inputs.push(input);
    if (input.kind === 'removed') this.removed = true;
  }

  #onSent(peer: NodeId, frame: Uint8Array): void {
    const decoded = decodePeerFrame(frame, { clusterId: cluster });
    if (decoded.kind === 'removal') this.notices.push(decoded.removed);
    this.actions.push(`${decoded.kind} to ${peer}`);
  }
}

const headerOf = ({ node, storageId: id }: Member, inc = 1) => ({
  clusterId: cluster,
  sender: node,
  storageId: id,
  incarnation: incarnation(inc),
});
const namesOf = (members: readonly Member[]): string =>
  members
    .map(({ publicKey }) => publicKey)
    .sort()
    .join(' ');

let world: World;
beforeEach(() => {
  world = new World();
});

it('reads the clock before requests, because an idle node rarely gets a tick', () => {
  const request = {
    id: 1,
    operation: { kind: 'status' },
    consistency: 'one',
    session: null,
    forward: false,
    timeoutMs: 100,
  } as const;
  const requests = [request];
  world.host.onClientFrame(encodeRequests({ clusterId: cluster, requests }), connection);
  const forward = encodePeerFrame(headerOf(second), [{ kind: 'forward', request }]);
  world.host.onPeerFrame(forward, node2);
  const clock = { kind: 'clock', wallMs: 7 };
  expect(world.inputs.filter(({ kind }) => kind !== 'peer-up')).toEqual([
    clock,
    { kind: 'request', connection, request },
    clock,
    { kind: 'message', from: node2, message: { kind: 'forward', request } },
  ]);
});

describe('a change of members', () => {
  it('takes effect after all messages were sent', () => {
    const alive = { to: node3, lane: 'raft', message: { kind: 'alive' } } as const;
    const event = { kind: 'something', group: null, detail: {} };
    const addressBook = { members: [first, second], removed: [third] };
    world.ready = { ...nothing, messages: [alive], addressBook, events: [event] };
    world.host.flush();
    expect(world.actions).toEqual([
      'frame to node3',
      'members node1/1 node2/2 node3/3',
      'something',
    ]);
  });

  it('keeps the connections to removed members, unless a new member has their name', () => {
    world.setMembers({ members: [first, second2], removed: [second, third] });
    expect(world.actions).toEqual(['members node1/1 node2/4 node3/3']);
  });

  it('accepts the frames of new members, and drops those of removed ones', () => {
    const fourth = member(nodeId('node4'), 5);
    world.receive(fourth);
    expect(world.drops).toEqual(['wrong-storage']);
    world.setMembers({ members: [first, second, fourth], removed: [third] });
    world.receive(fourth);
    world.receive(third);
    expect(world.drops).toEqual(['wrong-storage', 'removed-member']);
    expect(world.inputs).toEqual([{ kind: 'message', from: 'node4', message: { kind: 'alive' } }]);
  });

  it('does not report that removed members are down', () => {
    for (const peer of [node2, node3]) world.host.onPeerConnected(peer);
    world.setMembers({ members: [first, second], removed: [third] });
    for (const peer of [node2, node3]) world.host.onPeerDisconnected(peer);
    expect(world.inputs).toEqual([{ kind: 'peer-down', peer: node2 }]);
  });
});

it('a newly connected peer gets a message at once', () => {
  world.host.onPeerConnected(node2);
  expect(world.actions).toEqual(['frame to node2']);
  world.host.stop();
  world.host.onPeerConnected(node3);
  expect(world.actions).toHaveLength(1);
});

describe('a removed member that still sends frames', () => {
  beforeEach(() => {
    world.setMembers({ members: [first, second2], removed: [second, third] });
    world.actions.length = 0;
  });

  it('is notified once a second', () => {
    for (let i = 0; i < 5; i++) world.receive(third);
    expect(world.notices).toEqual([third.storageId]);
    world.pass(99);
    world.receive(third);
    expect(world.notices).toHaveLength(1);
    world.pass(1);
    for (let i = 0; i < 5; i++) world.receive(third);
    expect(world.notices).toEqual([third.storageId, third.storageId]);
    expect(world.actions).toEqual(['removal to node3', 'removal to node3']);
    expect(world.drops).toHaveLength(11);
    expect(world.inputs).toEqual([]);
  });

  it('is not notified if a new member has its name', () => {
    world.receive(second);
    expect([world.drops, world.actions]).toEqual([['removed-member'], []]);
  });
});

describe('a removal notice', () => {
  it('from a member, with the storage id of this node, stops the node', () => {
    world.receiveNotice(second, first.storageId);
    expect(world.inputs).toEqual([{ kind: 'removed', by: node2 }]);
    world.host.flush();
    world.host.flush();
    expect(world.errors).toHaveLength(1);
    expect(world.errors[0]).toMatchObject({
      code: 'member-removed',
      exitCode: 1,
      retryable: false,
      message: expect.stringContaining('node1'),
      hint: expect.stringContaining('dsys join'),
    });
    expect(world.host.stopped).toBe(true);
    world.receive(second);
    expect(world.inputs).toHaveLength(1);
  });

  it('with another storage id, or from a node that is not a member, is dropped', () => {
    world.setMembers({ members: [first, second2], removed: [second, third] });
    world.receiveNotice(second2, third.storageId);
    world.receiveNotice(second, first.storageId);
    world.receiveNotice(third, first.storageId);
    world.receiveNotice(member(nodeId('node9'), 9), first.storageId);
    expect(world.drops).toEqual(Array(4).fill('removal-notice'));
    world.host.flush();
    expect([world.inputs, world.errors]).toEqual([[], []]);
  });

  it('from an earlier incarnation of a member is dropped', () => {
    world.receive(second, 5);
    world.receiveNotice(second, first.storageId);
    expect(world.drops).toEqual(['removal-notice']);
  });
});

it('a node that has applied its own removal sends its last messages before it stops', () => {
  const event = { kind: 'removed-from-cluster', group: null, detail: {} };
  const alive = { to: node2, lane: 'raft', message: { kind: 'alive' } } as const;
  world.ready = { ...nothing, messages: [alive], events: [event] };
  world.removed = true;
  world.host.flush();
  expect(world.actions).toEqual(['frame to node2', 'removed-from-cluster']);
  expect(world.errors).toMatchObject([{ code: 'member-removed' }]);
});

describe('a client that does not read its replies', () => {
  const valuesMax = limits.clientCreditBytes / limits.valueBytesMax;
  const valuesReceived = () => world.results.filter(({ kind }) => kind === 'read').length;

  it('gets errors instead of values when its credit is used up', () => {
    world.sendValues(2 * valuesMax);
    expect(valuesReceived()).toBeLessThan(valuesMax);
    expect(world.results).toHaveLength(2 * valuesMax);
    expect(world.results.at(-1)).toMatchObject({ refusal: { reason: 'overloaded' } });
  });

  it('loses no credit for undelivered replies', () => {
    world.losesReplies = true;
    world.sendValues(2 * valuesMax);
    world.losesReplies = false;
    world.sendValues(1);
    expect(valuesReceived()).toBe(1);
  });

  it('gets values again after it has read', () => {
    world.sendValues(2 * valuesMax);
    const before = valuesReceived();
    const bytesRead = limits.clientCreditBytes;
    const frame = encodeRequests({ clusterId: cluster, requests: [], bytesRead });
    world.host.onClientFrame(frame, connection);
    world.sendValues(1);
    expect(valuesReceived()).toBe(before + 1);
  });
});

it('reads the cluster file after a tick, and only if the node wants it', () => {
  const world = new World();
  const tick = { kind: 'tick', ticks: 1, wallMs: 7 } as const;
  world.host.step(tick);
  world.wantsMembers = true;
  world.host.step(tick);
  const listed = { members: [first, second2], removed: [second.storageId] };
  expect(world.inputs).toEqual([{ kind: 'members', listed }]);
});
