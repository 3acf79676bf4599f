// An HTTP client for benchmarks. That of Node.js takes as much processor time as a server, which would hide
// the differences between servers. This one understands only responses that have a Content-Length.

import { connect, type Socket } from 'node:net';

export class HttpClient {
  readonly #port: number;
  readonly #headers: string;
  readonly #idle: Socket[] = [];

  constructor(port: number, token?: string) {
    this.#port = port;
    this.#headers = `Host: 127.0.0.1:${port}\r\n${token ? `Authorization: Bearer ${token}\r\n` : ''}`;
  }

  /** `target` is the method and the path, and `body` is ASCII. Rejects unless the status is 200. */
  send(target: string, body = ''): Promise<string> {
    const socket =
      this.#idle.pop() ?? connect({ host: '127.0.0.1', port: this.#port, noDelay: true });
    socket.write(
      `${target} HTTP/1.1\r\n${this.#headers}Content-Length: ${body.length}\r\n\r\n${body}`,
    );
    let text = '';
    return new Promise((resolve, reject) => {
      const onEnd = () => reject(new Error(`${target}: the connection was closed after ${text}`));
      const onData = (part: Buffer): void => {
        text += part.toString('latin1');
        const bodyAt = text.indexOf('\r\n\r\n') + 4;
        const length = Number(/\ncontent-length: (\d+)/i.exec(text)?.[1]);
        if (bodyAt < 4 || text.length < bodyAt + length) return;
        this.#idle.push(socket.off('data', onData).off('end', onEnd));
        if (text.startsWith('HTTP/1.1 200') && length >= 0) resolve(text.slice(bodyAt));
        else reject(new Error(`${target}: ${text}`));
      };
      socket.on('data', onData).on('end', onEnd);
    });
  }

  async close(): Promise<void> {
    for (const socket of this.#idle.splice(0)) socket.destroy();
  }
}
