// Says whether two requests are the same one, and shows enough of a request to tell it from another.

import { createHash } from 'node:crypto';
import { shortened } from '../../../foundation/phrases.ts';
import { secretName } from '../../artifacts/secrets.ts';
import { splitIntoLeaves } from '../../effects/leaves.ts';
import { decompressBody, type HttpRequest } from './http-message.ts';

type Field = readonly [name: string, value: string];

const excerptLengthMax = 60;
const valueLengthMax = 24;
/** Clients give each request its own value in these, so they do not make it another request. */
const tracingHeader =
  /^(traceparent|tracestate|baggage|sentry-trace|b3|x-b3-.*|(x-)?(request|correlation)-id|date)$/;
const formPart = /; name="([^"]*)".*?\r\n\r\n(.*?)\r\n--/gs;

/** The hash is equal for requests with the same URL, body and headers. */
export function hashRequest(request: HttpRequest): string {
  const { method, target } = request;
  return hash(JSON.stringify([method, target, listHeaders(request), readBody(request, 'latin1')]));
}

/** Returns the fields that tell a request from one of `others`, or else the first ones of its body. */
export function excerptOfRequest(request: HttpRequest, others: readonly HttpRequest[]): string {
  const rivals = others.filter((each) => each !== request && each.target === request.target);
  const listOwn = (list: (each: HttpRequest) => readonly Field[]) => {
    const theirs = rivals.map((each) => new Map(list(each)));
    const own = list(request).filter(([name, value]) =>
      theirs.some((each) => each.get(name) !== value),
    );
    return own.length > 0 ? own : null;
  };
  const fields = listOwn(listBodyFields) ?? listOwn(listHeaders) ?? listBodyFields(request);
  const text = fields.slice(0, excerptLengthMax).map(formatField).join(', ');
  return text && `{${shortened(text, excerptLengthMax)}}`;
}

/** A hash tells two users apart without showing their tokens, and so do values that begin alike. */
function formatField([name, value]: Field): string {
  const mark = `#${hash(value).slice(0, 4)}`;
  const start = value.slice(0, valueLengthMax).replaceAll(/[\s\p{Cc}\uFFFD]+/gu, ' ');
  const shown = value.length > valueLengthMax ? `${start}… ${mark}` : start;
  return `${name && `${name}: `}${secretName.test(name) ? mark : shown}`;
}

function listBodyFields(request: HttpRequest): readonly Field[] {
  const type = request.headers.get('content-type') ?? '';
  const text = readBody(request, 'utf8');
  if (type.includes('x-www-form-urlencoded')) return [...new URLSearchParams(text)];
  if (type.includes('multipart/form-data'))
    return Array.from(text.matchAll(formPart), ([, name = '', value = '']) => [name, value]);
  return text === '' || text === '{}'
    ? []
    : splitIntoLeaves(text).map(([path, value]) => [path.slice(1), value]);
}

function listHeaders(request: HttpRequest): readonly Field[] {
  return [...request.headers]
    .filter(([name]) => !tracingHeader.test(name))
    .map(([name, value]) => [name, withoutBoundary(request, value)]);
}

function readBody(request: HttpRequest, encoding: BufferEncoding): string {
  return withoutBoundary(request, decompressBody(request).toString(encoding));
}

/** A form gets a new boundary each time it is sent. */
function withoutBoundary({ headers }: HttpRequest, text: string): string {
  const [, boundary] = /boundary="?([^";]+)/.exec(headers.get('content-type') ?? '') ?? [];
  return boundary === undefined ? text : text.replaceAll(boundary, '');
}

function hash(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}
