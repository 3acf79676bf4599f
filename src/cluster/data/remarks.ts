// Collects what a copy, save or restore leaves out or changes, so that none of it happens in silence. Each
// kind becomes one warning with a few examples, however many entries it concerns.

import { findSiblingLoss, hasExpired, type MovedEntry, nameOf, type StoreRules } from './entry.ts';

const kinds = {
  expired: ['expired keys are left out', 'a TTL keeps running while a key is in a file'],
  siblings: [
    'only the latest of several concurrent values is kept',
    'a cluster with --conflicts siblings keeps all of them',
  ],
  'large-siblings': [
    'a cluster gets only the latest of concurrent values that have about 4 MiB or more together',
    'it would refuse the others, but a snapshot file has all of them',
  ],
  unmerged: [
    'writes at one that are not merged yet may be missing',
    'heal the cluster and wait for it to converge, then try again',
  ],
  'no-header': [
    'the first row is not the header key,value, so it counts as data',
    'if it is a header, add --header',
  ],
  title: ['rows above the header are left out', 'delete them to avoid this warning'],
  fields: ['other fields than key and value are left out', 'delete them to avoid this warning'],
  rows: [
    'lines that look like rows are inside quotes, so they are part of one cell',
    'if they are rows, put the cell with the quote in quotes, and write that quote twice',
  ],
  'key-spaces': ['spaces around keys are removed', 'to keep them, put the key in quotes'],
  'value-spaces': ['spaces around values are kept', 'put the value in quotes, or delete them'],
  invisible: ['invisible characters in keys are kept', 'put the key in quotes, or delete them'],
  quotes: [
    'quotes around values are removed',
    'add --format tsv if that is right, or --format postgres if PostgreSQL wrote the file',
  ],
  'bar-quotes': [
    'quotes around values are removed',
    'add --format csv if that is right; from sqlite3 or psql, export CSV instead',
  ],
  'no-values': [
    'keys without a value are stored as empty',
    'that is wrong if etcdctl was run with --keys-only',
  ],
  prefix: ['no key has the prefix', '--prefix selects keys, and does not add to them'],
  times: [
    'an "expiresAt" that is not a time with a zone is left out',
    'write it as 2030-01-31T12:00:00Z',
  ],
  nulls: ['keys whose value is NULL are left out', "to keep them, export coalesce(value, '')"],
  leases: [
    'keys with a lease are stored without a TTL, because the file does not have it',
    'to keep it, attach the etcd cluster and copy from there',
  ],
  'etcd-text': [
    'lines are read as keys and values in turn, which is wrong if a value has a line break',
    'etcdctl get -w json is exact',
  ],
  partial: ['the file says that it may lack some keys', 'export it again if you need all of them'],
  empty: ['there are no keys to load', 'check the command that wrote the data'],
  collections: ['large Redis collections are left out', 'only a snapshot file can hold them'],
  'table-siblings': [
    'a table holds only the latest of several concurrent values',
    'a .jsonl file holds all of them',
  ],
} as const;

const examplesMax = 5;

export interface DataWarning {
  readonly kind: keyof typeof kinds | 'rescued' | 'inconsistent';
  readonly message: string;
  readonly hint: string;
}

export class Remarks {
  readonly #found = new Map<keyof typeof kinds, { examples: string[]; more: number }>();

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
    return [...this.#found].map(([kind, { examples, more }]) => {
      const [what, hint] = kinds[kind];
      const list = `${examples.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
      return { kind, message: `${what} (${list})`, hint };
    });
  }
}

export function inconsistentWarning(hint: string): DataWarning {
  const message = 'the keys were not read at one point in time, so transactions may be incomplete';
  return { kind: 'inconsistent', message, hint };
}
