// An event with a replica's state of one key, and the functions that format it. The terminal and the web UI
// share them.

import type { LoggedEntry, ReplicaState, TextValue, Write } from '../core/model/replica-view.ts';

/** The state of a replica differs from its last sample (replica-sampler.ts). */
export interface ReplicaEvent {
  readonly t: number;
  readonly kind: 'replica';
  readonly node: string;
  readonly key: string;
  /** null: the node no longer has a replica, or the key is no longer sampled. */
  readonly state: ReplicaState | null;
}

const unsafe = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;
const escapes: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** One line of at most `lengthMax` characters, in which control characters are visible. */
export function shortText(text: string, lengthMax: number): string {
  const visible = text
    .slice(0, 2 * lengthMax + 2)
    .replace(
      unsafe,
      (each) => escapes[each] ?? `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`,
    );
  const characters = [...visible];
  return characters.length > lengthMax
    ? `${characters.slice(0, lengthMax - 1).join('')}…`
    : visible;
}

/** For example `100`, or `aaaaaaa… (1,048,576 bytes)`. */
export function valueText(
  { value, bytes, encoding, truncated }: TextValue,
  lengthMax: number,
): string {
  if (value === null) return '(no value)';
  if (value === '' && !truncated) return '""';
  const size = `${bytes.toLocaleString('en')} ${bytes === 1 ? 'byte' : 'bytes'}`;
  if (encoding !== undefined) return `(binary, ${size})`;
  const text = shortText(value, lengthMax);
  if (!truncated && text === shortText(value, lengthMax + 1)) return text;
  return `${shortText(`${value}…`, Math.max(4, lengthMax - size.length - 3))} (${size})`;
}

/** What a write sets or adds; empty if it does neither. */
export function changeText(write: Write<TextValue>, lengthMax: number): string {
  if (write.delta !== null) return write.delta < 0 ? String(write.delta) : `+${write.delta}`;
  return write.value === null ? '' : valueText(write, lengthMax);
}

const entryNames: Readonly<Record<string, string>> = {
  noop: 'no-op',
  increment: 'incr',
  delete: 'del',
};

export function entryName({ what }: Write<TextValue>): string {
  return entryNames[what] ?? what;
}

/** For example `put balance 100`. Unmerged writes have no key. */
export function entryText(
  entry: Write<TextValue> & Partial<Pick<LoggedEntry<TextValue>, 'key'>>,
  lengthMax: number,
): string {
  const key = shortText(entry.key ?? '', lengthMax);
  return [entryName(entry), key, changeText(entry, lengthMax)].filter(Boolean).join(' ');
}

export function versionText({ version }: ReplicaState): string {
  if (version === null) return '-';
  return version.index === 0 ? 'unmerged' : String(version.index);
}
