// The format on the wire and on the disk, in one text. Old logs and older nodes rely on it: numbers
// never change, and new fields are only added at the end.

import { expect, test } from 'vitest';
import * as clientMessage from '../../../src/foundation/wire/client-message.ts';
import * as entry from '../../../src/foundation/wire/entry.ts';
import { dropReasons, frameKinds, protocolVersion } from '../../../src/foundation/wire/frame.ts';
import * as peerMessage from '../../../src/foundation/wire/peer-message.ts';
import type { AnyFields, AnySchema } from '../../../src/foundation/wire/schema.ts';
import * as schema from '../../../src/foundation/wire/schema.ts';
import * as stateRow from '../../../src/foundation/wire/state-row.ts';
import * as statement from '../../../src/foundation/wire/statement.ts';

const isSchema = (value: unknown): value is AnySchema =>
  typeof value === 'object' && value !== null && 'is' in value && typeof value.is === 'string';

const exported = [schema, clientMessage, entry, statement, stateRow, peerMessage].flatMap(
  (module) => Object.entries<unknown>(module),
);
const names = new Map(
  exported.flatMap(([name, value]) => (isSchema(value) ? [[value, name] as const] : [])),
);

const nameOf = (schema: AnySchema): string => names.get(schema) ?? textOf(schema);

function textOf(schema: AnySchema): string {
  switch (schema.is) {
    case 'leaf': {
      const { range } = schema;
      if ('min' in range) return `${range.of} ${range.min}..${range.max}`;
      if ('pattern' in range) return `text ${range.pattern}`;
      return 'numbers' in range ? JSON.stringify(range.numbers) : range.of;
    }
    case 'list':
      return `at most ${schema.max} ${nameOf(schema.item)}`;
    case 'default':
      return `${nameOf(schema.schema)} or ${JSON.stringify(schema.missing)}`;
    case 'nullable':
      return `${nameOf(schema.schema)} or null`;
    case 'struct':
      return `[${fieldsOf(schema.fields)}]`;
    case 'union':
      return Object.entries(schema.kinds)
        .map(([kind, [number, fields]]) => {
          const rest = fields === null ? 'null' : fieldsOf(fields);
          return `\n  ${kind}: [${rest === '' ? number : `${number}, ${rest}`}]`;
        })
        .join('');
    default:
      return `${schema.is} ${nameOf(schema.schema)}`;
  }
}

const fieldsOf = (fields: AnyFields): string =>
  Object.entries(fields)
    .map(([name, field]) => {
      const text = isSchema(field) ? nameOf(field) : fieldsOf(field);
      return text === name ? name : `${name}: ${text}`;
    })
    .join(', ');

test('the format has not changed, except for what was added', async () => {
  const lines = [...names].map(([schema, name]) => `${name} = ${textOf(schema)}`).sort();
  await expect(`${lines.join('\n').replaceAll('= \n', '=\n')}\n`).toMatchFileSnapshot('format.txt');
});

test('no number stands for two kinds or words', () => {
  for (const [schema, name] of names) {
    const numbers =
      schema.is === 'union'
        ? Object.values(schema.kinds).map(([number]) => number)
        : schema.is === 'leaf' && schema.range.of === 'word'
          ? Object.values(schema.range.numbers)
          : [1];
    expect(new Set(numbers).size, name).toBe(numbers.length);
    expect(Math.min(...numbers), name).toBeGreaterThan(0);
  }
});

test('frame kinds, reasons for drops and the protocol version have not changed', () => {
  expect(frameKinds).toEqual({ peer: 1, requests: 2, replies: 3, removal: 4 });
  expect(dropReasons).toEqual(['too-big', 'malformed', 'foreign-cluster', 'protocol-version']);
  expect(protocolVersion).toBe(1);
});
