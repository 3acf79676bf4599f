// `/v1/kv/KEY`: a key as a plain HTTP resource. The body is the value, and the ETag is its version. The
// routes call the same functions as `get`, `put` and `del`; conditions follow section 13 of RFC 9110.

import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http';
import type { Cluster } from '../../cluster/cluster.ts';
import type { ReadResult } from '../../database/client/api.ts';
import { DsysError } from '../../foundation/errors.ts';
import { parseDuration } from '../../foundation/units.ts';
import { deleteKey, presentRead, putKey, readKey, type WriteFlags } from '../cli/cluster/data.ts';
import { levels, parseContext, parseFence, parseLease, parseTtlOrKeep } from '../cli/flags.ts';
import { withFlagNames } from '../cli/usage-error.ts';
import { asDsysError } from '../terminal/error-text.ts';
import { type Endpoint, readFields, unknown, usage } from './endpoints.ts';
import { type DataResult, type Gateway, outcomeOf } from './gateway.ts';
import { type Reply, refusal, replyOf } from './responses.ts';

export const keysPath = '/v1/kv/';
export const keyVerbs = { GET: 'get', HEAD: 'get', PUT: 'put', DELETE: 'del' } as const;

type KeyMethod = keyof typeof keyVerbs;

export interface KeyRequest {
  readonly method: KeyMethod;
  /** The part of the path after `/v1/kv/`, still encoded. */
  readonly path: string;
  readonly query: Readonly<Record<string, unknown>>;
  readonly headers: IncomingHttpHeaders;
  readonly body: Uint8Array;
  readonly callerGone: AbortSignal;
}

interface KeyOperation extends KeyRequest {
  readonly key: string;
  readonly flags: WriteFlags;
  readonly condition: Condition | null;
}

/** The fields that a query may have. Each has the parser of the flag with its name. */
const parsers: Readonly<Record<string, (text: string) => unknown>> = {
  key: String,
  consistency: parseLevel,
  via: String,
  timeout: parseDuration,
  ttl: parseTtlOrKeep,
  lease: parseLease,
  fence: parseFence,
  context: parseContext,
};
/** How often a condition is evaluated, if the key changes each time before it can be written. */
const attemptsMax = 128;

/** The command behind each method, with only the fields that a query may have. */
export function keyEndpoint(endpoints: ReadonlyMap<string, Endpoint>, method: KeyMethod): Endpoint {
  const endpoint = endpoints.get(keyVerbs[method]) as Endpoint;
  return { ...endpoint, fields: endpoint.fields.filter(({ name }) => name in parsers) };
}

export async function answerKey(
  gateway: Gateway,
  endpoint: Endpoint,
  request: KeyRequest,
): Promise<Reply> {
  const { method, query, headers, body } = request;
  const { key, ...flags } = parseFields(endpoint, { ...query, key: keyOf(request) });
  const operation = { ...request, key, flags, condition: parseCondition(headers) };
  if (method !== 'PUT' && body.length > 0)
    throw usage(`${method} takes no body`, 'put parameters into the query');
  if (!endpoint.isRead) checkWrite(operation);
  return gateway
    .withCluster((cluster) => (endpoint.isRead ? read : write)(operation, cluster))
    .catch((cause) => resultReply({ json: {}, failure: asDsysError(cause) }));
}

function parseFields(endpoint: Endpoint, given: object): WriteFlags & { readonly key: string } {
  const fields: Record<string, unknown> = { consistency: 'quorum' };
  for (const [{ name }, [text = '']] of readFields(endpoint, given))
    try {
      fields[name] = parsers[name]?.(text);
    } catch (cause) {
      const error = asDsysError(cause);
      throw error.with({ message: `--${name}: ${error.message}` });
    }
  return fields as unknown as ReturnType<typeof parseFields>;
}

function parseLevel(text: string): WriteFlags['consistency'] {
  const level = levels.find((each) => each === text.toLowerCase());
  if (level !== undefined) return level;
  throw unknown('there is no level', text, levels, 'use one, quorum or all');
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

async function read(operation: KeyOperation, cluster: Cluster): Promise<Reply> {
  const { key, flags, condition, callerGone } = operation;
  const found = await readKey(key, flags, { ...cluster, signal: callerGone });
  const { value, version, via, expiresAt, siblings } = found.result;
  if (value === null) return resultReply(presentRead(key, flags, found, cluster));
  const failed = condition && failedHeader(condition, versionOf(found.result));
  if (failed === 'If-Match') return conditionFailed(failed);
  // With nosniff, this type keeps a browser from rendering a value. The policy is a second defense.
  const headers: OutgoingHttpHeaders = {
    'content-type': 'application/octet-stream',
    'content-security-policy': 'sandbox',
  };
  if (via) headers['dsys-via'] = via;
  if (expiresAt) headers['dsys-expires-at'] = expiresAt.toISOString();
  if (siblings) headers['dsys-siblings'] = siblings.length;
  return withTag({ status: failed ? 304 : 200, headers, body: value }, version);
}

function checkWrite({ headers, flags, condition }: KeyOperation): void {
  if ('content-range' in headers)
    throw usage('a part of a value cannot be written', 'send the whole value');
  // A tag that is empty or `null` matches nothing, so the write would be unconditional.
  if (condition?.noneMatch?.some((tag) => !/^(\*|\d+|"[^"]+")$/.test(tag)))
    throw usage('If-None-Match is neither * nor a list of ETags', 'send * to write only a new key');
  if (condition !== null && flags.consistency === 'one')
    throw usage('a conditional write needs quorum or all', 'writes at one have no order yet');
}

async function write(operation: KeyOperation, cluster: Cluster): Promise<Reply> {
  const { method, key, flags, condition, body } = operation;
  const writeIf = (version: number | undefined) => {
    const target = { key, flags: { ...flags, 'if-version': version }, cluster };
    return method === 'PUT' ? putKey(target, body) : deleteKey(target);
  };
  if (condition === null) return resultReply(await writeIf(undefined));
  const only = onlyVersion(condition);
  if (only !== null) return resultReply(await writeIf(only));
  // The store compares with only one version. So read the version, and write unless it has changed since.
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const version = versionOf((await readKey(key, flags, cluster)).result);
    const failed = failedHeader(condition, version);
    if (failed !== null) return conditionFailed(failed);
    const result = await writeIf(version ?? 0);
    if (result.failure?.code !== 'condition-failed') return resultReply(result);
  }
  const message = 'other writers changed the key each time; nothing was written';
  return refusal(new DsysError({ code: 'transaction-aborted', message, hint: 'try again' }));
}

function resultReply({ json, failure }: DataResult): Reply {
  if (failure !== undefined) return replyOf(outcomeOf({ json, failure: withFlagNames(failure) }));
  return withTag(replyOf(outcomeOf({ json })), json.version as ReadResult['version']);
}

/** The version is negative for a write at `one` that is not in the log yet. Such a value has no ETag. */
function withTag(reply: Reply, version: ReadResult['version']): Reply {
  if (version !== null && version.index > 0) reply.headers.etag = `"${version.index}"`;
  return reply;
}

function versionOf({ value, version }: ReadResult): number | null {
  return value === null ? null : (version?.index ?? 0);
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
