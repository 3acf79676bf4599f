// A write at `one` has no place in the log until it is merged, so the nodes give it the index 0. As a
// condition, 0 means that the key has no value, and would match after a delete. Users therefore get an index
// that no condition accepts.

import type { Version } from '../../core/model/ids.ts';
import { isObject } from '../../foundation/input/arguments.ts';
import type { Db, Entries, Entry } from './api.ts';
import { withCursor } from './scan-pages.ts';
import { wrapMethods } from './validation/checked-client.ts';

export const unmergedIndex = -1;

/** The methods that have the level `one`, with the position of their options. */
export const optionsAt = { put: 2, get: 1, del: 1, incr: 2, scan: 0, count: 0 } as const;

export type DataMethod = keyof typeof optionsAt;

export function isDataMethod(name: string): name is DataMethod {
  return name in optionsAt;
}

interface Versioned {
  version: Version | null;
}

export function withUnmergedVersions(db: Db): Db {
  return wrapMethods(db, (method, name) => {
    if (!isDataMethod(name) || name === 'count') return method;
    const at = optionsAt[name];
    return (...args) => {
      const result = method(...args);
      const options = args[at];
      if (!isObject(options) || options.consistency !== 'one') return result;
      return name === 'scan'
        ? withCursor(markEach(result as Entries), result as Entries)
        : (result as Promise<Versioned>).then(mark);
    };
  });
}

/** Changes the result in place, because a copy would lack its method `json`. */
function mark<Result extends Versioned>(result: Result): Result {
  const { version } = result;
  if (version?.index === 0)
    result.version = { ...version, index: unmergedIndex as Version['index'] };
  return result;
}

async function* markEach(entries: Entries): AsyncGenerator<Entry> {
  for await (const entry of entries) yield mark(entry);
}
