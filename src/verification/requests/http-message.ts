// A whole HTTP request or response, and the decoding of its body.

import zlib from 'node:zlib';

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
const decoders = new Map([
  ['gzip', zlib.unzipSync],
  ['deflate', zlib.unzipSync],
  ['br', zlib.brotliDecompressSync],
  ['zstd', Reflect.get(zlib, 'zstdDecompressSync')],
]);

export function decodeBody({ headers, body }: HttpMessage): string {
  try {
    return String(decoders.get(headers.get('content-encoding') ?? '')?.(body) ?? body);
  } catch {
    return String(body);
  }
}
