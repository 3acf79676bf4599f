// faults.json in the directory of a cluster: the faults that commands have started. It is the only place
// that says which faults are active. Nodes read it, and write into faults-seen.json what they have read.

import { advice, dsys } from '../errors.ts';
import { checksum } from '../wire/frame.ts';
import { formatJsonFile, type JsonField, parseJsonFile } from '../wire/json-file.ts';
import type { LossRule } from './fault.ts';
import { type LiveEffect, liveKinds } from './kinds.ts';
import { MalformedFault, readEffect } from './read-fault.ts';

export interface ActiveFault {
  /** For example `f3`. */
  readonly id: string;
  /** Milliseconds since the epoch. */
  readonly since: number;
  /** When the fault ends, or null if it lasts until someone ends it. */
  readonly expires: number | null;
  readonly effect: LiveEffect;
}

/** The content of faults-seen.json: the version of faults.json that a node has read. */
export interface SeenFaults {
  readonly pid: number;
  /** The digest of the file's text. */
  readonly digest: string;
}

export const faultsMax = 100;
const hint = advice`end all faults: ${dsys`heal`}`;

/** `text` is null if there is no file. Throws `config-invalid`. */
export function parseFaultFile(text: string | null, path: string): readonly ActiveFault[] {
  if (text === null) return [];
  const root = parseJsonFile(text, { path, hint, schema: 1 }).only(['schema', 'faults']);
  const faults = root.at('faults').list().map(readActiveFault);
  const ids = new Set(faults.map(({ id }) => id));
  if (faults.length > faultsMax || ids.size < faults.length) {
    root.at('faults').refuse(`at most ${faultsMax} faults with different ids`);
  }
  return faults;
}

export function formatFaultFile(faults: readonly ActiveFault[]): string {
  return formatJsonFile({ schema: 1, faults });
}

/** Identifies a version of the file. */
export function digestOf(text: string | null): string {
  if (text === null) return 'none';
  return `${text.length}-${checksum(new TextEncoder().encode(text)).toString(16)}`;
}

/**
 * The file, relative to the cluster's directory, that has one line for each operation that the rule has
 * matched.
 */
export function tallyFileOf({ tally }: LossRule): string {
  return `lost.operations/${tally}`;
}

export function isActive({ expires }: ActiveFault, nowMs: number): boolean {
  return expires === null || expires > nowMs;
}

function readActiveFault(field: JsonField): ActiveFault {
  field.only(['id', 'since', 'expires', 'effect']);
  const expires = field.at('expires');
  return {
    id: field.at('id').text('an id such as f1', (text) => /^f[1-9]\d{0,8}$/.test(text)),
    since: field.at('since').whole(0, Number.MAX_SAFE_INTEGER),
    expires: expires.value === null ? null : expires.whole(0, Number.MAX_SAFE_INTEGER),
    effect: readLiveEffect(field.at('effect')),
  };
}

function readLiveEffect(field: JsonField): LiveEffect {
  const isLive = (kind: string) => (liveKinds as readonly string[]).includes(kind);
  field.at('kind').text(liveKinds.join(', '), isLive);
  try {
    return readEffect(field.value, { members: null }) as LiveEffect;
  } catch (cause) {
    if (cause instanceof MalformedFault) return field.fail(cause.message);
    throw cause;
  }
}
