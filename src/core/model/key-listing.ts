// What the web UI asks its server about stored keys, and what it receives.

import type { Consistency } from './operation.ts';

export const listedKeysMax = 25;
/** The size of any request of the page, including a command with its value. */
export const requestBytesMax = 64 << 10;

export interface KeyRoute {
  /** A node, or '' for any. */
  readonly via: string;
  readonly level: Consistency;
}

/** One key for the form, or a page for the table. */
export type KeyQuery =
  | ({ readonly key: string } & KeyRoute)
  | { readonly prefix: string; readonly after?: string; readonly limit: number };

export interface ListedKey {
  readonly key: string;
  /** The start of a text value, or null if the value is not a single text. */
  readonly excerpt: string | null;
  /** For example `12 bytes of text` or `a Redis list`. */
  readonly description: string;
  /** The whole value. Only a query for one key returns it, and only if a text field preserves it. */
  readonly text?: string;
  /** 0 for a write at `one` that is not merged yet. */
  readonly version: number;
  /** Milliseconds since the epoch, by the clock of this machine. */
  readonly expiresAt: number | null;
  /** What was left of the TTL at the time of the read, such as `10h`. Empty if there is none. */
  readonly ttl: string;
}

/** Rounds to a single unit, such as `90s` or `10h`. */
export function formatTimeLeft(ms: number): string {
  const seconds = Math.max(1, Math.ceil(ms / 1000));
  for (const [unit, length] of Object.entries({ d: 86_400, h: 3600, m: 60 }))
    if (seconds >= 2 * length) return `${Math.round(seconds / length)}${unit}`;
  return `${seconds}s`;
}

/** Has neither `rows` nor `error` if the server does not read keys, as in a lesson. */
export interface KeyListing {
  readonly rows?: readonly ListedKey[];
  readonly hasMore?: boolean;
  /** The node that responded to a query for one key. */
  readonly via?: string;
  /** Why the keys could not be read. */
  readonly error?: string;
}
