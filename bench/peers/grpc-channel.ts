// Unary gRPC calls over Node's HTTP/2 module: one stream per call on a few connections, which are reopened
// immediately when they are lost. The gRPC library for Node.js spends so much time on each call that it would
// make etcd look slower than it is.

import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';

/** One connection could carry all streams, but several distribute the work better. */
const connectionsPerChannel = 4;

export class GrpcChannel {
  readonly #address: string;
  readonly #sessions: (ClientHttp2Session | null)[] = new Array(connectionsPerChannel).fill(null);
  #next = 0;

  constructor(address: string) {
    this.#address = `http://${address}`;
  }

  /** `path` is `/package.Service/Method`. Rejects if the status is not 0. */
  call(path: string, message: Uint8Array): Promise<Uint8Array> {
    const stream = this.#session(this.#next++ % connectionsPerChannel).request({
      [constants.HTTP2_HEADER_METHOD]: 'POST',
      [constants.HTTP2_HEADER_PATH]: path,
      [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc',
      [constants.HTTP2_HEADER_TE]: 'trailers',
    });
    stream.end(framed(message));
    return answerOf(stream);
  }

  close(): void {
    for (const session of this.#sessions) session?.destroy();
  }

  #session(number: number): ClientHttp2Session {
    const found = this.#sessions[number];
    if (found != null && !found.destroyed && !found.closed) return found;
    const session = connect(this.#address);
    // The error of the session is also reported by each of its calls.
    session.on('error', () => session.destroy());
    this.#sessions[number] = session;
    return session;
  }
}

/** A gRPC frame starts with a byte for "not compressed" and the length in four bytes. */
function framed(message: Uint8Array): Uint8Array {
  const frame = Buffer.allocUnsafe(5 + message.length);
  frame[0] = 0;
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, 5);
  return frame;
}

function answerOf(stream: ClientHttp2Stream): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let status = 'missing';
    const note = (headers: { readonly [name: string]: unknown }): void => {
      if (headers['grpc-status'] !== undefined) {
        status = `${headers['grpc-status']} ${headers['grpc-message'] ?? ''}`.trim();
      }
    };
    stream.on('response', note).on('trailers', note);
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('error', reject);
    stream.on('close', () => {
      if (status === '0') resolve(Buffer.concat(chunks).subarray(5));
      else reject(new Error(`gRPC status ${status}`));
    });
  });
}
