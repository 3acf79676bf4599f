// Collects what a copy, save or restore would leave out or change. Each kind is reported once, with a few
// examples. A loss makes the command fail before it changes anything, unless `--allow` names it. The other
// kinds are warnings about a result that is right.

import { DsysError } from '../../foundation/errors.ts';
import { findSiblingLoss, hasExpired, type MovedEntry, nameOf, type StoreRules } from './entry.ts';
import type { Loss } from './formats.ts';

/** `loss` is the word for `--allow`, or null if only another flag or another file resolves the doubt. */
type Kind = readonly [what: string, hint: string, loss?: Loss | null];

const kinds = {
  expired: ['expired keys are left out', 'a TTL keeps running while a key is in a file'],
  'value-spaces': ['spaces around values are kept', 'put the value in quotes, or delete them'],
  invisible: ['invisible characters in keys are kept', 'put the key in quotes, or delete them'],
  siblings: [
    'only the first of several concurrent values is kept',
    'a cluster with --conflicts siblings keeps all of them',
    'siblings',
  ],
  'large-siblings': [
    'a cluster gets only the first of concurrent values that have about 4 MiB or more together',
    'it would refuse the others, but a snapshot file has all of them',
    'siblings',
  ],
  'table-siblings': [
    'a table holds only the first of several concurrent values',
    'a .jsonl file holds all of them',
    'siblings',
  ],
  unmerged: [
    'writes at one that are not merged yet may be missing',
    'try again when these nodes have rejoined the cluster',
    'unmerged',
  ],
  'no-header': [
    'the first row is not key,value, so it may be a header or data',
    'add --header or --no-header',
    null,
  ],
  title: ['rows above the header are left out', 'delete them', 'title'],
  fields: [
    'other fields than key and value are left out',
    'delete them, or store whole rows with --key',
    'fields',
  ],
  rows: [
    'lines that look like rows are inside quotes, so they are part of one cell',
    'if they are rows, put the cell with the quote in quotes, and write that quote twice',
    'rows',
  ],
  'key-spaces': [
    'spaces around keys are removed',
    'to keep them, put the key in quotes',
    'key-spaces',
  ],
  quotes: [
    'the quotes around values may be syntax or data',
    'add --format tsv to remove them, or --format postgres if PostgreSQL wrote the file',
    null,
  ],
  'bar-quotes': [
    'the quotes around values may be syntax or data',
    'add --format csv to remove them; from sqlite3 or psql, export CSV instead',
    null,
  ],
  'no-values': [
    'no key has a value, so all are stored as empty',
    'run etcdctl without --keys-only',
    'no-values',
  ],
  prefix: ['no key has the prefix', '--prefix selects keys, and does not add to them', 'empty'],
  empty: ['there are no keys to load', 'check the command that wrote the data', 'empty'],
  times: [
    'an "expiresAt" that is not a time with a zone is left out, so its key never expires',
    'write it as 2030-01-31T12:00:00Z',
    'times',
  ],
  nulls: [
    'keys whose value is NULL are left out',
    "to keep them, export coalesce(value, '')",
    'nulls',
  ],
  leases: [
    'keys with a lease are stored without a TTL, because the file does not have it',
    'to keep it, attach the etcd cluster and copy from there',
    'leases',
  ],
  'etcd-text': [
    'lines are read as keys and values in turn, which is wrong if a value has a line break',
    'export with etcdctl get -w json',
    'etcd-text',
  ],
  partial: ['the file says that it may lack some keys', 'export it again', 'partial'],
  collections: [
    'large Redis collections are left out',
    'only a snapshot file can hold them',
    'collections',
  ],
} as const satisfies Record<string, Kind>;

const examplesMax = 5;

export interface DataWarning {
  readonly kind: keyof typeof kinds | 'rescued' | 'inconsistent' | 'users';
  readonly message: string;
  readonly hint: string;
}

export class Remarks {
  readonly #found = new Map<keyof typeof kinds, { examples: string[]; more: number }>();
  readonly #dismissed = new Set<keyof typeof kinds>();

  /** Drops a doubt that other entries have refuted. */
  dismiss(kind: keyof typeof kinds): void {
    this.#dismissed.add(kind);
  }

  add(kind: keyof typeof kinds, example: string): void {
    const found = this.#found.get(kind) ?? { examples: [], more: 0 };
    this.#found.set(kind, found);
    if (found.examples.includes(example)) return;
    if (found.examples.length < examplesMax) found.examples.push(example);
    else found.more += 1;
  }

  /** Notes what such a cluster would not get of the entry. Returns false if it gets nothing. */
  admit(entry: MovedEntry, rules: StoreRules): boolean {
    const loss = hasExpired(entry) ? 'expired' : findSiblingLoss(entry, rules);
    if (loss !== null) this.add(loss, nameOf(entry));
    return loss !== 'expired';
  }

  get warnings(): DataWarning[] {
    const found = [...this.#found].filter(([kind]) => !this.#dismissed.has(kind));
    return found.map(([kind, { examples, more }]) => {
      const [what, hint] = kinds[kind];
      const list = `${examples.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
      return { kind, message: `${what} (${list})`, hint };
    });
  }
}

/** Throws unless the user has allowed every loss among the warnings. The error names all of them. */
export function refuseLosses(
  warnings: readonly DataWarning[],
  allowed: readonly Loss[] = [],
): void {
  const all: Partial<Record<DataWarning['kind'], Kind>> = kinds;
  const refused = warnings.flatMap((warning) => {
    const loss = all[warning.kind]?.[2];
    return loss === undefined || allowed.some((each) => each === loss) ? [] : { ...warning, loss };
  });
  if (refused.length === 0) return;
  const hints = refused.map(({ hint, loss }) =>
    loss === null ? hint : `${hint}; to go on anyway, add --allow ${loss}`,
  );
  const messages = refused.map(({ message }) => message);
  throw new DsysError({
    code: 'invalid-argument',
    message: `nothing was written: ${messages.join('; ')}`,
    hint: hints.join('; '),
    details: { refused: refused.map(({ kind }) => kind) },
  });
}
