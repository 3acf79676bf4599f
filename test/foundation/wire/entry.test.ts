// Log entries are encoded once, and keep no more in memory than their own bytes. Malformed bytes
// throw MalformedError.

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Entry } from '../../../src/core/model/configuration.ts';
import { clientId, groupId, logIndex, term } from '../../../src/core/model/ids.ts';
import {
  decodeEntry,
  decodeLogRecord,
  EntryBytes,
  encodeEntry,
  encodeLogRecord,
} from '../../../src/foundation/wire/entry.ts';
import {
  decodePeerFrame,
  decodeRequests,
  encodePeerFrame,
  encodeRequests,
} from '../../../src/foundation/wire/frame.ts';
import { MalformedError, pack } from '../../../src/foundation/wire/msgpack.ts';
import { decodeAppliedPoint, decodeRow } from '../../../src/foundation/wire/state-row.ts';
import { cluster, header } from './samples.ts';

const timestamp = { wallMs: 1_700_000_000_000, logical: 1 };
const session = { clientId: clientId('c'), seq: 1, firstUnanswered: 1, issuedAt: timestamp };
const put = (value: Uint8Array) =>
  ({ kind: 'put', key: 'k', value, ifVersion: null, context: null }) as const;

function entryOf(index: number, value: Uint8Array): Entry {
  const command = { kind: 'write', operation: put(value), session, hlc: timestamp } as const;
  return {
    index: logIndex(index),
    term: term(2),
    payload: { kind: 'command', command },
    size: value.length + 100,
  };
}

function putValueOf(entry: Entry | undefined): Uint8Array {
  if (entry?.payload.kind !== 'command') throw new Error('expected a command');
  const { command } = entry.payload;
  if (command.kind !== 'write' || command.operation.kind !== 'put') throw new Error('not a put');
  return command.operation.value;
}

function overTheWire(entry: Entry): { readonly entry: Entry | undefined; readonly frame: Buffer } {
  const append = {
    kind: 'append',
    term: term(2),
    prevIndex: logIndex(0),
    prevTerm: term(0),
    entries: [entry],
    commitIndex: logIndex(0),
  } as const;
  const message = { kind: 'group', group: groupId(1), message: append } as const;
  const frame = encodePeerFrame(header, [message, message]);
  const decoded = decodePeerFrame(frame, { clusterId: cluster });
  if (decoded.kind !== 'frame') throw new Error(decoded.kind);
  const [first] = decoded.messages;
  if (first?.kind !== 'group' || first.message.kind !== 'append') throw new Error('not an append');
  return { entry: first.message.entries[0], frame };
}

describe('the bytes of an entry', () => {
  test('are encoded once for the disk and all followers', () => {
    const entry = entryOf(1, Buffer.from('value'));
    expect(encodeEntry(entry)).toBe(encodeEntry(entry));
    expect(encodeEntry(entryOf(1, Buffer.from('value')))).toEqual(encodeEntry(entry));
  });

  test('are those that it was received in', () => {
    const sent = entryOf(1, Buffer.from('value'));
    const { entry } = overTheWire(sent);
    if (entry === undefined) throw new Error('no entry');
    expect(encodeEntry(entry)).toBe(encodeEntry(entry));
    expect(encodeEntry(entry)).toEqual(encodeEntry(sent));
    const record = { kind: 'entries', group: groupId(1), entries: [entry] } as const;
    expect(decodeLogRecord(encodeLogRecord(record))).toEqual(record);
  });

  test('outlast 2,000 small entries, but not 12 MiB of large ones', () => {
    const remembered = new EntryBytes();
    const first = entryOf(1, Buffer.of(1));
    remembered.set(first, Buffer.of(1));
    for (let i = 2; i < 2000; i++) remembered.set(entryOf(i, Buffer.of(1)), Buffer.of(1));
    expect(remembered.get(first)).toEqual(Buffer.of(1));
    for (let i = 0; i < 3; i++) remembered.set(entryOf(i, Buffer.of(1)), Buffer.alloc(4 << 20));
    expect(remembered.get(first)).toBeUndefined();
  });
});

describe('memory', () => {
  test('a received entry is a copy, and its value is a slice of this copy', () => {
    for (const bytes of [10, 5000, 50_000]) {
      const { entry, frame } = overTheWire(entryOf(1, Buffer.alloc(bytes, 7)));
      expect(putValueOf(entry)).toEqual(Buffer.alloc(bytes, 7));
      expect(putValueOf(entry).buffer).not.toBe(frame.buffer);
      expect(putValueOf(entry).buffer.byteLength).toBeLessThan(Math.max(65_537, bytes + 200));
      if (entry) expect(putValueOf(entry).buffer).toBe(encodeEntry(entry).buffer);
    }
  });

  test('the value of a received put is a copy', () => {
    const operation = put(Buffer.alloc(10, 7));
    const request = { id: 1, operation, timeoutMs: 1, session, forward: false } as const;
    const requests = [{ ...request, consistency: 'quorum' }] as const;
    const frame = encodeRequests({ clusterId: cluster, requests });
    const decoded = decodeRequests(frame, { clusterId: cluster });
    if (decoded.kind !== 'frame') throw new Error(decoded.detail);
    const got = decoded.requests[0]?.operation;
    if (got?.kind !== 'put') throw new Error('not a put');
    expect(got.value).toEqual(operation.value);
    expect(got.value.buffer).not.toBe(frame.buffer);
  });

  test('copies in the same slab do not overwrite each other', () => {
    const entries = Array.from({ length: 2000 }, (_, i) => entryOf(i + 1, Buffer.alloc(i % 97, i)));
    const decoded = entries.map((entry) => decodeEntry(Buffer.from(encodeEntry(entry))));
    expect(decoded).toEqual(entries);
  });
});

describe('malformed entries, records, rows and applied points', () => {
  const decoders = [decodeEntry, decodeLogRecord, decodeRow, decodeAppliedPoint];

  test('throw MalformedError and nothing else', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
        for (const decode of decoders) expectMalformedOrFine(() => decode(bytes));
      }),
      { numRuns: 500 },
    );
  });

  test('random lists throw MalformedError and nothing else', async () => {
    const field = fc.oneof(fc.nat(9), fc.string(), fc.constant(null), fc.array(fc.nat(9)));
    await fc.assert(
      fc.property(fc.array(field, { maxLength: 8 }), (fields) => {
        for (const decode of decoders) expectMalformedOrFine(() => decode(pack(fields)));
      }),
      { numRuns: 500 },
    );
  });

  test('an entry has an index of at least 1', () => {
    expect(() => decodeEntry(pack([0, 1, 0, 1, null]))).toThrow(MalformedError);
    expect(decodeEntry(pack([1, 1, 0, 1, null])).payload).toEqual({ kind: 'noop' });
  });

  test('the message says what was expected and what was found', () => {
    expect(() => decodeEntry(pack([1, -5, 0, 1, null]))).toThrow(
      'term: expected a whole number from 0, found -5',
    );
    expect(() => decodeRow(pack([77]))).toThrow('row: expected a known number, found 77');
    expect(() => decodeRow(Buffer.alloc(0))).toThrow('found no bytes');
  });
});

function expectMalformedOrFine(decode: () => unknown): void {
  try {
    decode();
  } catch (error) {
    expect(error).toBeInstanceOf(MalformedError);
  }
}
