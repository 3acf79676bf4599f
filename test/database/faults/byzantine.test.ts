// What a corrupt node sends to clients and to other nodes.

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { PeerMessage } from '../../../src/core/messages.ts';
import type { Command } from '../../../src/core/model/command.ts';
import {
  connectionId,
  groupId,
  incarnation,
  logIndex,
  type NodeId,
  nodeId,
  storageId,
  term,
} from '../../../src/core/model/ids.ts';
import type { Reply } from '../../../src/core/model/operation.ts';
import { seededRandom } from '../../../src/core/model/random.ts';
import { type Forge, lieAbout } from '../../../src/database/faults/byzantine.ts';
import { FaultyTransport } from '../../../src/database/faults/faulty-transport.ts';
import type { Corruption } from '../../../src/foundation/faults/fault.ts';
import type { Transport, TransportEvents } from '../../../src/foundation/io.ts';
import { reply } from '../../../src/foundation/wire/client-message.ts';
import {
  decodePeerFrame,
  decodeReplies,
  encodePeerFrame,
  encodeReplies,
} from '../../../src/foundation/wire/frame.ts';
import { arbitraryOf } from '../../foundation/wire/arbitrary.ts';
import { cluster, frameOf, ManualTimer, node1, node2, node3 } from './test-network.ts';

const node4 = nodeId('node4');
const bytes = (text: string): Uint8Array => Buffer.from(text);
const identity = { clusterId: cluster };
const header = {
  ...identity,
  sender: node1,
  storageId: storageId('00000000-0000-4000-9000-000000000001'),
  incarnation: incarnation(1),
};
type Sent = Parameters<Transport['sendToPeer']>[0];

/** node1 with three peers. */
class Liar {
  readonly sent: Sent[] = [];
  readonly answers: Uint8Array[] = [];
  readonly received: Uint8Array[] = [];
  lost = 0;
  readonly transport: FaultyTransport;

  constructor(forge?: Forge) {
    const inner: Transport = {
      start: async () => undefined,
      setMembers: () => undefined,
      sendToPeer: (sent) => void this.sent.push(sent),
      sendToClient: ({ frame }) => void this.answers.push(frame),
      acceptClients: async () => undefined,
      close: async () => undefined,
    };
    this.transport = new FaultyTransport({
      self: node1,
      inner,
      clusterId: cluster,
      timer: new ManualTimer(),
      members: [node4, node2, node1, node3].map((node) => ({ node, publicKey: node, zone: '' })),
      random: seededRandom('liar'),
      ...(forge === undefined ? {} : { forge }),
    });
    const ignore = () => undefined;
    const events: TransportEvents = {
      onPeerFrame: (frame) => void this.received.push(frame),
      onClientFrame: ignore,
      onPeerConnected: ignore,
      onPeerDisconnected: ignore,
      onDrop: ignore,
    };
    this.transport.attach(events);
  }

  corrupt(how: Corruption, node: NodeId = node1): this {
    this.transport.change([{ kind: 'corrupt', node, how }]);
    return this;
  }

  send(peer: NodeId, message: PeerMessage): void {
    const frame = encodePeerFrame(header, [message]);
    this.transport.sendToPeer({ peer, lane: 'raft', frame });
  }

  answer(frame: Uint8Array): void {
    const onLost = (): void => {
      this.lost += 1;
    };
    this.transport.sendToClient({ connection: connectionId('c1'), frame, onLost });
  }

  /** The values that a client gets instead of `result`. */
  respondTo(result: unknown): string[] {
    this.answer(encodeReplies({ clusterId: cluster, replies: [{ id: 1, result } as Reply] }));
    const decoded = decodeReplies(this.answers.at(-1) ?? bytes(''), identity);
    return valuesIn(decoded);
  }
}

function valuesIn(data: unknown): string[] {
  if (data instanceof Uint8Array) return [Buffer.from(data).toString()];
  return typeof data === 'object' && data !== null ? Object.values(data).flatMap(valuesIn) : [];
}

const hlc = { wallMs: 1, logical: 0 };
const version = { index: logIndex(2), term: term(1), vector: {}, hlc };
const value = bytes('100');
const key = 'k';
const dot = { origin: 'node1#1', counter: 1 };
const write = { value, dot, hlc };

describe('a node that answers with wrong values', () => {
  test.each([
    ['read', { value, version, via: node1, siblings: [bytes('Zoe')] }, ['200', 'Aoe']],
    ['read', { value: null, version: null, via: node1 }, []],
    ['scanned', { entries: [{ key, value, version }], next: null }, ['200']],
    ['changes', { upTo: 2, changes: [{ key, value, version, txn: null }] }, ['200']],
    [
      'transacted',
      { txn: 'c/1', outcome: 'committed', why: null, values: [{ key, value, version }] },
      ['200'],
    ],
    [
      'conflicts',
      { conflicts: [{ key, winner: write, loser: write, isOverwritten: false }], next: null },
      ['200', '200'],
    ],
  ])('changes those of %s', (kind, fields, lies) => {
    expect(new Liar().corrupt('wrong-value').respondTo({ kind, ...fields })).toEqual(lies);
  });

  test('sends frames of the same length, which flow control counts', async () => {
    const liar = new Liar().corrupt('wrong-value');
    await fc.assert(
      fc.property(fc.array(arbitraryOf(reply), { maxLength: 3 }), (replies) => {
        const frame = encodeReplies({ clusterId: cluster, replies });
        liar.answer(frame);
        expect(liar.answers.at(-1)).toHaveLength(frame.length);
      }),
    );
  });

  test('does not lie for others, or after the fault has ended', () => {
    const liar = new Liar().corrupt('wrong-value', node2);
    const result = { kind: 'read', value, version, via: node1 };
    expect(liar.respondTo(result)).toEqual(['100']);
    liar.corrupt('wrong-value').transport.change([]);
    expect(liar.respondTo(result)).toEqual(['100']);
  });
});

describe('a lie', () => {
  test.each([
    ['100', '200'],
    ['-9', '-0'],
    ['Alice', 'Blice'],
    ['{"z":1}', '{"a":1}'],
    ['', ''],
  ])('about %j is %j', (truth, lie) => {
    expect(Buffer.from(lieAbout(bytes(truth))).toString()).toBe(lie);
  });

  test('differs from the truth, and is valid text if the truth is', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: 'binary', minLength: 1 }), (truth) => {
        const lie = lieAbout(bytes(truth));
        expect(lie).toHaveLength(bytes(truth).length);
        expect(new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(lie)).not.toBe(
          truth,
        );
      }),
    );
  });
});

const put = { kind: 'put', key, value, ifVersion: null, context: null } as const;
const session = { clientId: 'c', seq: 1, firstUnanswered: 1, issuedAt: hlc };
const part = { reads: [], writes: [{ key, value, ttlMs: null }], fences: [] };
const merged = { dot, key, value, context: {}, hlc, appliedAt: 0 };

function append(command: unknown): PeerMessage {
  const payload = { kind: 'command', command: command as Command } as const;
  const entries = [{ index: logIndex(2), term: term(1), payload, size: 100 }];
  const prevIndex = logIndex(1);
  const commitIndex = logIndex(1);
  const message = { kind: 'append', term: term(1), prevIndex, prevTerm: term(1) } as const;
  return { kind: 'group', group: groupId(1), message: { ...message, entries, commitIndex } };
}

test.each([
  { kind: 'write', operation: put, session, hlc },
  { kind: 'merge', write: merged },
  { kind: 'commit', txn: session, part, others: [], wallMs: 1, hlc },
])('an equivocating leader replicates two truths: %j', (command) => {
  const liar = new Liar().corrupt('equivocate');
  for (const peer of [node2, node3, node4]) liar.send(peer, append(command));
  const told = liar.sent.map(({ frame }) => valuesIn(decodePeerFrame(frame, identity)));
  expect(told).toEqual([['200'], ['100'], ['200']]);
});

test('a silent node sends nothing, but receives', () => {
  const liar = new Liar().corrupt('silent');
  liar.send(node2, { kind: 'alive' });
  liar.answer(bytes('reply'));
  liar.transport.onPeerFrame(frameOf(node2, 1), 'node2');
  expect([liar.sent, liar.answers]).toEqual([[], []]);
  // Otherwise the host would wait for the client to read the reply.
  expect(liar.lost).toBe(1);
  expect(liar.received).toHaveLength(1);
});

test('a replaying node repeats some of the last hundred frames', () => {
  const liar = new Liar().corrupt('replay');
  const frames = Array.from({ length: 600 }, (_, at) => frameOf(node1, at));
  const ages: number[] = [];
  for (const [at, frame] of frames.entries()) {
    liar.transport.sendToPeer({ peer: node2, lane: 'raft', frame });
    const [first, ...repeated] = liar.sent.splice(0);
    expect(first?.frame).toBe(frame);
    ages.push(...repeated.map((old) => at - frames.indexOf(old.frame)));
  }
  expect(ages.length).toBeGreaterThan(150);
  expect(ages.length).toBeLessThan(250);
  expect(Math.min(...ages)).toBeGreaterThan(0);
  expect(Math.max(...ages)).toBeGreaterThan(90);
  expect(Math.max(...ages)).toBeLessThanOrEqual(100);
});

describe('a node with bad signatures', () => {
  test('damages frames without a signature, so that others drop them', () => {
    const liar = new Liar().corrupt('bad-signature');
    liar.send(node2, { kind: 'alive' });
    const [sent] = liar.sent;
    expect(decodePeerFrame(sent?.frame ?? bytes(''), identity)).toMatchObject({
      reason: 'malformed',
      detail: expect.stringContaining('checksum'),
    });
  });

  test('sends signed messages with a wrong signature', () => {
    const question = { kind: 'ask-standing', group: groupId(1), question: 1 } as const;
    const spoiled = { ...question, question: 2 };
    const forge: Forge = {
      lie: (message) => message,
      spoil: ({ kind }) => (kind === 'ask-standing' ? spoiled : null),
    };
    const liar = new Liar(forge).corrupt('bad-signature');
    const frame = encodePeerFrame(header, [{ kind: 'alive' }, question]);
    liar.transport.sendToPeer({ peer: node2, lane: 'raft', frame });
    const [sent] = liar.sent;
    expect(decodePeerFrame(sent?.frame ?? bytes(''), identity)).toMatchObject({
      messages: [spoiled],
    });
  });
});
