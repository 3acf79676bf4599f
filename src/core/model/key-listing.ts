// What the web UI asks its server about stored keys, and what it receives.

export const listedKeysMax = 25;

/** One key for the form, or a page for the table. */
export type KeyQuery =
  | { readonly key: string }
  | { readonly prefix: string; readonly after?: string; readonly limit: number };

export interface ListedKey {
  readonly key: string;
  /** The start of a text value, or null if the value is not a single text. */
  readonly excerpt: string | null;
  /** For example `12 bytes of text` or `a Redis list`. */
  readonly description: string;
  /** The whole value. Only a query for one key returns it, and only if a text field preserves it. */
  readonly text?: string;
  readonly version: number;
  /** Milliseconds since the epoch, by the clock of this machine. */
  readonly expiresAt: number | null;
}

/** Has neither `rows` nor `error` if the server does not read keys, as in a lesson. */
export interface KeyListing {
  readonly rows?: readonly ListedKey[];
  readonly hasMore?: boolean;
  /** Why the keys could not be read. */
  readonly error?: string;
}
