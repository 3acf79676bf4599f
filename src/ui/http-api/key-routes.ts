// `/v1/kv/KEY`: a key as a plain HTTP resource. The body is the value, and the ETag is its version. Each
// request runs `get`, `put` or `del`; conditions follow section 13 of RFC 9110.

import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http';
import { DsysError } from '../../foundation/errors.ts';
import { commandLineOf, type Endpoint, usage } from './endpoints.ts';
import { type DataResult, type Gateway, outcomeOf } from './gateway.ts';
import { type Reply, refusal, replyOf } from './responses.ts';

export const keysPath = '/v1/kv/';
export const keyVerbs = { GET: 'get', HEAD: 'get', PUT: 'put', DELETE: 'del' } as const;

type KeyMethod = keyof typeof keyVerbs;
type Fields = Readonly<Record<string, unknown>>;

export interface KeyRequest {
  readonly method: KeyMethod;
  /** The part of the path after `/v1/kv/`, still encoded. */
  readonly path: string;
  readonly query: Fields;
  readonly headers: IncomingHttpHeaders;
  readonly body: Uint8Array;
  readonly callerGone: AbortSignal;
}

/** The fields of a result that become headers or the body. */
interface KeyJson {
  readonly value?: string | null;
  readonly encoding?: 'base64';
  readonly version?: { readonly index: number } | null;
  readonly via?: string | null;
  readonly expiresAt?: string;
  readonly siblings?: readonly unknown[];
}

const parameters = ['key', 'consistency', 'via', 'timeout', 'ttl', 'fence', 'context'];
/** How often a condition is evaluated, if the key changes each time before it can be written. */
const attemptsMax = 128;

/** The command behind each method, with only the fields that a query may have. */
export function keyEndpoint(endpoints: ReadonlyMap<string, Endpoint>, method: KeyMethod): Endpoint {
  const endpoint = endpoints.get(keyVerbs[method]) as Endpoint;
  return { ...endpoint, fields: endpoint.fields.filter(({ name }) => parameters.includes(name)) };
}

export class KeyRoutes {
  readonly #gateway: Gateway;
  readonly #endpoints: Readonly<Record<KeyMethod, Endpoint>>;

  constructor(gateway: Gateway, endpoints: ReadonlyMap<string, Endpoint>) {
    this.#gateway = gateway;
    const of = (method: KeyMethod) => keyEndpoint(endpoints, method);
    this.#endpoints = { GET: of('GET'), HEAD: of('HEAD'), PUT: of('PUT'), DELETE: of('DELETE') };
  }

  async answer(request: KeyRequest): Promise<Reply> {
    const { method, query, headers, body, callerGone } = request;
    const fields: Fields = { ...query, key: keyOf(request) };
    const line = commandLineOf(this.#endpoints[method], fields);
    const condition = parseCondition(headers);
    if (method !== 'PUT' && body.length > 0)
      throw usage(`${method} takes no body`, 'put parameters into the query');
    if (line.verb === 'get')
      return readReply(await this.#gateway.execute({ ...line, callerGone }), condition);
    if ('content-range' in headers)
      throw usage('a part of a value cannot be written', 'send the whole value');
    // A tag that is empty or `null` matches nothing, so the write would be unconditional.
    if (condition?.noneMatch?.some((tag) => !/^(\*|\d+|"[^"]+")$/.test(tag)))
      throw usage(
        'If-None-Match is neither * nor a list of ETags',
        'send * to write only a new key',
      );
    const write = (...flags: readonly string[]) =>
      this.#gateway.execute({ ...line, flags: [...line.flags, ...flags], value: body });
    if (condition === null) return resultReply(await write());
    if (/^one$/i.test(String(fields.consistency)))
      throw usage('a conditional write needs quorum or all', 'writes at one have no order yet');
    const only = onlyVersion(condition);
    if (only !== null) return resultReply(await write(`--if-version=${only}`));
    // The store compares with only one version. So read the version, and write unless it has changed since.
    const read = commandLineOf(this.#endpoints.GET, {
      ...fields,
      ttl: undefined,
      context: undefined,
    });
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const found = await this.#gateway.execute(read);
      if (found.failure && found.failure.code !== 'key-not-found') return resultReply(found);
      const version = found.failure ? null : versionOf(found);
      const failed = failedHeader(condition, version);
      if (failed !== null) return conditionFailed(failed);
      const result = await write(`--if-version=${version ?? 0}`);
      if (result.failure?.code !== 'condition-failed') return resultReply(result);
    }
    const message = 'other writers changed the key each time; nothing was written';
    return refusal(new DsysError({ code: 'transaction-aborted', message, hint: 'try again' }));
  }
}

/** The key may be in the query instead, because most clients remove `.` and `..` from a path. */
function keyOf({ path, query }: KeyRequest): unknown {
  if (path === '' && query.key === undefined)
    throw usage('the path has no key', 'use /v1/kv/KEY; to list keys, use /v1/scan?prefix=PREFIX');
  if (path === '') return query.key;
  if (query.key !== undefined)
    throw usage('both the path and the query have a key', 'use one of them');
  try {
    return decodeURIComponent(path);
  } catch {
    throw usage('the key in the path is not percent-encoded UTF-8', 'write % as %25');
  }
}

function readReply(result: DataResult, condition: Condition | null): Reply {
  if (result.failure !== undefined) return resultReply(result);
  const { value, encoding, via, expiresAt, siblings }: KeyJson = result.json;
  const failed = condition && failedHeader(condition, versionOf(result));
  if (failed === 'If-Match') return conditionFailed(failed);
  // With nosniff, this type keeps a browser from rendering a value. The policy is a second defense.
  const headers: OutgoingHttpHeaders = {
    'content-type': 'application/octet-stream',
    'content-security-policy': 'sandbox',
  };
  if (via) headers['dsys-via'] = via;
  if (expiresAt) headers['dsys-expires-at'] = expiresAt;
  if (siblings) headers['dsys-siblings'] = siblings.length;
  const body = encoding ? Buffer.from(value ?? '', encoding) : (value ?? '');
  return withTag({ status: failed ? 304 : 200, headers, body }, result);
}

function resultReply(result: DataResult): Reply {
  const reply = replyOf(outcomeOf(result));
  return result.failure === undefined ? withTag(reply, result) : reply;
}

function withTag(reply: Reply, result: DataResult): Reply {
  const version = versionOf(result);
  if (version > 0) reply.headers.etag = `"${version}"`;
  return reply;
}

/** Negative for a write at `one` that is not in the log yet. Such a value has no ETag. */
function versionOf({ json }: DataResult): number {
  return (json as KeyJson).version?.index ?? 0;
}

/** The tags of each header, without their quotes. */
interface Condition {
  readonly match: readonly string[] | undefined;
  readonly noneMatch: readonly string[] | undefined;
}

/** Quotes are optional, because a shell easily removes them. Only If-None-Match accepts weak tags. */
function parseCondition(headers: IncomingHttpHeaders): Condition | null {
  const tagsOf = (text: string | undefined) =>
    text?.split(',').map((tag) => tag.trim().replace(/^"(\d+)"$/, '$1'));
  const match = tagsOf(headers['if-match']);
  const noneMatch = tagsOf(headers['if-none-match']?.replaceAll('W/', ''));
  return match || noneMatch ? { match, noneMatch } : null;
}

/** The version that satisfies the condition, if there is exactly one. 0 stands for no value. */
function onlyVersion({ match, noneMatch }: Condition): number | null {
  if (match === undefined) return noneMatch?.includes('*') ? 0 : null;
  return noneMatch === undefined && /^[1-9]\d{0,14}$/.test(match.join()) ? Number(match[0]) : null;
}

/** `version` is null if the key has no value. */
function failedHeader({ match, noneMatch }: Condition, version: number | null) {
  const matches = (tag: string) =>
    version !== null && (tag === '*' || (version > 0 && tag === `${version}`));
  if (match?.some(matches) === false) return 'If-Match';
  return noneMatch?.some(matches) ? 'If-None-Match' : null;
}

function conditionFailed(header: string): Reply {
  const message = `the key does not satisfy ${header}`;
  const hint = 'read the key to get its current ETag';
  return refusal(new DsysError({ code: 'condition-failed', message, hint }));
}
