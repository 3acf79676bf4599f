// A whole HTTP request or response, and the decoding of its body.

import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { MIMEType } from 'node:util';
import zlib from 'node:zlib';
import { ifPossible } from '../../../foundation/if-possible.ts';
import { limits } from '../tuning.ts';

export interface HttpMessage {
  /** As it was sent. */
  readonly bytes: Buffer;
  /** 0 for a request. */
  readonly status: number;
  /** By their names in lowercase. */
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Buffer;
}

export interface HttpRequest extends HttpMessage {
  readonly method: string;
  readonly target: string;
}

/** `timeout` includes a response that has begun but does not end. */
export type Reply = HttpMessage | 'broken' | 'timeout';

export const safeMethods = ['GET', 'HEAD', 'OPTIONS'];

/** A body without its encodings. */
export interface Content {
  /** JSON is parsed, and a form is an object. Other text is a string, and binary data is a `Buffer`. */
  readonly value: unknown;
  /** The same as text. The numbers of JSON are still exact here. */
  readonly text: string;
}

type Encoded = Pick<HttpMessage, 'headers' | 'body'>;
type Decompress = (bytes: Buffer, options: { maxOutputLength: number }) => Buffer;

/** Some clients send `deflate` without the header of zlib. */
const decompressors = new Map<string, readonly Decompress[]>([
  ['gzip', [zlib.unzipSync]],
  ['x-gzip', [zlib.unzipSync]],
  ['deflate', [zlib.unzipSync, zlib.inflateRawSync]],
  ['br', [zlib.brotliDecompressSync]],
  ['zstd', [zlib.zstdDecompressSync]],
]);

/** Returns the body without its `Content-Encoding`. Bytes that cannot be decompressed stay as they are. */
export function decompressBody({ headers, body }: Encoded): Buffer {
  const options = { maxOutputLength: limits.messageMiBMax << 20 };
  const encodings = headers.get('content-encoding')?.toLowerCase().split(',') ?? [];
  return encodings.reduceRight((bytes, encoding) => {
    const candidates = decompressors.get(encoding.trim()) ?? [];
    const results = candidates.map((decompress) => ifPossible(() => decompress(bytes, options)));
    return results.find(Boolean) ?? bytes;
  }, body);
}

/** A body that is not what its `Content-Type` says counts as text or binary data. */
export async function decodeBody(message: Encoded): Promise<Content> {
  const bytes = decompressBody(message);
  const type = ifPossible(() => new MIMEType(message.headers.get('content-type') ?? ''));
  const form = type && (await parseForm(bytes, type).catch(() => undefined));
  if (form) return { value: form, text: toJson(form) };
  const charset = type?.params.get('charset') ?? 'utf-8';
  const text = ifPossible(() => new TextDecoder(charset, { fatal: true }).decode(bytes));
  if (text === null) return { value: bytes, text: toText(bytes) };
  // Clients often send JSON as `text/plain`, which is the default of `fetch`.
  return { value: (/^\s*[[{]/.test(text) && ifPossible(() => JSON.parse(text))) || text, text };
}

/** A name that occurs several times gets a list. */
export function collectFields<Value>(
  fields: Iterable<readonly [string, Value]>,
): Record<string, Value | Value[]> {
  return Object.fromEntries(
    Array.from(
      Map.groupBy(fields, ([name]) => name),
      ([name, all]) => {
        const values = all.map(([, value]) => value);
        return [name, values.length === 1 ? (values[0] as Value) : values];
      },
    ),
  );
}

/** Binary data becomes its hash. */
export function toText(bytes: Uint8Array): string {
  if (isUtf8(bytes)) return Buffer.from(bytes).toString();
  return `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
}

/** Like `JSON.stringify`, but bytes and big integers become text. */
export function toJson(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, key, converted) {
    const original = this[key];
    if (ArrayBuffer.isView(original)) return toText(original as Uint8Array);
    return typeof original === 'bigint' ? String(original) : converted;
  });
}

async function parseForm(bytes: Buffer, type: MIMEType): Promise<object | undefined> {
  if (type.essence === 'application/x-www-form-urlencoded') {
    const fields = [...new URLSearchParams(bytes.toString())];
    // Node.js reads forms as UTF-8, and would turn all letters of another character set into this one.
    return fields.join().includes('\uFFFD') ? undefined : collectFields(fields);
  }
  if (type.essence !== 'multipart/form-data') return undefined;
  const form = await new Response(bytes, { headers: { 'content-type': String(type) } }).formData();
  const fields: [string, unknown][] = [];
  for (const [name, part] of form) {
    const file = typeof part === 'string' ? null : part;
    const content = file && Buffer.from(await file.arrayBuffer());
    fields.push([name, file ? { filename: file.name, type: file.type, content } : part]);
  }
  return collectFields(fields);
}
