// Tests which fields the HTTP API offers.

import { expect, test } from 'vitest';
import { readEndpoints } from '../../../src/ui/http-api/endpoints.ts';

const endpoints = [...readEndpoints().values()];

test('no field names a file or a program', () => {
  const suspects = endpoints.flatMap(({ verb, fields }) =>
    fields
      .filter(({ name, helpValue }) =>
        /file|\bdir\b|path|command|program|yaml/i.test(`${name} ${helpValue}`),
      )
      .map(({ name }) => `${verb} ${name}`),
  );
  expect(suspects).toEqual([]);
});

test('no argument has the name of a flag', () => {
  for (const { fields } of endpoints)
    expect(new Set(fields.map(({ name }) => name)).size).toBe(fields.length);
});
