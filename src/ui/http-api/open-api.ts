// Describes the endpoints of `dsys serve` in OpenAPI 3.1.

import { errorCodes } from '../../foundation/errors.ts';
import { type Field, readManifest } from '../terminal/manifest.ts';
import { type Endpoint, stepsField, streams } from './endpoints.ts';
import { keyEndpoint, keysPath } from './key-routes.ts';
import { statuses } from './responses.ts';

const text = { type: 'string' };

const answer = {
  type: 'object',
  required: ['schema'],
  additionalProperties: true,
  properties: {
    schema: { type: 'integer', const: 1 },
    error: {
      type: 'object',
      required: ['code', 'message', 'hint', 'retryable', 'details'],
      properties: {
        code: { ...text, enum: Object.keys(errorCodes) },
        message: text,
        hint: text,
        retryable: { type: 'boolean' },
        details: { type: 'object', additionalProperties: true },
      },
    },
  },
};

const content = { schema: { $ref: '#/components/schemas/Answer' } };
const objectOf = (properties: object) => ({
  type: 'object',
  additionalProperties: true,
  properties,
});
const listOf = (items: object) => ({ type: 'array', items });
const outcome = { ...text, enum: ['ok', 'failed', 'unknown'] };
const version = { ...objectOf({ index: { type: 'integer' } }), type: ['object', 'null'] };
const entry = { key: text, value: { type: ['string', 'null'] }, encoding: text, version };
const written = { outcome, key: text, version, acks: listOf(text), via: text };

/** The main fields of the results that programs read most. A test compares them with real responses. */
const results: Readonly<Record<string, object>> = {
  put: written,
  del: written,
  incr: { ...written, value: { type: 'integer' } },
  get: { ...entry, found: { type: 'boolean' }, expiresAt: text, via: text },
  scan: {
    entries: listOf(objectOf({ ...entry, expiresAt: text })),
    count: { type: 'integer' },
    cursor: { type: ['string', 'null'] },
  },
  txn: { outcome, committed: { type: 'boolean' }, reads: listOf(objectOf(entry)) },
};

const allStatuses = [
  ...Object.values(statuses),
  [401, 'The token is missing or wrong.'],
  [403, 'Host or Origin is foreign.'],
  [405, 'The command does not take this method. The header Allow lists those that it takes.'],
  [412, 'A condition failed. Nothing was changed.'],
  [415, 'The body has a Content-Encoding.'],
];
const headers = {
  'dsys-exit-code': {
    description: 'The exit code of the command. Absent from streams.',
    schema: { type: 'integer' },
  },
};

const commonResponses = Object.fromEntries(
  allStatuses.map(([status]) => [status, { $ref: `#/components/responses/${status}` }]),
);

export function openApiOf(endpoints: ReadonlyMap<string, Endpoint>, url: string): object {
  const responses = allStatuses.map(([status, description]) => [
    status,
    { description, headers, content: { 'application/json': content } },
  ]);
  return {
    openapi: '3.1.0',
    info: {
      title: 'dsys',
      version: readManifest().version,
      description: 'The commands for one cluster.',
    },
    servers: [{ url }],
    security: [{ token: [] }],
    paths: Object.fromEntries([
      [`${keysPath}{key}`, keyPathOf(endpoints)],
      ...[...endpoints].map(([verb, endpoint]) => [`/v1/${verb}`, pathOf(endpoint)]),
    ]),
    components: {
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
      schemas: { Answer: answer },
      responses: Object.fromEntries(responses),
    },
  };
}

function pathOf({ verb, summary, fields, isRead }: Endpoint): object {
  const stream = {
    description:
      'One JSON value on each line, until the caller hangs up. An error is the last line.',
    ...(verb === 'watch' && {
      headers: { 'dsys-cursor': { description: 'Where the watch has begun.', schema: text } },
    }),
    content: { 'application/x-ndjson': content },
  };
  const streaming = fields.find(({ name }) => name === 'follow' || name === 'hold');
  const result = results[verb];
  const typed = result && { schema: { allOf: [content.schema, objectOf(result)] } };
  const respondOrStream = {
    description: `One JSON value. With ${streaming?.name}: ${stream.description}`,
    headers,
    content: { 'application/json': typed ?? content, ...stream.content },
  };
  const responses = {
    ...commonResponses,
    ...(typed && {
      200: { description: 'Done.', headers, content: { 'application/json': typed } },
    }),
    ...(streaming && { 200: respondOrStream }),
    ...(streams.includes(verb) && { 200: stream }),
  };
  const schema = {
    type: 'object',
    additionalProperties: false,
    required: fields.filter(({ required }) => required).map(({ name }) => name),
    properties: Object.fromEntries(fields.map((field) => [field.name, bodySchemaOf(field)])),
  };
  const requestBody = {
    required: schema.required.length > 0,
    content: { 'application/json': { schema } },
  };
  const parameters = fields.map(parameterOf);
  return {
    post: { operationId: verb, summary, requestBody, responses },
    ...(isRead && { get: { operationId: `${verb}-by-query`, summary, parameters, responses } }),
  };
}

function parameterOf(field: Field): object {
  return {
    name: field.name,
    in: 'query',
    required: field.required ?? false,
    schema: schemaOf(field),
  };
}

function keyPathOf(endpoints: ReadonlyMap<string, Endpoint>): object {
  const described = (description: string) => ({ description, schema: text });
  const json = (description: string) => ({ description, content: { 'application/json': content } });
  const bytes = { 'application/octet-stream': { schema: { ...text, format: 'binary' } } };
  const tag = { ETag: described('The version. Absent for a write at one that is not merged yet.') };
  const operation = (method: 'GET' | 'PUT' | 'DELETE', summary: string, responses: object) => ({
    operationId: `${method.toLowerCase()}-key`,
    summary,
    parameters: [
      { name: 'key', in: 'path', required: true, ...described('At most 4 KiB of UTF-8.') },
      ...keyEndpoint(endpoints, method)
        .fields.filter(({ name }) => name !== 'key')
        .map(parameterOf),
      { name: 'If-Match', in: 'header', ...described('ETags, or * for any value.') },
      { name: 'If-None-Match', in: 'header', ...described('ETags, or * for any value.') },
    ],
    responses: { ...commonResponses, ...responses },
  });
  const valueHeaders = {
    ...tag,
    'dsys-via': described('The node that responded.'),
    'dsys-expires-at': described('When the value expires, in ISO 8601.'),
    'dsys-siblings': described('The number of concurrent values. The body is the latest one.'),
  };
  return {
    get: operation('GET', 'read a value', {
      200: { description: 'The value.', headers: valueHeaders, content: bytes },
      304: { description: 'The value has a version that If-None-Match names.' },
    }),
    put: {
      ...operation('PUT', 'write a value', {
        200: { ...json('Written. The body is that of /v1/put.'), headers: tag },
        413: json('The value is larger than 1 MiB.'),
      }),
      requestBody: { content: bytes },
    },
    delete: operation('DELETE', 'delete a key, if it exists', {}),
  };
}

/** Returns the schema of a query parameter. All values are text there, and a list repeats the name. */
function schemaOf({ type, multiple, options, description }: Field): object {
  const item = type === 'boolean' ? { type } : { ...text, enum: options };
  return { ...(multiple ? { type: 'array', items: item } : item), description };
}

/** Returns the schema of a body field. A number is accepted for text, and a single value for a list. */
function bodySchemaOf(field: Field): object {
  const { type, multiple, options, description } = field;
  if (field === stepsField) return { ...listOf(objectOf({})), description };
  const word = options === undefined ? { type: ['string', 'number'] } : { ...text, enum: options };
  const item = type === 'boolean' ? { type } : word;
  return { ...(multiple ? { anyOf: [item, { type: 'array', items: item }] } : item), description };
}
