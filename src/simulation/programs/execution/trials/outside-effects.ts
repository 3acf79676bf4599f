// Records the calls to outside hosts that can change something, and the mail that servers accept. Each
// becomes a row of a table that has the name of its host, so it is compared like the rows of the database.

import { isUtf8 } from 'node:buffer';
import type { Row } from '../../../../verification/effects/changes.ts';
import { safeMethods } from '../../../network/protocols/http.ts';
import type { TimedWrite } from '../../../postgres/decoding.ts';

const idempotentMethods = ['PUT', 'DELETE'];

export class OutsideEffects {
  /** The hosts that have accepted mail. */
  readonly mailServers = new Set<string>();
  /** The host and path of each call. */
  readonly endpoints = new Set<string>();
  readonly #ignore: readonly string[];
  readonly #wallMs: () => number;
  readonly #writes: TimedWrite[] = [];
  readonly #responses = new Map<string, Promise<Response>>();
  /** The latest PUT or DELETE of each URL. */
  readonly #latest = new Map<string, string>();

  constructor(ignore: readonly string[], wallMs: () => number) {
    this.#ignore = ignore;
    this.#wallMs = wallMs;
  }

  /** Returns the effects since the previous call. */
  take(): readonly TimedWrite[] {
    return this.#writes.splice(0);
  }

  onMail(host: string, mail: Row): void {
    this.mailServers.add(host);
    this.#add(host, mail);
  }

  /** A call that repeats an `Idempotency-Key` gets the first successful response, as from a real API. */
  async onCall(
    host: string,
    request: Request,
    body: Buffer,
    handle: () => Promise<Response>,
  ): Promise<Response> {
    const { method, url, headers } = request;
    const perform = async (): Promise<Response> => {
      const response = await handle();
      if (response.status < 400 && !safeMethods.includes(method))
        this.#addCall(host, request, body);
      return response;
    };
    if (!headers.get('idempotency-key')) return perform();
    const key = `${method} ${url} ${headers.get('idempotency-key')}`;
    const response =
      this.#responses.get(key)?.then((first) => (first.ok ? first : perform()), perform) ??
      perform();
    this.#responses.set(key, response);
    return (await response).clone();
  }

  #addCall(host: string, { method, url, headers }: Request, bytes: Buffer): void {
    const { pathname, search } = new URL(url);
    const text = bytes.toString(isUtf8(bytes) ? 'utf8' : 'base64');
    const body = headers.get('content-type')?.includes('x-www-form-urlencoded')
      ? formToJson(text)
      : text;
    this.endpoints.add(host + pathname);
    if (this.#ignore.includes(host + pathname) || this.#latest.get(url) === method + body) return;
    if (idempotentMethods.includes(method)) this.#latest.set(url, method + body);
    this.#add(host, {
      [method]: pathname,
      ...(search && { query: formToJson(search) }),
      ...(body && { body }),
    });
  }

  #add(table: string, after: Row): void {
    this.#writes.push({ table, keyColumns: [], before: null, after, atMs: this.#wallMs() });
  }
}

function formToJson(text: string): string {
  const fields = new URLSearchParams(text);
  return JSON.stringify(
    Object.fromEntries(Array.from(fields.keys(), (name) => [name, fields.getAll(name).join()])),
  );
}
