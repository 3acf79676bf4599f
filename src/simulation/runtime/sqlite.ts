// `node:sqlite` for databases that are in memory or only read. SQLite reaches files without `node:fs`, so
// whatever would write one is refused. Its functions for time and randomness are replaced.

import crypto from 'node:crypto';
import fs from 'node:fs';
import { resolve } from 'node:path';
import { mountOf } from '../files/disk.ts';
import { pathOf } from '../files/node/arguments.ts';
import { hints } from './built-ins.ts';
import { type Guest, outside } from './guest.ts';
import { type Call, type Replacement, replace } from './replacement.ts';

/** The types of Node.js 20 do not have this module. */
interface Database {
  readonly isOpen?: boolean;
  function(name: string, options: object, body: (...given: never[]) => unknown): void;
  location?(): string | null;
  prepare(sql: string): Statement;
}

interface Statement {
  readonly sourceSQL: string;
  get(...values: unknown[]): { readonly result: unknown };
  setReadBigInts(isEnabled: boolean): void;
}

interface Sqlite {
  readonly DatabaseSync: { new (path: string): Database; readonly prototype: Database };
  readonly StatementSync: { readonly prototype: Statement };
}

/** The databases that guests are allowed to use. */
const accepted = new WeakSet<Database>();
const databaseOf = new WeakMap<object, Database>();
/** An internal database that computes dates with SQLite's original functions. */
let calendar: Database | undefined;

export function replaceSqlite(exports: object): void {
  const { DatabaseSync, StatementSync } = exports as Sqlite;
  const { prototype } = DatabaseSync;
  calendar ??= new DatabaseSync(':memory:');
  // Remember which database each statement belongs to. This is done for all callers, not only for guests,
  // because a module may prepare its statements before the simulation starts.
  prototype.prepare = new Proxy(prototype.prepare, {
    apply(original, database, given) {
      const statement = Reflect.apply(original, database, given);
      databaseOf.set(statement, database);
      return statement;
    },
  });
  replace(exports, { Database: construct, DatabaseSync: construct });
  replace(prototype, { open, exec: withSql, prepare: withSql, createTagStore, loadExtension });
  replace(prototype, { applyChangeset: withSql });
  replace(StatementSync.prototype, forQueries(runStatement));
}

function forQueries(replacement: Replacement): Record<string, Replacement> {
  return { all: replacement, get: replacement, iterate: replacement, run: replacement };
}

function construct({ guest, real }: Call, given: unknown, ...rest: unknown[]): Database {
  const { readOnly, open = true } = Object(rest[0]);
  const path = pathOf(given);
  const isInMemory = /^(file:)?:memory:$/.test(path);
  if (!isInMemory && !(readOnly && isPlainRealFile(guest, path)))
    throw guest.refuse(`the SQLite database ${path || 'in a temporary file'}`, hints.sqlite);
  const database = real(isInMemory ? path : resolve(path), ...rest) as Database;
  accepted.add(database);
  if (open) defineFunctions(database);
  return database;
}

/**
 * Can the real file be read as it is? Not if it has a write-ahead log, because even a reader then creates
 * files.
 */
function isPlainRealFile(guest: Guest, path: string): boolean {
  if (path.startsWith('file:') || mountOf(guest)?.calls.hasWritten(path)) return false;
  const absolute = resolve(path);
  const version = Buffer.alloc(1);
  return outside(() => {
    if (!fs.existsSync(absolute)) return true;
    const fd = fs.openSync(absolute, 'r');
    fs.readSync(fd, version, 0, 1, 18);
    fs.closeSync(fd);
    return version[0] !== 2;
  });
}

function open({ guest, self, real }: Call): void {
  expectAccepted(guest, self as Database);
  real();
  defineFunctions(self as Database);
}

function withSql({ guest, self, real }: Call, sql: unknown, ...rest: unknown[]): unknown {
  expectAccepted(guest, self as Database);
  if (typeof sql === 'string') expectNoFiles(guest, sql);
  return real(sql, ...rest);
}

function runStatement({ guest, self, real }: Call, ...values: unknown[]): unknown {
  expectAccepted(guest, databaseOf.get(self as Statement));
  expectNoFiles(guest, (self as Statement).sourceSQL);
  return real(...values);
}

/** Checks the queries of a tag store, which prepares its statements without calling `prepare`. */
function createTagStore({ guest, self, real }: Call, ...given: unknown[]): object {
  expectAccepted(guest, self as Database);
  const store = real(...given) as object;
  const query: Replacement = (call, parts: unknown, ...values: unknown[]) => {
    if (Array.isArray(parts)) expectNoFiles(call.guest, parts.join('?'));
    return call.real(parts, ...values);
  };
  replace(store, forQueries(query));
  return store;
}

function loadExtension({ guest }: Call): never {
  throw guest.refuse('an extension of SQLite', hints.addons);
}

/** Refuses a database that was opened before the simulation, unless it is in memory. */
function expectAccepted(guest: Guest, database: Database | undefined): void {
  if (database !== undefined && accepted.has(database)) return;
  if (!database?.isOpen || database.location?.() !== null)
    throw guest.refuse('a SQLite database from before the simulation', hints.sqlite);
  accepted.add(database);
  defineFunctions(database);
}

const quotesAndComments = /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--.*|\/\*[\s\S]*?\*\//g;
const fileCommands = {
  ATTACH: /(^|;)\s*attach\b(?!\s*(database\s*)?':memory:'\s*as\b)/i,
  'VACUUM INTO': /(^|;)\s*vacuum\b[^;]*\binto\b/i,
  load_extension: /\bload_extension\s*\(/i,
};

function expectNoFiles(guest: Guest, sql: string): void {
  if (!/attach|vacuum|load_extension/i.test(sql)) return;
  const code = sql.replaceAll(quotesAndComments, (text) => (text === "':memory:'" ? text : ' '));
  for (const [name, pattern] of Object.entries(fileCommands))
    if (pattern.test(code)) throw guest.refuse(`SQLite's ${name}`, hints.sqlite);
}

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

function defineFunctions(database: Database): void {
  // Indexes and generated columns may only use functions that are declared as deterministic.
  const options = { deterministic: true, varargs: true, useBigIntArguments: true };
  for (const [name, positions] of Object.entries(timeArguments))
    database.function(name, options, (...given) => calculate(name, withTime(given, positions)));
  const keywords = { current_date: 'date', current_time: 'time', current_timestamp: 'datetime' };
  for (const [keyword, name] of Object.entries(keywords))
    database.function(keyword, {}, () => calculate(name, withTime([], [0])));
  database.function('random', {}, () => crypto.randomBytes(8).readBigInt64LE());
  database.function('randomblob', {}, (size) => crypto.randomBytes(Math.max(1, Number(size) | 0)));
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

function calculate(name: string, values: readonly unknown[]): unknown {
  return outside(() => {
    const sql = `select ${name}(${values.map(() => '?').join()}) as result`;
    const statement = (calendar as Database).prepare(sql);
    statement.setReadBigInts(true);
    return statement.get(...values).result;
  });
}
