// Describes the endpoints of `dsys serve` in OpenAPI 3.1.

import { errorCodes, exitCodes } from '../../foundation/errors.ts';
import type { Field } from '../terminal/manifest.ts';
import { type Endpoint, streams } from './endpoints.ts';

/** The HTTP status for each exit code, and its meaning. */
export const statuses: Readonly<Record<number, readonly [status: number, meaning: string]>> = {
  [exitCodes.done]: [200, 'Done. The body is what the command prints with --json.'],
  [exitCodes.failed]: [422, 'It certainly failed, or a check found a violation.'],
  [exitCodes.unknown]: [504, 'The outcome is unknown: it may still take effect.'],
  [exitCodes.unavailable]: [503, 'The cluster is not available.'],
  [exitCodes.notFound]: [404, 'There is no such cluster, node or key.'],
  [exitCodes.conflict]: [409, 'It conflicts with the state of the cluster.'],
  [exitCodes.usage]: [400, 'The request is invalid.'],
  [exitCodes.bug]: [500, 'A bug in dsys, or the command was interrupted.'],
};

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
        details: { type: 'object' },
      },
    },
  },
};

const content = { schema: { $ref: '#/components/schemas/Answer' } };
const allStatuses = [
  ...Object.values(statuses),
  [401, 'The token is missing or wrong.'],
  [403, 'Host or Origin is foreign.'],
  [405, 'The command does not take this method. The header Allow lists those that it takes.'],
];
const headers = {
  'dsys-exit-code': {
    description: 'The exit code of the command. Absent from streams.',
    schema: { type: 'integer' },
  },
};

export function openApiOf(endpoints: readonly Endpoint[], version: string, url: string): object {
  const responses = allStatuses.map(([status, description]) => [
    status,
    { description, headers, content: { 'application/json': content } },
  ]);
  return {
    openapi: '3.1.0',
    info: { title: 'dsys', version, description: 'The commands for one cluster.' },
    servers: [{ url }],
    security: [{ token: [] }],
    paths: Object.fromEntries(
      endpoints.map((endpoint) => [`/v1/${endpoint.verb}`, pathOf(endpoint)]),
    ),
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
    content: { 'application/x-ndjson': content },
  };
  const respondOrStream = {
    description: `One JSON value. With follow: ${stream.description}`,
    headers,
    content: { 'application/json': content, ...stream.content },
  };
  const responses = {
    ...Object.fromEntries(
      allStatuses.map(([status]) => [status, { $ref: `#/components/responses/${status}` }]),
    ),
    ...(fields.some(({ name }) => name === 'follow') && { 200: respondOrStream }),
    ...(streams.includes(verb) && { 200: stream }),
  };
  const schema = {
    type: 'object',
    additionalProperties: false,
    required: fields.filter(({ required }) => required).map(({ name }) => name),
    properties: Object.fromEntries(fields.flatMap(propertiesOf)),
  };
  const requestBody = {
    required: schema.required.length > 0,
    content: { 'application/json': { schema } },
  };
  const parameters = fields.map((field) => ({
    name: field.name,
    in: 'query',
    required: field.required ?? false,
    schema: schemaOf(field),
  }));
  return {
    post: { operationId: verb, summary, requestBody, responses },
    ...(isRead && { get: { operationId: `${verb}-by-query`, summary, parameters, responses } }),
  };
}

/**
 * Returns the schema properties of a field. Its old names are listed too, because the schema allows no
 * unknown ones.
 */
function propertiesOf(field: Field): readonly (readonly [name: string, schema: object])[] {
  const { name, aliases = [] } = field;
  const schema = bodySchemaOf(field);
  const earlier = { ...schema, deprecated: true, description: `earlier name of ${name}` };
  return [[name, schema], ...aliases.map((alias) => [alias, earlier] as const)];
}

/** Returns the schema of a query parameter. All values are text there, and a list repeats the name. */
function schemaOf({ type, multiple, options, description }: Field): object {
  const item = type === 'boolean' ? { type } : { ...text, enum: options };
  return { ...(multiple ? { type: 'array', items: item } : item), description };
}

/** Returns the schema of a body field. A number is accepted for text, and a single value for a list. */
function bodySchemaOf({ type, multiple, options, description }: Field): object {
  const word = options === undefined ? { type: ['string', 'number'] } : { ...text, enum: options };
  const item = type === 'boolean' ? { type } : word;
  return { ...(multiple ? { anyOf: [item, { type: 'array', items: item }] } : item), description };
}
