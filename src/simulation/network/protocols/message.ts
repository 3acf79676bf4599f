// What a program has written to a connection, in the terms of its protocol.

import type { LazyLocation } from '../../runtime/origins.ts';

export interface Message {
  /** `data` is all that is neither a request nor the response to one. */
  readonly role: 'request' | 'response' | 'data';
  /** Without ids and values, so that it can name an injection point: `POST /orders`, `RPUSH`. */
  readonly name: string;
  /** For people: `POST /orders/7/pay`, `RPUSH jobs a`. A response has the name and text of its request. */
  readonly text: string;
  /** Of a response: `200`, `OK`. */
  readonly result?: string;
  readonly isRead: boolean;
  /** The receiver, such as `payments:8080`. For a response, that of its request. */
  readonly peer: string;
  /** The line of the user's code that has sent it, or its request. */
  readonly origin: LazyLocation | null;
  /** Its size, if it is known to be one of several in a write. */
  readonly bytes?: number;
  /** The expiry that it sets. */
  readonly ttlMs?: number;
}

/** The name of all messages with which a client sets up its connection. */
export const handshake = 'handshake';

/** What a protocol can tell from the bytes alone. */
export type Content = Pick<Message, 'name' | 'text' | 'isRead' | 'ttlMs'>;

/** Shortens text from the network, and replaces binary data by its size. */
export function excerptOf(latin1: string, lengthMax: number): string {
  const start = Buffer.from(latin1.slice(0, 4 * lengthMax), 'latin1').toString();
  const text = start.slice(0, lengthMax).replaceAll(/\s+/g, ' ').trim();
  if (/[\p{Cc}\uFFFD]/u.test(text)) return `<${latin1.length} bytes>`;
  return start.length > lengthMax ? `${text}…` : text;
}
