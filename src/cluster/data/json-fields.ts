// What a key holds, as JSON. `get`, `scan` and the files of `copy` share these fields, and json-file.ts reads
// them back.

import type { ReadResult } from '../../database/client/api.ts';
import { textOf } from '../../database/client/dispatch/requests.ts';
import type { MovedEntry } from './entry.ts';

/** UTF-8 values become strings, others base64. */
export function jsonValue(
  value: Uint8Array | null,
  text = value && textOf(value),
): { readonly value: string | null; readonly encoding?: 'base64' } {
  if (value === null || text !== null) return { value: text };
  return { value: Buffer.from(value).toString('base64'), encoding: 'base64' };
}

export function jsonFields(
  held: Pick<ReadResult, 'value'> & Pick<MovedEntry, 'text' | 'expiresAt' | 'siblings'>,
) {
  const siblings = held.siblings?.map(({ value }) => jsonValue(value));
  const siblingEncodings = siblings?.map(({ encoding }) => encoding ?? null);
  return {
    ...jsonValue(held.value, held.text),
    ...(held.expiresAt && { expiresAt: held.expiresAt.toISOString() }),
    ...(siblings && { siblings: siblings.map(({ value }) => value) }),
    ...(siblingEncodings?.includes('base64') && { siblingEncodings }),
  };
}
