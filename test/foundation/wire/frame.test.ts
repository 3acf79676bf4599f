// Whatever bytes arrive, the decoders return a frame or a reason to drop it. They never throw.

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { limits } from '../../../src/core/model/limits.ts';
import { reply, request } from '../../../src/foundation/wire/client-message.ts';
import {
  decodePeerFrame,
  decodeReplies,
  decodeRequests,
  dropReasons,
  encodePeerFrame,
  encodeRemovalNotice,
  encodeReplies,
  encodeRequests,
  sealFrame,
} from '../../../src/foundation/wire/frame.ts';
import { peerMessage } from '../../../src/foundation/wire/peer-message.ts';
import { storageId } from '../../../src/foundation/wire/schema.ts';
import { arbitraryOf } from './arbitrary.ts';
import {
  cluster,
  header,
  otherCluster,
  peerFrameAround,
  peerFrameOf,
  resealed,
} from './samples.ts';

const expected = { clusterId: cluster };
const decoders = [decodePeerFrame, decodeRequests, decodeReplies] as const;
const messages = fc.array(arbitraryOf(peerMessage), { minLength: 1, maxLength: 3 });
const goodFrame = fc.oneof(
  messages.map((list) => encodePeerFrame(header, list)),
  fc
    .array(arbitraryOf(request), { maxLength: 3 })
    .map((requests) => encodeRequests({ clusterId: cluster, requests })),
  fc
    .array(arbitraryOf(reply), { maxLength: 3 })
    .map((replies) => encodeReplies({ clusterId: cluster, replies })),
  arbitraryOf(storageId).map((removed) => encodeRemovalNotice(header, removed)),
);

/** Expects that every decoder drops the frame, with a known reason and a short message. */
function expectDropped(frame: Uint8Array): void {
  for (const decode of decoders) {
    const result = decode(frame, expected);
    if (result.kind !== 'dropped') throw new Error('a bad frame was accepted');
    expect(dropReasons).toContain(result.reason);
    expect(result.detail.length).toBeGreaterThan(5);
    expect(result.detail.length).toBeLessThan(400);
  }
}

/** Expects that no decoder throws. */
function expectNoError(frame: Uint8Array): void {
  for (const decode of decoders) {
    const result = decode(frame, expected);
    if (result.kind === 'dropped') expect(dropReasons).toContain(result.reason);
  }
}

const reasonOf = (frame: Uint8Array) => {
  const result = decodePeerFrame(frame, expected);
  return result.kind === 'dropped' ? result.reason : 'frame';
};

const status = {
  operation: { kind: 'status' },
  consistency: 'one',
  timeoutMs: 1000,
  session: null,
  forward: false,
} as const;

describe('damaged frames', () => {
  test('random bytes are dropped', async () => {
    await fc.assert(fc.property(fc.uint8Array({ maxLength: 400 }), expectDropped), {
      numRuns: 300,
    });
  });

  test('an empty frame is dropped', () => {
    expect(reasonOf(new Uint8Array(0))).toBe('malformed');
  });

  test('truncated frames are dropped', async () => {
    await fc.assert(
      fc.property(goodFrame, fc.double({ min: 0, max: 1, maxExcluded: true }), (frame, part) =>
        expectDropped(frame.subarray(0, Math.floor(frame.length * part))),
      ),
      { numRuns: 300 },
    );
  });

  test('frames with one flipped bit are dropped', async () => {
    await fc.assert(
      fc.property(goodFrame, fc.nat(), (frame, at) => {
        const flipped = Buffer.from(frame);
        const byte = at % flipped.length;
        flipped[byte] = (flipped[byte] ?? 0) ^ (1 << (at % 8));
        expectDropped(flipped);
      }),
      { numRuns: 300 },
    );
  });

  test('a change of any bit of a frame is detected', () => {
    const frame = Buffer.from(encodePeerFrame(header, [{ kind: 'alive' }]));
    for (let bit = 0; bit < frame.length * 8; bit++) {
      const byte = bit >> 3;
      frame[byte] = (frame[byte] ?? 0) ^ (1 << (bit & 7));
      expect(reasonOf(frame), `bit ${bit}`).not.toBe('frame');
      frame[byte] = (frame[byte] ?? 0) ^ (1 << (bit & 7));
    }
    expect(reasonOf(frame)).toBe('frame');
  });

  test('a malformed request is refused, and the other requests in its frame are accepted', () => {
    const good = { ...status, id: 1 };
    const wrong = { ...status, id: 2, timeoutMs: -1 };
    const frame = encodeRequests({ clusterId: cluster, requests: [good, wrong] });
    expect(decodeRequests(frame, expected)).toMatchObject({
      requests: [{ id: 1 }],
      refusals: [{ id: 2, result: { kind: 'refused', refusal: { reason: 'invalid' } } }],
    });
  });

  test('frames with additional bytes at the end are dropped', async () => {
    await fc.assert(
      fc.property(goodFrame, fc.uint8Array({ minLength: 1, maxLength: 9 }), (frame, more) =>
        expectDropped(Buffer.concat([frame, more])),
      ),
    );
  });

  test('frames of another kind are dropped', () => {
    const requests = encodeRequests({ clusterId: cluster, requests: [] });
    expect(decodeRequests(requests, expected).kind).toBe('frame');
    expect(decodeReplies(requests, expected)).toMatchObject({ reason: 'malformed' });
    expect(decodePeerFrame(requests, expected)).toMatchObject({ reason: 'malformed' });
  });

  test('frames of an unknown kind are dropped', () => {
    const frame = encodePeerFrame(header, [{ kind: 'alive' }]);
    const bodyAt = frame.readUInt8(13);
    const unknown = sealFrame(frame, { clusterId: cluster, kind: 99, headerBytes: bodyAt });
    expectDropped(unknown);
    expect(decodePeerFrame(unknown, expected)).toMatchObject({
      reason: 'malformed',
      detail: 'frame kind: expected 1 or 4, found 99',
    });
  });
});

describe('intact frames with wrong content', () => {
  test('of another cluster are dropped', () => {
    const frame = encodePeerFrame({ ...header, clusterId: otherCluster }, [{ kind: 'alive' }]);
    expect(decodePeerFrame(frame, expected)).toEqual({
      kind: 'dropped',
      reason: 'foreign-cluster',
      detail: `from cluster ${otherCluster}`,
    });
    expect(decodePeerFrame(frame, { clusterId: otherCluster }).kind).toBe('frame');
  });

  test('of another protocol version are dropped, even if the rest is unreadable', () => {
    for (const version of [0, 2, 0xffff]) {
      const frame = Buffer.alloc(40, 0xee);
      encodePeerFrame(header, []).copy(frame, 0, 0, 12);
      frame.writeUInt16BE(version, 8);
      for (const decode of decoders) {
        const dropped = decode(frame, expected);
        expect(dropped).toMatchObject({ kind: 'dropped', reason: 'protocol-version' });
        expect(dropped).toHaveProperty('detail', `expected version 1, found ${version}`);
      }
    }
  });

  test('over the maximum size are dropped', () => {
    expect(reasonOf(Buffer.alloc(limits.nodeFrameBytesMax + 1))).toBe('too-big');
    expect(reasonOf(Buffer.alloc(limits.nodeFrameBytesMax))).toBe('malformed');
  });

  test('are dropped as a whole if one message is malformed', () => {
    const alive = [2];
    const nonsense = [99];
    expect(reasonOf(peerFrameOf([alive, alive]))).toBe('frame');
    expect(reasonOf(peerFrameOf([alive, nonsense, alive]))).toBe('malformed');
  });

  test('are dropped if a removal notice has no storage id', () => {
    const notice = encodeRemovalNotice(header, header.storageId);
    expect(reasonOf(notice)).toBe('frame');
    const bodyAt = notice.readUInt8(13);
    const empty = Buffer.concat([notice.subarray(0, bodyAt), Buffer.of(0x90)]);
    const kind = notice.readUInt8(12);
    const sealed = sealFrame(empty, { clusterId: cluster, kind, headerBytes: bodyAt });
    expect(reasonOf(sealed)).toBe('malformed');
  });

  test('are dropped if the name of the sender is invalid', () => {
    const frame = encodePeerFrame(header, []);
    frame[61] = 0x0a;
    expect(reasonOf(resealed(frame))).toBe('malformed');
    frame.writeUInt8(200, 60);
    expect(reasonOf(resealed(frame))).toBe('malformed');
  });

  test('are dropped if the number of received bytes is invalid', () => {
    const frame = encodePeerFrame(header, []);
    for (const value of [-1, 0.5, Number.NaN, Number.POSITIVE_INFINITY, 2 ** 53]) {
      frame.writeDoubleBE(value, 52);
      expect(reasonOf(resealed(frame)), String(value)).toBe('malformed');
    }
  });
});

describe('malformed bodies with a correct checksum', () => {
  test('random bytes never cause an error', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (body) =>
        expectNoError(peerFrameAround(body)),
      ),
      { numRuns: 300 },
    );
  });

  test('random lists never cause an error', async () => {
    const thing = fc.letrec((tie) => ({
      list: fc.array(tie('any'), { maxLength: 8 }),
      any: fc.oneof(
        { depthSize: 'small' },
        fc.nat(12),
        fc.maxSafeInteger(),
        fc.double(),
        fc.string(),
        fc.boolean(),
        fc.constant(null),
        fc.uint8Array(),
        tie('list'),
      ),
    }));
    await fc.assert(
      fc.property(fc.array(thing.list), (body) => expectNoError(peerFrameOf(body))),
      { numRuns: 300 },
    );
  });

  test('one changed byte never causes an error', async () => {
    await fc.assert(
      fc.property(messages, fc.nat(), fc.nat(255), (list, at, byte) => {
        const frame = Buffer.from(encodePeerFrame(header, list));
        const bodyAt = frame.readUInt8(13);
        frame[bodyAt + (at % (frame.length - bodyAt))] = byte;
        expectNoError(resealed(frame));
      }),
      { numRuns: 300 },
    );
  });

  test.each([
    ['200,000 nested lists', Buffer.alloc(200_000, 0x91)],
    ['a list with a length of 2^32 - 1', Buffer.from('ddffffffff', 'hex')],
    ['nested lists with wrong lengths', Buffer.from('dd00001000'.repeat(1000), 'hex')],
    ['a map', Buffer.from('9181a16101', 'hex')],
    ['bytes with a wrong length', Buffer.from('91c6ffffffff00', 'hex')],
    ['a string with a wrong length', Buffer.from('91dbffffffff61', 'hex')],
    ['an extension that defines a record', Buffer.from('91d4724091a161', 'hex')],
    [
      'a date, a set, an error and a regular expression',
      Buffer.from('94d6ff00000000c7017365c7037890c7037800', 'hex'),
    ],
    ['a reserved type code', Buffer.from('91c1', 'hex')],
    ['a 64-bit number', Buffer.from('9192cf0000000000000001', 'hex')],
    ['an empty body', Buffer.alloc(0)],
    ['a number instead of a list', Buffer.from('01', 'hex')],
  ])('%s: dropped as malformed', (_, body) => {
    expect(reasonOf(peerFrameAround(body))).toBe('malformed');
    expect(reasonOf(encodePeerFrame(header, [{ kind: 'alive' }]))).toBe('frame');
  });
});
