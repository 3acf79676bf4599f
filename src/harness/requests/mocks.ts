// The mocks of a search on real processes: all services besides PostgreSQL, Redis and the applications. Their
// calls and mails are read at the proxy, and become rows, as in the simulator.

import type { Direction } from '../../foundation/faults/proxy/connection.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { httpHeadIn } from '../../verification/protocols/http.ts';
import { HttpReader } from '../../verification/protocols/http-reader.ts';
import { excerptOf, type Message } from '../../verification/protocols/message.ts';
import { beginsHello } from '../../verification/protocols/tls.ts';
import type { RequestsSettings } from '../../verification/requests/options.ts';
import type { HttpMessage } from '../../verification/requests/runs/http-message.ts';
import type { Limitation } from '../../verification/requests/runs/observations.ts';
import { OutsideEffects } from '../../verification/requests/runs/outside-effects.ts';
import { Programs } from './programs.ts';
import type { Link } from './server-proxy.ts';

/** A call that has begun. A mock may respond before it has read the whole request. */
interface Exchange {
  readonly readers: Readonly<Record<Direction, HttpReader>>;
  requests?: HttpMessage | null;
  responses?: HttpMessage | null;
}

export class Mocks extends Programs {
  effects = new OutsideEffects({ ignore: [] }, wallMs);
  /** The latest call that got a status of 400 or above. It may explain why the path has failed. */
  refusal: string | null = null;
  readonly #exchanges = new Map<Link, Exchange>();
  readonly #calls = new Set<string>();
  readonly #unreadable = new Set<string>();

  /** Forgets the calls and idempotency keys of earlier runs. */
  begin(options: RequestsSettings): void {
    this.effects = new OutsideEffects(options, wallMs);
    this.refusal = null;
    this.#calls.clear();
    this.#unreadable.clear();
  }

  listLimitations(): readonly Limitation[] {
    return [...this.#unreadable].sort().map((detail) => ({ kind: 'unreadable-server', detail }));
  }

  /** Gets what has reached a mock, and what it has sent. Null stands for the end of the connection. */
  onBytes(link: Link, direction: Direction, bytes: Buffer | null): void {
    const { protocol } = link.conversation;
    if (bytes && (beginsHello(bytes) || (protocol !== 'http' && protocol !== 'smtp')))
      this.#unreadable.add(link.callee.peer);
    const head =
      bytes && direction === 'requests' && !this.#exchanges.has(link) && httpHeadIn(bytes);
    // Only the head of the response matters, so it is read like the response to HEAD.
    if (head)
      this.#exchanges.set(link, {
        readers: { requests: new HttpReader(), responses: new HttpReader('HEAD') },
      });
    const exchange = this.#exchanges.get(link);
    if (exchange === undefined) return;
    exchange[direction] ??= exchange.readers[direction].push(bytes);
    const { readers, requests, responses } = exchange;
    if (bytes !== null && !(requests && responses)) return;
    this.#exchanges.delete(link);
    for (const reader of Object.values(readers)) reader.close();
    // A call counts even if its client has not waited for the response.
    if (requests)
      this.#onCall(link.callee.peer, requests, responses ?? { status: 200, headers: new Map() });
  }

  #onCall(
    host: string,
    request: HttpMessage,
    { status, headers }: Pick<HttpMessage, 'status' | 'headers'>,
  ) {
    const { method = '', target = '' } = httpHeadIn(request.bytes) ?? {};
    const url = `http://${host}/${target.replace(/^\//, '')}`;
    if (Number(status) >= 400)
      this.refusal = `the mock ${host} has responded to ${method} ${excerptOf(target, 100)} with ${status}`;
    // An undo does not reset a mock, so it may also be replaying the call of an earlier run.
    const isRepeated =
      this.#calls.size === this.#calls.add(`${method} ${url} ${request.body}`).size;
    const isReplayed = isRepeated && headers.get('idempotent-replayed') === 'true';
    this.effects.onCall(host, { ...request, method, url, status, isReplayed });
  }
}

/** A mail is one call, from its DATA command to the reply that accepts it. Other messages give null. */
export function describeMail(message: Message, peer: string): Message | null {
  const { mail, text } = message;
  if (mail === undefined)
    return /^"data"$/i.test(text) ? { ...message, role: 'request', text: 'a mail' } : null;
  const recipients = excerptOf(mail.to.join(', '), 60);
  return {
    ...message,
    role: 'response',
    peer,
    text: `a mail to ${recipients}`,
    result: 'accepted',
  };
}
