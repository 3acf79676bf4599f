// Checks a fault that was read from a file against its schema in kinds.ts. Errors name the field, what was
// expected, and what was found.

import type { Effect, Fault } from './fault.ts';
import type { FieldContext, Fields } from './field-checks.ts';
import { type FaultRow, faultKinds, faultTable } from './kinds.ts';

export class MalformedFault extends Error {
  override readonly name = 'MalformedFault';

  constructor(field: string, expected: string, found: unknown) {
    super(`${field}: expected ${expected}, found ${JSON.stringify(found) ?? 'nothing'}`);
  }
}

/** Throws MalformedFault, even for unknown fields, so that misspelled names are not ignored. */
export function readFault(value: unknown, place: FieldContext): Fault {
  return readWith(value, place, ({ fields }) => fields) as unknown as Fault;
}

/** Reads a fault without its times. */
export function readEffect(value: unknown, place: FieldContext): Effect {
  return readWith(value, place, (row) => {
    const { at, for: duration, ...fields } = { ...row.fields, ...row.liveFields };
    return fields;
  }) as unknown as Effect;
}

function readWith(
  value: unknown,
  place: FieldContext,
  selectFields: (row: FaultRow) => Fields | undefined,
): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null)
    throw new MalformedFault('fault', 'an object', value);
  const found = value as Readonly<Record<string, unknown>>;
  const [kind, row] = Object.entries(faultTable).find(([name]) => name === found.kind) ?? [];
  const fields = row && selectFields(row);
  if (fields === undefined) throw new MalformedFault('kind', faultKinds.join(', '), found.kind);
  for (const [name, check] of Object.entries(fields)) {
    const expected = check(found[name], place);
    if (expected !== null) throw new MalformedFault(`${kind}.${name}`, expected, found[name]);
  }
  for (const name of Object.keys(found)) {
    if (name !== 'kind' && !(name in fields)) {
      throw new MalformedFault(`${kind}.${name}`, 'no such field', found[name]);
    }
  }
  if (found.from !== undefined && found.from === found.to) {
    throw new MalformedFault(`${kind}.to`, 'another node than from', found.to);
  }
  return found;
}
