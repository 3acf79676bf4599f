// A client of the echo server in proxy-server.ts. It checks every byte of a response.

import { connect, type Socket } from 'node:net';

export class EchoClient {
  readonly #socket: Socket;
  #expected: Buffer = Buffer.alloc(0);
  #resolve: () => void = () => undefined;
  #reject: (error: Error) => void = () => undefined;

  constructor(port: number) {
    this.#socket = connect({ host: '127.0.0.1', port, noDelay: true })
      .on('data', (bytes: Buffer) => this.#onBytes(bytes))
      .on('error', (error) => this.#reject(error))
      .on('end', () => this.#reject(new Error('the connection was closed')));
  }

  /** One request at a time. */
  ask(value: Buffer): Promise<void> {
    return new Promise((resolve, reject) => {
      [this.#expected, this.#resolve, this.#reject] = [value, resolve, reject];
      this.#socket.write(value);
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #onBytes(bytes: Buffer): void {
    if (!bytes.equals(this.#expected.subarray(0, bytes.length)))
      this.#reject(new Error('the response differs from the request'));
    this.#expected = this.#expected.subarray(bytes.length);
    if (this.#expected.length === 0) this.#resolve();
  }
}
