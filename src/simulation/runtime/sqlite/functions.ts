// Replaces SQLite's functions for time and randomness with ones that use the guest's clock and random
// numbers. SQLite prefers the functions of a connection to its own, even in column defaults and triggers.

import crypto from 'node:crypto';
import { outside } from '../../guest/guest.ts';
import type { Driver } from './driver.ts';

/** For each function, the positions of its arguments that are times. */
const timeArguments = {
  date: [0],
  time: [0],
  datetime: [0],
  julianday: [0],
  unixepoch: [0],
  strftime: [1],
  timediff: [0, 1],
};

/** For each driver, an internal database that computes dates with SQLite's original functions. */
const calendars = new WeakMap<Driver, object>();

export function defineFunctions(driver: Driver, database: object): void {
  // Indexes and generated columns may only use functions that are declared as deterministic.
  for (const [name, positions] of Object.entries(timeArguments))
    driver.define(database, { name, arity: 'any', isDeterministic: true }, (...given) =>
      calculate(driver, name, withTime(given, positions)),
    );
  const define = (name: string, body: (...given: unknown[]) => unknown): void =>
    driver.define(database, { name, arity: body.length, isDeterministic: false }, body);
  const keywords = { current_date: 'date', current_time: 'time', current_timestamp: 'datetime' };
  for (const [keyword, name] of Object.entries(keywords))
    define(keyword, () => calculate(driver, name, withTime([], [0])));
  define('random', () => crypto.randomBytes(8).readBigInt64LE());
  define('randomblob', (size) => crypto.randomBytes(Math.max(1, Number(size) | 0)));
}

/**
 * Replaces "now" in the arguments with the simulated time. An omitted time, or `subsec` in its place, also
 * means now.
 */
function withTime(given: readonly unknown[], positions: readonly number[]): readonly unknown[] {
  const values = [...given];
  for (const at of positions) {
    const isNow = at === values.length || /^now$/i.test(String(values[at]));
    if (isNow || /^subsec(ond)?$/i.test(String(values[at])))
      values.splice(at, Number(isNow), new Date().toISOString());
  }
  return values;
}

function calculate(driver: Driver, name: string, values: readonly unknown[]): unknown {
  return outside(() => {
    const calendar = calendars.get(driver) ?? driver.open(':memory:');
    calendars.set(driver, calendar);
    return driver.value(calendar, `select ${name}(${values.map(() => '?').join()})`, values);
  });
}
