// Names the requests of a happy path, and decides whether their responses report a success.

import { DsysError } from '../../../foundation/errors.ts';
import { ifPossible } from '../../../foundation/if-possible.ts';
import { shortened } from '../../../foundation/phrases.ts';
import { type Leaf, splitIntoLeaves } from '../../effects/leaves.ts';
import { limits } from '../tuning.ts';
import type { RequestsOptions, ResponseData } from '../types.ts';
import { decompressBody, type HttpMessage, type HttpRequest, type Reply } from './http-message.ts';
import { shortenBody } from './large-body.ts';
import type { Attempt, Outcome, PathRequest } from './observations.ts';
import { hashRequest } from './request-fields.ts';

type Request = Pick<HttpRequest, 'method' | 'target'> & Partial<HttpRequest>;

const idSegment = /(?<=\/)(\d+|(?=[^/]*\d)[^/]{8,}|(?=[^/]*[A-Z]{2})[^/]{16,})(?=\/|$)/g;
const firstField = /(?:^\s*|\b(?:mutation|query)\b[^{]*)\{\s*(?:\w+\s*:\s*)?(\w+)/;
/** Of an error page, only the first line of its body is of interest. */
const markup = /(<head>.*?(<\/head>|$)|<br>.*|<[^>]*>|[\s\p{Cc}])+/gsu;
const nullMark = ': null';
const excerptLengthMax = 70;
/** The path of the leaf with the whole text of a body, and the start of those for the query of a redirect. */
export const textPath = 'text';
export const queryMark = '?';
export const pageField = 'a page';
const texts = new WeakMap<HttpMessage, string>();

export function describeRequest(request: Request, id: string): PathRequest {
  const { method, target, headers } = request;
  const path = target.replace(/\?.*/, '');
  const field = graphqlFieldOf(request) ?? procedureOf(request);
  const format = (shown: string) => [method, shown, field].filter(Boolean).join(' ');
  return {
    id,
    method,
    line: format(path),
    name: format(withoutIds(path)),
    host: headers?.get('host') ?? '',
    hash: request.body === undefined ? '' : hashRequest(request as HttpRequest),
    hasIdempotencyKey: headers?.has('idempotency-key') === true,
    isWebhook: id.startsWith('webhook'),
    batch: -1,
    outcome: null,
    writes: [],
    words: [],
    exclusions: [],
  };
}

export function withoutIds(path: string): string {
  return path.replaceAll(idSegment, '*');
}

/** In a pattern, an asterisk stands for one segment. Without a GraphQL field, it matches all fields. */
export function matchesAny(patterns: readonly string[], { line }: PathRequest): boolean {
  const words = line.split(' ').map((word) => word.split('/'));
  return patterns.some((pattern) =>
    pattern.split(' ').every((word, at) => {
      const parts = word.split('/');
      return (
        parts.length === words[at]?.length &&
        parts.every((part, i) => part === '*' || part === words[at]?.[i])
      );
    }),
  );
}

export function describeReply(
  request: Request,
  reply: Reply,
  { isSuccess }: RequestsOptions,
): Outcome {
  if (typeof reply === 'string')
    return { status: reply, isSuccess: false, excerpt: '', redirect: '' };
  const { status, headers } = reply;
  const body = readText(reply);
  const text = (status < 400 && headers.get('location')) || body.slice(0, 10 * excerptLengthMax);
  const excerpt = shortened(text.replaceAll(markup, ' ').trim(), excerptLengthMax);
  const outcome = { status, excerpt, redirect: redirectOf(reply) };
  if (isSuccess !== undefined)
    return {
      ...outcome,
      isSuccess: ask(isSuccess, {
        status,
        headers: Object.fromEntries(headers),
        body: String(decompressBody(reply)),
      }),
    };
  const hasErrors =
    graphqlFieldOf(request) !== null &&
    parseObjects(body).some(({ errors }) => Object(errors).length > 0);
  return { ...outcome, isSuccess: status < 400 && !hasErrors };
}

/** `hasDetails` adds the further places in which a response can report a failure. */
export function leavesOfReply(reply: Reply, hasDetails = false): Attempt['leaves'] {
  if (typeof reply === 'string') return {};
  const all = splitIntoLeaves(readText(reply));
  const shorten = (leaves: readonly Leaf[]) =>
    leaves
      .slice(0, limits.responseValuesMax)
      .map(([path, value]) => [path, value.slice(0, limits.responseValueLengthMax)]);
  const common = [['redirect', redirectOf(reply)], ...shorten(all)];
  if (!hasDetails) return Object.fromEntries(common);
  const { query } = parseLocation(reply);
  return Object.fromEntries([
    ...common,
    ...shorten(all.filter(([path]) => !isNested(path))),
    ...Array.from(query.keys(), (name) => [queryMark + name, query.getAll(name).join(' ')]),
    ...all.flatMap(([path, text]) =>
      path === '' && !text.includes('\0') ? [[textPath, text]] : [],
    ),
  ]);
}

export function isNested(path: string): boolean {
  return path.startsWith('.') && path.includes('.', 1);
}

/**
 * Returns the names of the fields of a JSON object. Those whose value is null say so. A form that fails is
 * often shown again in place of a redirect, so these two count as fields too.
 */
export function listFields(reply: Reply): readonly string[] {
  if (typeof reply === 'string') return [];
  if (redirectOf(reply) !== '') return ['a redirect'];
  if (reply.headers.get('content-type')?.includes('html')) return [pageField];
  const body = readText(reply);
  const [object = {}] = /^\s*\{/.test(body) ? parseObjects(body) : [];
  return Object.entries(object).map(([name, value]) => (value === null ? name + nullMark : name));
}

/** True for `{ id, error }` if the usual response is `{ id, result }`. */
export function replacesField(usual: readonly string[], fields: readonly string[]): boolean {
  const isNew = (name: string) => !usual.includes(name) && !name.endsWith(nullMark);
  return usual.some((name) => !fields.includes(name)) && fields.some(isNew);
}

function readText(response: HttpMessage): string {
  const text = texts.get(response) ?? shortenBody(decompressBody(response));
  texts.set(response, text);
  return text;
}

function redirectOf(response: HttpMessage): string {
  const { path, query } = parseLocation(response);
  return [withoutIds(path), ...query.keys()].join(' ');
}

function parseLocation({ status, headers }: HttpMessage) {
  const [path = '', query] = (status >= 300 && headers.get('location')?.split(/[?#]/)) || [];
  return { path, query: new URLSearchParams(query) };
}

function ask(
  isSuccess: NonNullable<RequestsOptions['isSuccess']>,
  response: ResponseData,
): boolean {
  try {
    const result: unknown = isSuccess(response);
    if (typeof Object(result).then === 'function') throw new TypeError('it returns a promise');
    return Boolean(result);
  } catch (cause) {
    throw new DsysError({
      code: 'invalid-argument',
      message: `requests.isSuccess failed for status ${response.status}: ${Object(cause).message}`,
      hint: 'return true or false for every response; its body is a string, and may be empty or not JSON',
      cause,
    });
  }
}

/** Returns null unless the request is GraphQL, and an empty name if it has no readable query. */
function graphqlFieldOf({ target, body }: Request): string | null {
  const [{ query } = {}] = body?.includes('"query"') ? parseObjects(String(body)) : [];
  const [, field] = (typeof query === 'string' && firstField.exec(query)) || [];
  return field ?? (/\/graphql\b/.test(target) ? '' : null);
}

/** JSON-RPC sends all calls to one path. */
function procedureOf({ body }: Request): string | undefined {
  const [call = {}] = body?.includes('"params"') ? parseObjects(String(body)) : [];
  return 'params' in call && 'id' in call
    ? /^[\w.]+$/.exec(String(call.method ?? ''))?.[0]
    : undefined;
}

/** GraphQL sends one object, or a list of them for a batch. */
function parseObjects(text: string): readonly Record<string, unknown>[] {
  return ifPossible(() => [JSON.parse(text)].flat().map(Object)) ?? [];
}
