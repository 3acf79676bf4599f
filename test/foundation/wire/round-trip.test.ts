// Random values of every kind of message, command, row and record are encoded and decoded without a
// change. Damaged bytes are either decoded or throw MalformedError.

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { RemovedRow } from '../../../src/core/model/applied-state.ts';
import { featureLevelOfThisBuild } from '../../../src/core/model/control-row.ts';
import { groupId } from '../../../src/core/model/ids.ts';
import { operation, reply, request, result } from '../../../src/foundation/wire/client-message.ts';
import { codecOf } from '../../../src/foundation/wire/codec.ts';
import {
  command,
  decodeDrop,
  decodeEntry,
  encodeDrop,
  encodeEntry,
  logRecord,
  payload,
} from '../../../src/foundation/wire/entry.ts';
import {
  decodePeerFrame,
  decodeReplies,
  decodeRequests,
  encodePeerFrame,
  encodeRemovalNotice,
  encodeReplies,
  encodeRequests,
} from '../../../src/foundation/wire/frame.ts';
import { MalformedError, pack, unpack } from '../../../src/foundation/wire/msgpack.ts';
import {
  anyRaftMessage,
  membershipMessage,
  peerMessage,
} from '../../../src/foundation/wire/peer-message.ts';
import { type AnyUnion, type Schema, storageId } from '../../../src/foundation/wire/schema.ts';
import {
  appliedPoint,
  decodeAppliedPoint,
  encodeAppliedPoint,
  rowKey,
  stateRow,
} from '../../../src/foundation/wire/state-row.ts';
import { arbitraryOf, entry } from './arbitrary.ts';
import { cluster, header } from './samples.ts';

const clusterId = cluster;

const unions: Readonly<Record<string, AnyUnion>> = {
  'peer message': peerMessage,
  'Raft message': anyRaftMessage,
  'membership message': membershipMessage,
  operation,
  result,
  payload,
  command,
  'state row': stateRow,
  'log record': logRecord,
};
const kinds = Object.entries(unions).flatMap(([name, { kinds }]) =>
  Object.entries(kinds).map(([kind, fields]) => {
    const schema: Schema<unknown> = { is: 'union', kinds: { [kind]: fields } };
    return [name, kind, schema] as const;
  }),
);

describe.each(kinds)('%s "%s"', (_name, _kind, schema) => {
  const { write, read } = codecOf(schema);

  test('is decoded as it was encoded', async () => {
    await fc.assert(
      fc.property(arbitraryOf(schema), (value) => {
        expect(read(unpack(pack(write(value))), 'value')).toEqual(value);
      }),
      { numRuns: 50 },
    );
  });

  test('throws only MalformedError when a byte has changed', async () => {
    await fc.assert(
      fc.property(arbitraryOf(schema), fc.nat(), fc.nat(255), (value, at, byte) => {
        const bytes = pack(write(value));
        bytes[at % bytes.length] = byte;
        try {
          read(unpack(bytes), 'value');
        } catch (error) {
          expect(error).toBeInstanceOf(MalformedError);
        }
      }),
      { numRuns: 50 },
    );
  });
});

describe('frames', () => {
  test('between nodes keep their header and their messages', async () => {
    const messages = fc.array(arbitraryOf(peerMessage), { maxLength: 5 });
    await fc.assert(
      fc.property(messages, (messages) => {
        expect(decodePeerFrame(encodePeerFrame(header, messages), { clusterId })).toEqual({
          kind: 'frame',
          header: { ...header, featureLevel: featureLevelOfThisBuild },
          messages,
        });
      }),
      { numRuns: 200 },
    );
  });

  test('with a removal notice name the sender and the removed node', async () => {
    await fc.assert(
      fc.property(arbitraryOf(storageId), (removed) => {
        expect(decodePeerFrame(encodeRemovalNotice(header, removed), { clusterId })).toEqual({
          kind: 'removal',
          header: { ...header, featureLevel: featureLevelOfThisBuild },
          removed,
        });
      }),
    );
  });

  test('without a number of received bytes have 0', () => {
    const { receivedBytes: _, ...rest } = header;
    const decoded = decodePeerFrame(encodePeerFrame(rest, []), { clusterId });
    expect(decoded).toMatchObject({ kind: 'frame', header: { receivedBytes: 0 }, messages: [] });
  });

  test('from clients keep their requests', async () => {
    await fc.assert(
      fc.property(fc.array(arbitraryOf(request), { maxLength: 5 }), (requests) => {
        expect(decodeRequests(encodeRequests({ clusterId, requests }), { clusterId })).toEqual({
          kind: 'frame',
          requests,
          bytesRead: 0,
          refusals: [],
        });
      }),
      { numRuns: 200 },
    );
  });

  test('to clients keep their replies', async () => {
    await fc.assert(
      fc.property(fc.array(arbitraryOf(reply), { maxLength: 5 }), (replies) => {
        const decoded = decodeReplies(encodeReplies({ clusterId, replies }), { clusterId });
        expect(decoded).toEqual({ kind: 'frame', replies });
      }),
      { numRuns: 200 },
    );
  });

  /** The MessagePack library drops a byte order mark at the start of a long string. */
  test.each([1, 20, 70, 4000])('keep the byte order mark of a key of %i letters', (length) => {
    const key = `\ufeff${'k'.repeat(length)}`;
    const operation = {
      kind: 'scan',
      group: groupId(1),
      prefix: key,
      after: key,
      limit: 1,
    } as const;
    const options = { consistency: 'quorum', timeoutMs: 1, session: null, forward: false } as const;
    const requests = [{ id: 1, operation, ...options }];
    const decoded = decodeRequests(encodeRequests({ clusterId, requests }), { clusterId });
    expect(decoded).toMatchObject({ requests });
  });
});

describe('stored bytes', () => {
  test('of log entries are decoded as they were encoded', async () => {
    await fc.assert(
      fc.property(entry, (each) => {
        expect(decodeEntry(encodeEntry(each))).toEqual(each);
      }),
      { numRuns: 200 },
    );
  });

  test('of dropped groups are decoded as they were encoded', async () => {
    const dropped = arbitraryOf(logRecord).filter((record) => record.kind === 'group-dropped');
    await fc.assert(
      fc.property(dropped, ({ kind: _, ...drop }) => {
        expect(decodeDrop(encodeDrop(drop))).toEqual(drop);
      }),
    );
  });

  test('of applied points are decoded as they were encoded', async () => {
    await fc.assert(
      fc.property(arbitraryOf(appliedPoint), (point) => {
        expect(decodeAppliedPoint(encodeAppliedPoint(point))).toEqual(point);
      }),
    );
  });
});

test('only the rows with the same identity have the same key', async () => {
  const identity = (row: RemovedRow | { readonly kind: string }): unknown => {
    if ('clientId' in row) return [row.kind, row.clientId];
    if ('number' in row) return [row.kind, row.number];
    if (row.kind === 'batch' && 'digest' in row) return [row.kind, row.digest];
    if ('sequence' in row) return [row.kind, row.sequence];
    if ('txn' in row) return [row.kind, row.txn.clientId, row.txn.seq];
    if ('id' in row) return [row.kind, row.id];
    if ('name' in row) return [row.kind, row.name];
    return 'key' in row ? [row.kind, row.key] : [row.kind];
  };
  const rows = arbitraryOf(stateRow);
  await fc.assert(
    fc.property(rows, rows, (a, b) => {
      const same = JSON.stringify(identity(a)) === JSON.stringify(identity(b));
      expect(rowKey(a) === rowKey(b)).toBe(same);
    }),
    { numRuns: 300 },
  );
});
