// Records the calls to outside hosts that can change something, and the mail that servers accept. Each
// becomes a row of a table that has the name of its host, so it is compared like the rows of the database.

import { isUtf8 } from 'node:buffer';
import type { Row } from '../effects/changes.ts';
import { safeMethods } from './http-message.ts';
import type { TimedWrite } from './observations.ts';

interface Run {
  readonly warnings: Set<string>;
  wallMs(): number;
}

export class OutsideEffects {
  /** The hosts that have accepted mail. */
  readonly mailServers = new Set<string>();
  /** The host and path of each call. */
  readonly endpoints = new Set<string>();
  readonly #ignore: readonly string[];
  readonly #run: Run;
  readonly #writes: TimedWrite[] = [];
  /** By the method, URL, `Idempotency-Key` and body of their call. */
  readonly #responses = new Map<string, Promise<Response>>();
  readonly #countedKeys = new Set<string>();
  /** The row of the latest PUT or DELETE of each URL, or null if a DELETE has undone the PUT. */
  readonly #resources = new Map<string, Row | null>();

  constructor(ignore: readonly string[], run: Run) {
    this.#ignore = ignore;
    this.#run = run;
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
    const id =
      headers.get('idempotency-key') && `${method} ${url} ${headers.get('idempotency-key')}`;
    const perform = async (): Promise<Response> => {
      const response = await handle();
      const isReplayed = response.headers.get('idempotent-replayed') === 'true';
      if (response.status >= 400 || safeMethods.includes(method) || isReplayed) return response;
      if (id && this.#countedKeys.has(id))
        this.#run.warnings.add(`different calls to ${host} have the same Idempotency-Key`);
      else this.#addCall(host, request, body);
      if (id) this.#countedKeys.add(id);
      return response;
    };
    if (!id) return perform();
    // APIs differ in what they do with the same key and another body, so that is left to the handler.
    const key = `${id} ${body.toString('latin1')}`;
    const response =
      this.#responses.get(key)?.then((first) => (first.ok ? first : perform()), perform) ??
      perform();
    this.#responses.set(key, response);
    return (await response).clone();
  }

  #addCall(host: string, { method, url, headers }: Request, bytes: Buffer): void {
    const { pathname, search, searchParams } = new URL(url);
    const text = bytes.toString(isUtf8(bytes) ? 'utf8' : 'base64');
    const body = headers.get('content-type')?.includes('x-www-form-urlencoded')
      ? formToJson(text)
      : text;
    const row = {
      [method]: pathname,
      ...(search && { query: formToJson(search) }),
      ...(body && { body }),
    };
    this.endpoints.add(host + pathname);
    // OAuth uses POST to fetch a token (RFC 6749, section 3.2).
    if (this.#ignore.includes(host + pathname) || body.includes('"grant_type":')) return;
    // The SDK of AWS names the operation in the query, which is not part of the resource.
    searchParams.delete('x-id');
    if (method === 'PUT' || method === 'DELETE')
      this.#replace(host, `${host}${pathname}?${searchParams}`, row);
    else this.#add(host, row);
  }

  #replace(host: string, resource: string, row: Row): void {
    const before = this.#resources.get(resource);
    const undoesPut = 'DELETE' in row && (before === null || before?.PUT !== undefined);
    const after = undoesPut ? null : row;
    this.#resources.set(resource, after);
    if (before || after) this.#add(host, after, before);
  }

  #add(table: string, after: Row | null, before: Row | null = null): void {
    this.#writes.push({ table, keyColumns: [], before, after, atMs: this.#run.wallMs() });
  }
}

function formToJson(text: string): string {
  const fields = new URLSearchParams(text);
  return JSON.stringify(
    Object.fromEntries(Array.from(fields.keys(), (name) => [name, fields.getAll(name).join()])),
  );
}
