// A new flag of a command is offered over HTTP by default, so this test keeps out those that name files.

import { expect, test } from 'vitest';
import { readEndpoints } from '../../../src/ui/http-api/endpoints.ts';

const endpoints = [...readEndpoints().values()];

test('no field names a file or a program, except the one that the page refuses', () => {
  const suspects = endpoints.flatMap(({ verb, fields }) =>
    fields
      .filter(({ name, helpValue }) =>
        /file|\bdir\b|path|command|program|yaml/i.test(`${name} ${helpValue}`),
      )
      .map(({ name }) => `${verb} ${name}`),
  );
  expect(suspects).toEqual(['check artifacts', 'workload artifacts']);
});

test('no argument has the name of a flag', () => {
  for (const { fields } of endpoints)
    expect(new Set(fields.map(({ name }) => name)).size).toBe(fields.length);
});
