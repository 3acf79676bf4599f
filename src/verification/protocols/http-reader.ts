// Collects one whole HTTP/1 request or response, with the parser of Node.js.

import process from 'node:process';
import type { HttpMessage } from '../requests/runs/http-message.ts';

interface Parser {
  [callback: number]: (...given: never[]) => unknown;
  initialize(type: number, resource: object, headerBytesMax: number): void;
  execute(bytes: Buffer): number | Error;
  finish(): void;
  close(): void;
}

type Constant =
  'REQUEST' | 'RESPONSE' | `kOn${'Headers' | 'HeadersComplete' | 'Body' | 'MessageComplete'}`;
type Head = [
  major: number,
  minor: number,
  fields: string[] | undefined,
  method: number,
  url: string,
  status?: number,
];

const { HTTPParser } = process.getBuiltinModule('_http_common') as {
  HTTPParser: Record<Constant, number> & (new () => Parser);
};
const headerBytesMax = 1 << 20;

export class HttpReader {
  #parser: Parser | null = new HTTPParser();
  readonly #received: Buffer[] = [];
  readonly #body: Buffer[] = [];
  readonly #headers = new Map<string, string>();
  #status = 0;
  #isComplete = false;

  /** For a response, pass the method of its request. */
  constructor(method?: string) {
    const parser = this.#parser as Parser;
    const addFields = (fields: readonly string[] = []): void => {
      for (let at = 0; at < fields.length; at += 2)
        this.#headers.set(String(fields[at]).toLowerCase(), String(fields[at + 1]));
    };
    parser.initialize(
      method === undefined ? HTTPParser.REQUEST : HTTPParser.RESPONSE,
      {},
      headerBytesMax,
    );
    parser[HTTPParser.kOnHeaders] = addFields;
    parser[HTTPParser.kOnHeadersComplete] = (...[, , fields, , , status = 0]: Head) => {
      addFields(fields);
      this.#status = status;
      // 1 tells the parser that no body follows.
      return Number(method === 'HEAD');
    };
    parser[HTTPParser.kOnBody] = (part: Buffer) => this.#body.push(part);
    parser[HTTPParser.kOnMessageComplete] = () => {
      this.#isComplete = method === undefined || this.#status >= 200;
    };
  }

  /** Null stands for the end of the stream. Returns the message once, when it is complete. */
  push(bytes: Buffer | null): HttpMessage | null {
    if (this.#parser === null) return null;
    if (bytes === null) this.#parser.finish();
    else {
      this.#received.push(bytes);
      this.#parser.execute(bytes);
    }
    if (!this.#isComplete) return null;
    this.close();
    return {
      bytes: Buffer.concat(this.#received.splice(0)),
      status: this.#status,
      headers: this.#headers,
      body: Buffer.concat(this.#body.splice(0)),
    };
  }

  /** The parser is native, so the garbage collector does not free it. */
  close(): void {
    this.#parser?.close();
    this.#parser = null;
  }
}
