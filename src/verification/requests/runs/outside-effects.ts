// Collects the calls to outside hosts, and the mail that servers accept. Each becomes a row of a table that
// has the name of its host, so it is compared like the rows of the database, or else it becomes an exclusion.

import type { Row } from '../../effects/changes.ts';
import { listDifferentValues } from '../../effects/leaves.ts';
import { matchesPattern } from '../../effects/words.ts';
import type { RequestsSettings } from '../options.ts';
import type { Exclusion, Reason } from '../report/exclusions.ts';
import { type CallEffect, findEffect } from './call-effects.ts';
import { withoutIds } from './http-exchange.ts';
import { decodeBody, type HttpMessage } from './http-message.ts';
import { decodeMail, type Mail } from './mail.ts';
import type { OutsideObservations, TimedWrite } from './observations.ts';

/** A call that has reached the handler of its host. */
export interface HandledCall extends Pick<HttpMessage, 'headers' | 'body' | 'status'> {
  readonly method: string;
  readonly url: string;
  /** True if the response has `Idempotent-Replayed: true`, or if it is an earlier one. */
  readonly isReplayed: boolean;
}

/** With these statuses, the client sends the same call to another URL, where it is performed. */
const repeatingRedirects = [307, 308];

export class OutsideEffects {
  /** The hosts that have accepted mail. */
  readonly mailServers = new Set<string>();
  /** The paths and columns of the hosts, as `requests.ignore` names them. */
  readonly places = new Set<string>();
  readonly #options: Pick<RequestsSettings, 'ignore' | 'effectOf'>;
  readonly #wallMs: () => number;
  /** Decoding is asynchronous, so it waits for `take`, and cannot delay a response. */
  readonly #undecoded: (() => Promise<void>)[] = [];
  readonly #writes: TimedWrite[] = [];
  readonly #exclusions: Exclusion[] = [];
  #reusedKey: string | null = null;
  /** The row of the first call with each method, path and `Idempotency-Key`. */
  readonly #keys = new Map<string, Row>();
  /** The latest effect on each object that calls replace or delete. Null if a deletion has undone it. */
  readonly #objects = new Map<string, (CallEffect & { readonly name: string }) | null>();
  /** The objects that have had a call since the previous `take`. */
  readonly #touched = new Set<string>();

  constructor(options: Pick<RequestsSettings, 'ignore' | 'effectOf'>, wallMs: () => number) {
    this.#options = options;
    this.#wallMs = wallMs;
  }

  onMail(host: string, mail: Mail): void {
    const atMs = this.#wallMs();
    this.mailServers.add(host);
    this.#undecoded.push(async () => {
      this.#exclude(`the order and the other headers of mail to ${host}`, 'envelope');
      this.#add(host, null, await decodeMail(mail), atMs);
    });
  }

  onCall(host: string, call: HandledCall): void {
    const atMs = this.#wallMs();
    this.#undecoded.push(() => this.#addCall(host, call, atMs));
  }

  /** Returns what has happened since the previous call. */
  async take(): Promise<OutsideObservations> {
    for (const decode of this.#undecoded.splice(0)) await decode();
    const reusedKey = this.#reusedKey;
    this.#reusedKey = null;
    this.#touched.clear();
    return { writes: this.#writes.splice(0), exclusions: this.#exclusions.splice(0), reusedKey };
  }

  async #addCall(host: string, call: HandledCall, atMs: number): Promise<void> {
    const { method, url, headers, status } = call;
    const { effectOf } = this.#options;
    const { pathname } = new URL(url);
    const name = `${method} ${host}${withoutIds(pathname)}`;
    this.places.add(host + pathname);
    // The report names everything in `ignore`.
    if (this.#isIgnored(host) || this.#isIgnored(host + pathname)) return;
    if (status >= 400 || repeatingRedirects.includes(status))
      return this.#exclude(name, 'refused-call');
    if (call.isReplayed) return this.#exclude(name, 'replayed-call');
    const head = { method, url, headers: Object.fromEntries(headers) };
    const effect = findEffect(head, await decodeBody(call), effectOf);
    if (typeof effect === 'string') return this.#exclude(name, effect);
    if (effect.isDescribed) this.#exclude(name, 'described');
    else this.#exclude(`the order and the headers of calls to ${host}`, 'envelope');
    if (this.#repeatsKey(host, call, effect.row, name)) return this.#exclude(name, 'replayed-call');
    const object = effect.replaces ?? effect.deletes;
    if (object === undefined) this.#add(host, null, effect.row, atMs);
    else this.#replace(host, `${host} ${object}`, { ...effect, name }, atMs);
  }

  /**
   * An API performs one call for each key. If a later one differs, as by a time in its body, the API refuses
   * it or drops it in silence. The mock has done neither, so the service's reaction was not tested.
   */
  #repeatsKey(
    host: string,
    { method, url, headers }: HandledCall,
    row: Row,
    name: string,
  ): boolean {
    const key = headers.get('idempotency-key');
    if (!key) return false;
    const id = `${method} ${host}${new URL(url).pathname} ${key}`;
    const first = this.#keys.get(id);
    if (first === undefined) {
      this.#keys.set(id, row);
      return false;
    }
    const different = listDifferentValues(first, row).filter(
      ({ column }) => !this.#isIgnored(`${host}.${column}`),
    );
    if (different[0] !== undefined) this.#reusedKey ??= `${name} differs in ${different[0].name}`;
    return true;
  }

  #replace(
    host: string,
    object: string,
    effect: CallEffect & { readonly name: string },
    atMs: number,
  ): void {
    const before = this.#objects.get(object);
    // Deleting an object that the path has stored leaves nothing. Deleting an older one is an effect.
    const undoes =
      effect.deletes !== undefined && (before === null || before?.replaces !== undefined);
    const after = undoes ? null : effect;
    if (before && this.#touched.has(object)) this.#exclude(before.name, 'replaced-call');
    this.#touched.add(object);
    this.#objects.set(object, after);
    if (before || after) this.#add(host, before?.row ?? null, after?.row ?? null, atMs);
    else this.#exclude(effect.name, 'replayed-call');
  }

  #add(table: string, before: Row | null, after: Row | null, atMs: number): void {
    for (const column of Object.keys(after ?? {})) this.places.add(`${table}.${column}`);
    this.#writes.push({ table, keyColumns: [], before, after, atMs });
  }

  #isIgnored(place: string): boolean {
    return this.#options.ignore.some((pattern) => matchesPattern(pattern, place));
  }

  #exclude(name: string, reason: Reason): void {
    this.#exclusions.push({ name, reason });
  }
}
