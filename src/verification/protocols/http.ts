// Recognizes the first line of an HTTP/1 request or response.

import { METHODS } from 'node:http';
import { safeMethods } from '../requests/runs/http-message.ts';
import { type Content, excerptOf, type Message } from './message.ts';

const headBytesMax = 16_384;
const shownLengthMax = 48;
const longId = /(?<=\/)(?=[\w-]*\d)([\w-]{8})[\w-]{12,}/g;
const segmentsMax = 8;
/** A version, or words as programmers join them. Any other segment of a path is taken for an id. */
const fixedSegment = /^(?=.{1,40}$)(v\d+|[._]?[A-Z]?[a-z]+([._-][A-Z]?[a-z]+|[A-Z][a-z]+)*)$/;

export interface RequestHead {
  readonly method: string;
  readonly target: string;
  readonly isUpgrade: boolean;
  readonly expectsContinue: boolean;
}

/** Returns null if these bytes do not begin a request. */
export function httpHeadIn(bytes: Buffer): RequestHead | null {
  const [start = ''] = bytes.toString('latin1', 0, headBytesMax).split(/(?<=\r\n)\r\n/, 1);
  const [, method = '', target = ''] = /^([A-Z-]+) (\S+) HTTP\/1\.[01]\r\n/.exec(start) ?? [];
  if (!METHODS.includes(method)) return null;
  return {
    method,
    target,
    isUpgrade: method === 'CONNECT' || /^upgrade:/im.test(start),
    expectsContinue: /^expect: *100-continue/im.test(start),
  };
}

/** Describes the request that these bytes begin, or returns null if they do not begin one. */
export function httpRequestIn(bytes: Buffer): Content | null {
  const head = httpHeadIn(bytes);
  if (head === null) return null;
  const { method, target } = head;
  const shown = target.length > shownLengthMax ? target.replaceAll(longId, '$1~') : target;
  // Name the request by its first path segment only. Later segments, and those with digits, are usually
  // ids.
  const [resource = '/'] = /^\/[A-Za-z._-]{0,24}(?=[/?]|$)/.exec(target) ?? [];
  return {
    name: `${method} ${resource}`,
    route: `${method} ${routeOf(target) || resource}`,
    text: `${method} ${excerptOf(shown, shownLengthMax)}`,
    isRead: safeMethods.includes(method),
  };
}

function routeOf(target: string): string {
  const segments = target
    .replace(/\?.*/, '')
    .split('/')
    .slice(1, 1 + segmentsMax);
  const route = segments.map((each) => (fixedSegment.test(each) ? `/${each}` : '/*')).join('');
  return route.replace(/(\/\*)+$/, '');
}

export function isServerError({ route, result = '' }: Message): boolean {
  return route !== undefined && /^5\d\d$/.test(result);
}

/** Removes the responses such as `103 Early Hints` that precede the final one. */
export function withoutInterimResponses(bytes: Buffer): Buffer {
  const status = httpStatusIn(bytes);
  const end = status !== null && status < 200 && status !== 101 ? bytes.indexOf('\r\n\r\n') : -1;
  return end < 0 ? bytes : withoutInterimResponses(bytes.subarray(end + 4));
}

/** Returns the head and the rest of a message that asks its receiver to close the connection after it. */
export function withConnectionClose(bytes: Buffer): readonly Buffer[] {
  const until = bytes.indexOf('\r\n\r\n');
  const head = bytes.toString('latin1', 0, until).replaceAll(/\r\nconnection:.*/gi, '');
  return [Buffer.from(`${head}\r\nConnection: close`, 'latin1'), bytes.subarray(until)];
}

/** Returns the status of the response that these bytes begin, or null if they do not begin one. */
export function httpStatusIn(bytes: Buffer): number | null {
  const [, status] = /^HTTP\/1\.[01] (\d{3})/.exec(bytes.toString('latin1', 0, 12)) ?? [];
  return status === undefined ? null : Number(status);
}
