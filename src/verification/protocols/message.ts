// What a program has written to a connection, in the terms of its protocol.

import type { Mail } from '../requests/runs/mail.ts';

export interface Message {
  /** `data` is anything that is neither a request nor a response. */
  readonly role: 'request' | 'response' | 'data';
  /** A name without ids or values, suitable for an injection point: `POST /orders`, `RPUSH`. */
  readonly name: string;
  /** Only for HTTP: the method and the whole path, with an asterisk for each id in its middle. */
  readonly route?: string;
  /**
   * A readable description: `POST /orders/7/pay`, `RPUSH jobs a`. A response has the name and text of its
   * request.
   */
  readonly text: string;
  /** The result, if this is a response: `200`, `OK`. */
  readonly result?: string;
  /** For SQL, this is only what the text suggests: a function that a query calls can write anything. */
  readonly isRead: boolean;
  /** What PostgreSQL has reported about a statement. It is set while the statement runs. */
  effect?: 'written' | 'committed';
  /** The receiver, such as `payments:8080`. A response has the same `peer` as its request. */
  readonly peer: string;
  /** The line of user code that sent the message or, for a response, its request. */
  readonly origin: LazyLocation | null;
  /** The message's size, if it is known to be one of several in a write. */
  readonly bytes?: number;
  /** The TTL that the command sets, if any. */
  readonly ttlMs?: number;
  /** The whole command to Redis. */
  readonly words?: readonly string[];
  /** The whole text of an SQL statement. */
  readonly sql?: string;
  /** The name of its connection, such as `api#2`. Only for SQL, whose transactions belong to a connection. */
  readonly connection?: string;
  /** The same for other protocols with long-lived connections, from a program's second connection on. */
  readonly laterConnection?: string;
  readonly error?: SqlError;
  /** True for the response to a `COMMIT`, or to a write outside a transaction. */
  readonly confirmsCommit?: boolean;
  /** On a response of PostgreSQL: whether the session's current role is a superuser. */
  readonly isSuperuser?: boolean;
  readonly isWebSocket?: boolean;
  /** Set on the reply with which an SMTP server accepts a mail. */
  readonly mail?: Mail;
}

/** Computes a source location on demand, because formatting a stack trace is slow and few steps are shown. */
export type LazyLocation = () => string | null;

/** What identifies the call that has made a client send a message: its method, or its SQL. */
export type CallClue = { readonly method: string } | SqlClue;

export interface SqlClue {
  readonly sql: string;
  /** True for the first statement of its connection. */
  readonly isFirst: boolean;
}

/** An error that PostgreSQL has sent. */
export interface SqlError {
  /** Its SQLSTATE, such as `40P01`. */
  readonly code: string;
  readonly text: string;
  /** True if the server closes the connection after it. */
  readonly isFatal: boolean;
  /** When the client began the statement or the transaction that has failed. */
  readonly busySinceMs: number;
}

/** The name of all messages with which a client sets up its connection. */
export const handshake = 'handshake';

/** The fields of a message that can be derived from its bytes alone. */
export type Content = Pick<
  Message,
  'name' | 'route' | 'text' | 'isRead' | 'ttlMs' | 'words' | 'sql'
>;

/** True for the response to a poll that has found no work. */
export function findsNothing({ result = '' }: Message): boolean {
  return /^(nil|no rows|(UPDATE|DELETE) 0|\[[0 ]*\])$/.test(result);
}

/** Shortens text from the network, and replaces binary data by its size. */
export function excerptOf(latin1: string, lengthMax: number): string {
  const start = Buffer.from(latin1.slice(0, 4 * lengthMax), 'latin1').toString();
  const text = start.slice(0, lengthMax).replaceAll(/\s+/g, ' ').trim();
  if (/[\p{Cc}\uFFFD]/u.test(text)) return `<${latin1.length} bytes>`;
  return start.length > lengthMax ? `${text}…` : text;
}
