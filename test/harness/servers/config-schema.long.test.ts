// The JSON Schema and the parser accept the same files. Only the parser knows what the values mean together,
// such as placeholders, dependencies and programs, so those are valid in all files here.

import { readFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { signalNames } from '../../../src/cluster/processes/node-process.ts';
import {
  fileKeys,
  readServerConfig,
  serviceKeys,
} from '../../../src/harness/servers/config-file.ts';
import { pathKeys } from '../../../src/harness/servers/path-config.ts';

// The parser gets the text of a file in place of its path, and finds every program and adapter.
vi.mock('../../../src/foundation/atomic-files.ts', async (original) => ({
  ...(await original<object>()),
  readGivenFile: (text: string) => text,
}));
vi.mock('node:fs', async (original) => ({
  ...(await original<object>()),
  existsSync: () => true,
  accessSync: () => undefined,
  statSync: () => ({ isFile: () => true }),
}));
vi.spyOn(process as { getuid(): number }, 'getuid').mockReturnValue(1000);

/** Each keyword of a schema has a form of its own, so the rules stay as untyped as they are parsed. */
type Parsed = ReturnType<typeof JSON.parse>;

const path = new URL('../../../templates/dsys.schema.json', import.meta.url);
const root = JSON.parse(readFileSync(path, 'utf8'));

const typeOf = (value: unknown) =>
  value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value;
const fieldsOf = (value: Parsed) => (typeOf(value) === 'object' ? Object.keys(value) : []);
const itemsOf = (value: Parsed): unknown[] => (Array.isArray(value) ? value : []);

/** The keywords of draft 7 that the schema uses. Any other one fails the test. */
const keywords: Record<string, (rule: Parsed, value: Parsed, schema: Parsed) => boolean> = {
  $ref: (name, value) => fits(root.definitions[name.split('/')[2]], value),
  type: (types, value) =>
    [types]
      .flat()
      .some((type) => (type === 'integer' ? Number.isInteger(value) : type === typeOf(value))),
  enum: (values, value) => values.includes(value),
  pattern: (pattern, value) => typeof value !== 'string' || new RegExp(pattern, 'u').test(value),
  minimum: (min, value) => typeof value !== 'number' || value >= min,
  maximum: (max, value) => typeof value !== 'number' || value <= max,
  items: (rule, value) => itemsOf(value).every((item) => fits(rule, item)),
  minItems: (min, value) => !Array.isArray(value) || value.length >= min,
  maxItems: (max, value) => itemsOf(value).length <= max,
  uniqueItems: (_, value) => new Set(itemsOf(value)).size === itemsOf(value).length,
  required: (names, value) =>
    typeOf(value) !== 'object' || names.every((name: string) => name in value),
  minProperties: (min, value) => typeOf(value) !== 'object' || fieldsOf(value).length >= min,
  propertyNames: (rule, value) => fieldsOf(value).every((name) => fits(rule, name)),
  properties: (rules, value) =>
    fieldsOf(value).every((name) => fits(rules[name] ?? {}, value[name])),
  additionalProperties: (rule, value, { properties = {}, patternProperties = {} }) =>
    fieldsOf(value)
      .filter((name) => !(name in properties))
      .filter((name) => !Object.keys(patternProperties).some((pattern) => name.match(pattern)))
      .every((name) => rule !== false && fits(rule, value[name])),
  allOf: (rules, value) => rules.every((rule: Parsed) => fits(rule, value)),
  anyOf: (rules, value) => rules.some((rule: Parsed) => fits(rule, value)),
  not: (rule, value) => !fits(rule, value),
  if: (rule, value, schema) => fits(fits(rule, value) ? schema.then : schema.else, value),
};
const passive = '$schema title description definitions patternProperties then else'.split(' ');

function fits(schema: Parsed, value: unknown): boolean {
  return Object.entries(schema).every(
    ([name, rule]) => passive.includes(name) || (keywords[name] as Parsed)(rule, value, schema),
  );
}

const scalars = [null, true, 0, 2, 31, 1.5, '', '2', '31', 'false', 'a', 'a b', 'a:1'];
const values = [
  ...scalars,
  ...[[], {}, ['a'], ['a', 'a'], ['a', 2], ['a:1', '[::1]:2'], [['a', 2]], [[]], [{ a: 1 }]],
  ...[{ a: null }, { a: 1 }, { a: ['b'] }, { a: [] }, { a: { b: 1 } }, { 'a=': 1 }, { '../a': 1 }],
];

const withService = (db: unknown) => ({ services: { db, a: { command: 'a' } } });
const valuesFor = (key: string) => {
  if (key === 'stopSignal') return [...values, ...signalNames, 'SIGNOTHING'];
  // A schema cannot check that these name a port or a service of the same file.
  if (key === 'sockets')
    return [...scalars, [], {}, ['a'], ...['a', 1, ['a'], { a: 1 }].map((client) => ({ client }))];
  return key === 'dependsOn' ? [null, 'a', [], ['a'], {}, [['a']]] : values;
};

const files = {
  'keys of the file': [...fileKeys, 'x-a', 'other'].flatMap((key) =>
    values.map((value) => ({ ...withService({ command: 'a' }), [key]: value })),
  ),
  'keys of a service': [...serviceKeys, 'x-a', 'other'].flatMap((key) =>
    valuesFor(key).map((value) => withService({ command: 'a', [key]: value })),
  ),
  'keys of a happy path': [...pathKeys, 'x-a', 'other'].flatMap((key) =>
    [...values, '1.5m', '0s', '2 s'].map((value) => ({
      ...withService({ command: 'a' }),
      requests: { [key]: value },
    })),
  ),
  upstreams: [...serviceKeys, 'x-a'].flatMap((key) =>
    (key === 'upstream' ? values : [null, 'a', 2]).map((value) =>
      withService({ upstream: 'a:1', [key]: value }),
    ),
  ),
  'names of services': ['primary', 'leader', 'all', 'settings', '1a', 'a b'].map((name) => ({
    services: { [name]: { command: 'a' } },
  })),
};

test.each(Object.entries(files))('they agree on %s', async (_, all) => {
  const disagreements: string[] = [];
  for (const file of all) {
    const text = JSON.stringify(file);
    const refusal = await readServerConfig(text, {}).then(() => null, String);
    if (fits(root, file) !== (refusal === null)) disagreements.push(refusal ?? `accepted: ${text}`);
  }
  expect(disagreements).toEqual([]);
});
