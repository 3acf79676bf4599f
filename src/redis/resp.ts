// The Redis serialization protocol, versions 2 and 3 (redis.io/docs/latest/develop/reference/protocol-spec).
// Requests arrive as arrays of byte strings, or as a line of words from a person with telnet.
// Everywhere in the gateway, a string has one character per byte (latin1). Such strings can hold any
// bytes, sort as in Redis, and can be keys of a Map.

import { DsysError, type ErrorCode } from '../foundation/errors.ts';
import { bytesOf } from '../foundation/wire/key-pattern.ts';

/** The version of Redis whose responses the gateway imitates. */
export const redisVersion = '7.0.15';

type Resp2Reply =
  | null
  | number
  | bigint
  | string
  | readonly Reply[]
  | { readonly status: string }
  | { readonly error: string }
  /** Several replies to one request. */
  | { readonly several: readonly Reply[] }
  | { readonly isNullArray: true };

type Resp3Reply =
  | Resp2Reply
  | boolean
  | { readonly double: string }
  | { readonly bigNumber: string }
  | { readonly verbatim: string; readonly format: string }
  | { readonly pairs: readonly Pair[] }
  | { readonly set: readonly Reply[] }
  | { readonly push: readonly Reply[] };

/** The reply of a command, before it is converted to the client's protocol version. */
export type Reply = Resp3Reply | { readonly resp2: Resp2Reply; readonly resp3: Resp3Reply };
export type Pair = readonly [Reply, Reply];
export type Protocol = 2 | 3;

export const ok = { status: 'OK' } as const;
/** The null of a reply that is otherwise an array. */
export const nullArray: Reply = { resp2: { isNullArray: true }, resp3: null };

export function mapOf(fields: Readonly<Record<string, Reply>>): Reply {
  return { pairs: Object.entries(fields) };
}

/** An array of pairs, which is flat in RESP2. */
export function pairList(pairs: readonly Pair[]): Reply {
  return { resp2: pairs.flat(), resp3: pairs };
}

/** Ends a command with this error; the first word is its code. */
export class RedisError extends Error {}

/** An error that also ends the enclosing script or MULTI, and undoes their writes. */
export class Aborted extends RedisError {}

/**
 * Refuses what Redis itself would do. A program for Redis does not expect that, so its other commands must
 * not take effect either: they might delete the original of what could not be stored.
 */
export class Unsupported extends Aborted {}

/** Replaces the outermost type by one that the protocol has. */
export function inProtocol(reply: Reply, protocol: Protocol): Resp3Reply {
  if (typeof reply === 'boolean' && protocol === 2) return Number(reply);
  if (reply === null || typeof reply !== 'object') return reply;
  if ('resp2' in reply) return protocol === 2 ? reply.resp2 : reply.resp3;
  if (protocol === 3 || 'length' in reply) return reply;
  if ('double' in reply) return reply.double;
  if ('bigNumber' in reply) return reply.bigNumber;
  if ('verbatim' in reply) return reply.verbatim;
  if ('pairs' in reply) return reply.pairs.flat();
  if ('set' in reply) return reply.set;
  return 'push' in reply ? reply.push : reply;
}

const lineEnd = '\r\n';

export function encode(given: Reply, protocol: Protocol): string {
  const reply = inProtocol(given, protocol);
  if (reply === null) return protocol === 3 ? '_\r\n' : '$-1\r\n';
  if (typeof reply === 'string') return `$${reply.length}\r\n${reply}\r\n`;
  if (typeof reply === 'boolean') return reply ? '#t\r\n' : '#f\r\n';
  if (typeof reply !== 'object') return `:${reply}\r\n`;
  if ('length' in reply) return `*${reply.length}\r\n${encodeAll(reply, protocol)}`;
  if ('status' in reply) return `+${oneLine(reply.status)}\r\n`;
  if ('error' in reply) return `-${oneLine(reply.error)}\r\n`;
  if ('double' in reply) return `,${reply.double}\r\n`;
  if ('bigNumber' in reply) return `(${oneLine(reply.bigNumber)}\r\n`;
  if ('verbatim' in reply) return `=${encode(`${reply.format}:${reply.verbatim}`, 3).slice(1)}`;
  if ('pairs' in reply) return `%${reply.pairs.length}\r\n${encodeAll(reply.pairs.flat(), 3)}`;
  if ('set' in reply) return `~${reply.set.length}\r\n${encodeAll(reply.set, 3)}`;
  if ('push' in reply) return `>${reply.push.length}\r\n${encodeAll(reply.push, 3)}`;
  return 'several' in reply ? encodeAll(reply.several, protocol) : '*-1\r\n';
}

const replyBytesMax = 256 << 20;

function encodeAll(replies: readonly Reply[], protocol: Protocol): string {
  let bytes = '';
  for (const reply of replies) {
    bytes += encode(reply, protocol);
    // The reply is encoded after the commit. Clients take ERR to mean that nothing was changed.
    if (bytes.length > replyBytesMax)
      throw new RedisError(
        `NOREPLY the command took effect, but its reply exceeds ${replyBytesMax >> 20} MiB`,
      );
  }
  return bytes;
}

function oneLine(text: string): string {
  return text.replace(/[\r\n]/g, ' ');
}

/** The words of a command; the first one is its name. */
export type Words = readonly string[];

/**
 * An invalid request. The connection must be closed, because it is not known where the next request begins.
 */
class ProtocolError extends RedisError {
  constructor(reason: string) {
    super(`ERR Protocol error: ${reason}`);
  }
}

const asterisk = 0x2a;
const lineBytesMax = 64 << 10;
/**
 * Larger than the cluster's limit, so that an oversized value gets a clear error and the connection stays
 * open.
 */
const wordBytesMax = 16 << 20;
const requestBytesMax = 64 << 20;
const wordsMax = 1 << 20;

/** Reads requests from the chunks of one connection. */
export class RequestReader {
  #chunks: Buffer[] = [];
  #bytes = 0;
  /** The number of buffered bytes that are needed before parsing can continue. */
  #needed = 1;
  #words: string[] = [];
  #wordBytes = 0;
  /** Words that are still missing in the present request; 0: between requests. */
  #missing = 0;

  /** The requests that this chunk completes. */
  *requests(chunk: Buffer): Generator<Words> {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    while (this.#bytes >= this.#needed) {
      const buffer = this.#chunks.length === 1 ? this.#chunks[0] : Buffer.concat(this.#chunks);
      if (buffer === undefined) return;
      const used = this.#missing === 0 ? this.#readStart(buffer) : this.#readWord(buffer);
      const rest = buffer.subarray(used);
      this.#chunks = rest.length === 0 ? [] : [rest];
      this.#bytes = rest.length;
      if (used === 0) return;
      this.#needed = 1;
      if (this.#missing > 0 || this.#words.length === 0) continue;
      const words = this.#words;
      this.#words = [];
      this.#wordBytes = 0;
      yield words;
    }
  }

  /**
   * Reads the first line of a request. Returns the number of bytes consumed, or 0 if the line is
   * incomplete.
   */
  #readStart(buffer: Buffer): number {
    const isArray = buffer[0] === asterisk;
    const line = this.#line(buffer, `too big ${isArray ? 'mbulk count string' : 'inline request'}`);
    if (line === null) return 0;
    if (isArray) {
      const count = /^\*-?\d+$/.test(line.text) ? Number(line.text.slice(1)) : Number.NaN;
      if (!(count <= wordsMax)) throw new ProtocolError('invalid multibulk length');
      this.#missing = Math.max(0, count);
    } else this.#words = wordsOf(line.text);
    return line.used;
  }

  #readWord(buffer: Buffer): number {
    const line = this.#line(buffer, 'too big bulk count string');
    if (line === null) return 0;
    if (!line.text.startsWith('$'))
      throw new ProtocolError(`expected '$', got '${line.text.slice(0, 1)}'`);
    const length = /^\$\d+$/.test(line.text) ? Number(line.text.slice(1)) : Number.NaN;
    this.#wordBytes += length;
    if (!(length <= wordBytesMax) || this.#wordBytes > requestBytesMax)
      throw new ProtocolError('invalid bulk length');
    const end = line.used + length + lineEnd.length;
    if (buffer.length < end) {
      this.#wordBytes -= length;
      this.#needed = end;
      return 0;
    }
    this.#words.push(buffer.toString('latin1', line.used, line.used + length));
    this.#missing -= 1;
    return end;
  }

  #line(buffer: Buffer, tooLong: string): { readonly text: string; readonly used: number } | null {
    const end = buffer.indexOf('\n');
    if (end > lineBytesMax || (end < 0 && buffer.length > lineBytesMax))
      throw new ProtocolError(tooLong);
    this.#needed = buffer.length + 1;
    if (end < 0) return null;
    const isWindows = buffer[end - 1] === 0x0d;
    return { text: buffer.toString('latin1', 0, isWindows ? end - 1 : end), used: end + 1 };
  }
}

/**
 * Detects HTTP requests, which a web page could make a browser send here. Redis closes such connections
 * too.
 */
const fromBrowser = /^(POST|Host:)$/i;

const quoted = /"((?:\\.|[^"\\])*)"|'((?:\\'|[^'\\]|\\(?!'))*)'/s;
/** A word of an inline request: plain characters, optionally followed by a quoted part. */
const lineWord = new RegExp(
  `[ \t\n\r]*(?![ \t\n\r])([^ \t\n\r"']*)(?:${quoted.source})?(?=[ \t\n\r]|$)`,
  'sy',
);

/** The words of a line, in which each character is a byte. */
function wordsOf(line: string): string[] {
  const text = line.replace(/\0.*/s, '').replace(/[ \t\n\r]+$/, '');
  const words: string[] = [];
  lineWord.lastIndex = 0;
  while (lineWord.lastIndex < text.length) {
    const found = lineWord.exec(text);
    if (found === null) throw new ProtocolError('unbalanced quotes in request');
    const [, plain = '', double = '', single = ''] = found;
    words.push(plain + double.replace(escapes, unescaped) + single.replaceAll("\\'", "'"));
  }
  if (fromBrowser.test(words[0] ?? '')) throw new ProtocolError('this is not an HTTP server');
  return words;
}

const escapes = /\\(?:x([0-9a-fA-F]{2})|(.))/gs;
const controls: Readonly<Record<string, string>> = {
  n: '\n',
  r: '\r',
  t: '\t',
  b: '\b',
  a: '\x07',
};

function unescaped(_: string, hexadecimal: string | undefined, character: string): string {
  if (hexadecimal !== undefined) return String.fromCharCode(Number.parseInt(hexadecimal, 16));
  return controls[character] ?? character;
}

/** The command was never sent, because the cluster did not respond to the commands before it. */
export class NotSent extends RedisError {
  constructor() {
    super(clusterDown('the cluster does not answer'));
  }
}

/** True if the cluster has not answered, so the next command would fail too. */
export function isOutage(cause: unknown): boolean {
  if (cause instanceof NotSent) return true;
  return cause instanceof DsysError && silences.includes(cause.code);
}
const silences: readonly ErrorCode[] = ['unavailable', 'timeout', 'not-running', 'outcome-unknown'];

/** True if the command can be sent again. */
export function hadNoEffect(cause: unknown): boolean {
  return isOutage(cause) && !(cause instanceof DsysError && cause.outcome === 'unknown');
}

/** Converts an error to a Redis error reply. Its first word is the code that programs act on. */
export function errorReply(cause: unknown): { readonly error: string } {
  if (cause instanceof RedisError) return { error: cause.message };
  if (cause instanceof DsysError) return { error: bytesOf(textOf(cause)) };
  // This is a bug. Log it and keep running, because other clients need the gateway.
  console.error(cause);
  return {
    error: 'ERR the gateway failed, which is a bug in dsys: see dsys logs redis.gateway',
  };
}

function textOf({ code, outcome, retryable, message, details }: DsysError): string {
  if (outcome === 'unknown')
    return 'UNKNOWN no response arrived in time: the command may have taken effect, or may still do so';
  if (code === 'transaction-aborted')
    return 'TRYAGAIN other clients changed the same keys again and again: nothing was changed';
  if (code === 'memory-full') return `OOM ${message}: nothing was changed`;
  if (code === 'overloaded') return clusterDown('the nodes have too much to do');
  const { needed, reachable, replicas } = details;
  if (code === 'unavailable' && Array.isArray(reachable) && Array.isArray(replicas))
    // Only an error about missing replicas says how many are needed. The other one is about the leader.
    return clusterDown(
      needed === undefined
        ? 'no leader for this key was found in time'
        : `only ${reachable.length} of ${replicas.length} nodes with this key can be reached`,
    );
  return retryable ? clusterDown('the cluster does not answer') : `ERR ${message}`;
}

function clusterDown(reason: string): string {
  return `CLUSTERDOWN ${reason}: nothing was changed (see dsys status)`;
}

export function syntaxError(): RedisError {
  return new RedisError('ERR syntax error');
}

export class WrongArity extends RedisError {}

export function wrongArity(name: string): RedisError {
  return new WrongArity(`ERR wrong number of arguments for '${name}' command`);
}

export function noSuchKey(): RedisError {
  return new RedisError('ERR no such key');
}

/** Runs a command and returns its reply. A RedisError becomes an error reply. */
export function replyOf<Result>(run: () => Result): Result | { readonly error: string } {
  try {
    return run();
  } catch (cause) {
    if (cause instanceof RedisError && !(cause instanceof Aborted)) return errorReply(cause);
    throw cause;
  }
}
