// A Redis client that shows replies byte for byte.

import { connect, type Socket } from 'node:net';

/** Where the reply that begins at `start` ends; Infinity if it is not complete. */
function endOf(bytes: string, start: number): number {
  const lineEnd = bytes.indexOf('\r\n', start);
  if (lineEnd < 0) return Infinity;
  const type = bytes.charAt(start);
  const count = Number(bytes.slice(start + 1, lineEnd));
  let end = lineEnd + 2;
  if ('$='.includes(type) && count >= 0) end += count + 2;
  const parts = '*~>%'.includes(type) ? count * (type === '%' ? 2 : 1) : 0;
  for (let part = 0; part < parts; part++) end = endOf(bytes, end);
  return end <= bytes.length ? end : Infinity;
}

export class RawClient {
  readonly socket: Socket;
  readonly #chunks: AsyncIterator<string>;
  #bytes = '';

  constructor(port: number, host = '127.0.0.1') {
    this.socket = connect({ port, host, noDelay: true }).setEncoding('latin1');
    this.#chunks = this.socket[Symbol.asyncIterator]();
    // `read` reports it.
    this.socket.on('error', () => undefined);
  }

  /** Words, or a line of them. */
  send(command: string | readonly string[]): void {
    const words = typeof command === 'string' ? command.split(' ') : command;
    const parts = words.map((word) => `$${word.length}\r\n${word}\r\n`);
    this.socket.write(`*${words.length}\r\n${parts.join('')}`, 'latin1');
  }

  async read(): Promise<string> {
    while (endOf(this.#bytes, 0) === Infinity) {
      const { value, done } = await this.#chunks.next();
      if (done) throw new Error('the connection was closed');
      this.#bytes += value;
    }
    const reply = this.#bytes.slice(0, endOf(this.#bytes, 0));
    this.#bytes = this.#bytes.slice(reply.length);
    return reply;
  }

  call(command: string | readonly string[]): Promise<string> {
    this.send(command);
    return this.read();
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }
}
