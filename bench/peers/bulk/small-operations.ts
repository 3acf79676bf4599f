// The rows of the bulk benchmark that repeat one operation: single puts and gets, large values, and batches.

import type { Pair } from './data.ts';
import type { Side } from './side.ts';

export interface SmallOperation {
  readonly row: string;
  readonly isRead?: boolean;
  readonly keys: number;
  readonly valueBytes: number;
  readonly callers: number;
  /** For each caller, after as many for the warm-up. */
  readonly times: number;
}

const single = { keys: 1, valueBytes: 100, callers: 1, times: 1500 };
const large = { keys: 1, valueBytes: 1 << 20, callers: 4, times: 10 };
const batch = { valueBytes: 100, callers: 16 };

export const smallOperations: readonly SmallOperation[] = [
  { row: 'put, one caller', ...single },
  { row: 'get, one caller', ...single, isRead: true },
  { row: 'batch of 2 keys, one caller', ...single, keys: 2, times: 500 },
  { row: 'batch of 10 keys, 16 callers', ...batch, keys: 10, times: 100 },
  { row: 'batch of 100 keys, 16 callers', ...batch, keys: 100, times: 20 },
  { row: 'put of 1 MiB, 4 callers', ...large },
  { row: 'get of 1 MiB, 4 callers', ...large, isRead: true, times: 50 },
];

/** Returns the mean time of an operation in ms. Each caller has its own keys, and reads them at the end. */
export async function timeSmallOperation(side: Side, operation: SmallOperation): Promise<number> {
  const { row, isRead, keys, valueBytes, callers, times } = operation;
  const listPairs = (caller: number, round: number): Pair[] => {
    const value = `${round}`.padEnd(valueBytes, 'x');
    return Array.from({ length: keys }, (_, at) => [`small:${caller}:${at}`, value]);
  };
  const check = async ([key, value]: Pair) => {
    const found = await side.get(key);
    if (found?.length !== valueBytes || !value.startsWith(`${Buffer.from(found.subarray(0, 8))}`))
      throw new Error(`${side.name}: ${row}: ${key} has another value`);
  };
  const forCallers = (work: (caller: number) => Promise<unknown>) =>
    Promise.all(Array.from({ length: callers }, (_, caller) => work(caller)));
  const repeat = async (caller: number) => {
    for (let round = 1; round <= times; round++)
      await (isRead
        ? Promise.all(listPairs(caller, times).map(check))
        : side.put(listPairs(caller, round)));
  };
  await forCallers((caller) => side.put(listPairs(caller, times)));
  await forCallers(repeat);
  const startedAt = performance.now();
  await forCallers(repeat);
  const ms = (performance.now() - startedAt) / times;
  await forCallers((caller) => Promise.all(listPairs(caller, times).map(check)));
  return ms;
}
