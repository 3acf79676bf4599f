// Random values for any schema, so that a new message or field is tested without new test code.

import type { Arbitrary } from 'fast-check';
import * as fc from 'fast-check';
import type { Entry } from '../../../src/core/model/configuration.ts';
import { logIndex } from '../../../src/core/model/ids.ts';
import { utf8Length } from '../../../src/core/model/limits.ts';
import { counters } from '../../../src/foundation/wire/client-message.ts';
import { payload, sentEntry, storedEntry } from '../../../src/foundation/wire/entry.ts';
import {
  type AnyFields,
  type AnySchema,
  clientContext,
  count,
  key,
  node,
  origin,
  type Range,
  type Schema,
  term,
  vector,
} from '../../../src/foundation/wire/schema.ts';

/** The arbitrary of each schema; those that cannot be derived, or should be, are given here. */
const arbitraries = new Map<AnySchema, Arbitrary<unknown>>();

export function arbitraryOf<Value>(schema: Schema<Value>): Arbitrary<Value> {
  return anyOf(schema) as Arbitrary<Value>;
}

function anyOf(schema: AnySchema): Arbitrary<unknown> {
  const known = arbitraries.get(schema) ?? derived(schema);
  arbitraries.set(schema, known);
  return known;
}

function derived(schema: AnySchema): Arbitrary<unknown> {
  switch (schema.is) {
    case 'leaf':
      return inRange(schema.range);
    case 'list':
      return fc.array(anyOf(schema.item), { maxLength: 4 });
    case 'nullable':
      return fc.option(anyOf(schema.schema));
    case 'refined':
      return anyOf(schema.schema).filter(schema.isValid as (value: unknown) => boolean);
    case 'struct':
      return record(schema.fields);
    case 'union':
      return fc.oneof(
        ...Object.entries(schema.kinds).map(([kind, [, fields]]) => record(fields ?? {}, kind)),
      );
    default:
      return anyOf(schema.schema);
  }
}

function record(fields: AnyFields, kind?: string): Arbitrary<unknown> {
  const isSchema = (field: AnySchema | AnyFields): field is AnySchema =>
    typeof field.is === 'string';
  const properties = Object.entries(fields).map(
    ([name, field]) => [name, isSchema(field) ? anyOf(field) : record(field)] as const,
  );
  const required = Object.keys(fields).filter((name) => fields[name]?.is !== 'optional');
  const kinds = kind === undefined ? {} : { kind: fc.constant(kind) };
  return fc.record(
    { ...kinds, ...Object.fromEntries(properties) },
    { requiredKeys: [...Object.keys(kinds), ...required] as never[] },
  );
}

function inRange(range: Range): Arbitrary<unknown> {
  switch (range.of) {
    case 'whole':
      return whole(range.min, range.max);
    case 'text':
      return text(range.min, range.max);
    case 'bytes':
      return fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes));
    case 'pattern':
      return fc.stringMatching(range.pattern);
    case 'word':
      return fc.constantFrom(...Object.keys(range.numbers));
    case 'flag':
      return fc.boolean();
    case 'real':
      return fc.double({ min: 0, max: 1e12, noNaN: true }).map(Math.abs);
    case 'custom':
      throw new Error('add an arbitrary for this schema to test/foundation/wire/arbitrary.ts');
  }
}

/** Mostly small numbers, and those at which MessagePack changes its encoding. */
function whole(min: number, max: number): Arbitrary<number> {
  const edges = [min, max, 0, 63, 64, 127, 128, 0xffff, 0x1_0000, 0xffff_ffff, 2 ** 32];
  return fc.oneof(
    fc.integer({ min: Math.max(min, -300), max: Math.min(max, 300) }),
    fc.integer({ min, max }),
    fc.constantFrom(...edges.filter((edge) => edge >= min && edge <= max)),
  );
}

/** Valid Unicode; sometimes with a byte order mark at the start, which decoders tend to drop. */
function text(min: number, max: number): Arbitrary<string> {
  const unicode = fc.string({ unit: 'binary', maxLength: Math.min(200, max >> 2) });
  return fc
    .oneof(
      fc.string({ maxLength: 30 }),
      unicode,
      unicode.map((rest) => `\ufeff${rest}`),
    )
    .filter((text) => utf8Length(text) >= min && utf8Length(text) <= max);
}

const origins = ['log', 'node1#1', 'node2@0b7a2c91#77', 'a#4294967295', 'node1@0b7a2c91.17#2'];
const anyVector = fc
  .uniqueArray(fc.tuple(fc.constantFrom(...origins), anyOf(count)), {
    selector: ([name]) => name,
    maxLength: 4,
  })
  .map((pairs) => Object.fromEntries(pairs));

// Few different names, so that random commands are about the same nodes and keys.
arbitraries.set(node, fc.constantFrom('node1', 'node2', 'node3', 'a', 'Z.9_x-1', 'n'.repeat(64)));
arbitraries.set(
  key,
  fc.oneof(fc.constantFrom('k', 'user:1001', 'ключ', '鍵'.repeat(30)), text(1, 4096)),
);
arbitraries.set(origin, fc.constantFrom(...origins));
arbitraries.set(vector, anyVector);
arbitraries.set(clientContext, anyVector);
arbitraries.set(
  counters,
  fc.dictionary(fc.constantFrom('malformed', 'too-big'), anyOf(count), { noNullPrototype: true }),
);

export const entry: Arbitrary<Entry> = fc.record({
  index: fc.integer({ min: 1 }).map(logIndex),
  term: arbitraryOf(term),
  payload: arbitraryOf(payload),
  size: fc.nat(4 << 20),
});
arbitraries.set(sentEntry, entry);
arbitraries.set(storedEntry, entry);
