// The native addon of better-sqlite3 for guests. The package's JavaScript runs unchanged on top of it.

import { hints } from '../../guest/built-ins.ts';
import { currentGuest, type Guest } from '../../guest/guest.ts';
import { type Call, replace } from '../../guest/replacement.ts';
import { scriptProcessOf } from '../process/state.ts';
import { databaseMethods, openDatabase, statementMethods, trackStatements } from './connection.ts';
import type { Driver } from './driver.ts';

interface Database {
  readonly open: boolean;
  readonly memory: boolean;
  readonly inTransaction: boolean;
  close(): void;
  function(body: unknown, name: string, arity: number, ...flags: (number | boolean)[]): void;
  prepare(sql: string, owner: object, isPragma: boolean, isExplain: boolean): Statement;
}

interface Statement {
  safeIntegers(): Statement;
  pluck(): Statement;
  get(...values: unknown[]): unknown;
}

type OpenArguments = [
  path: string,
  name: string,
  isInMemory: boolean,
  isReadOnly: boolean,
  mustExist: boolean,
  timeoutMs: number,
  logger: unknown,
  contents: unknown,
  fd: number | null,
  journalFd: number | null,
];

type ErrorClass = new (message: string, code: string) => Error;

interface Addon {
  readonly Database: { new (...given: OpenArguments): Database; readonly prototype: Database };
  readonly Statement: { readonly prototype: Statement };
  isInitialized?: boolean;
}

/** The iterators that may be open, by their database file. It cannot be closed before they are. */
const iterators = new WeakMap<object, Set<Iterator<unknown>>>();

/** The function to which the package passes its error class, up to version 12 and in version 13. */
const initializers = ['setErrorConstructor', 'initialize'];

export function replaceBetterSqlite(exports: object): void {
  const addon = exports as Addon;
  const { Database, Statement } = addon;
  const initializer = initializers.find((name) => name in addon);
  if (initializer === undefined) {
    replace(addon, { Database: refuseVersion });
    return;
  }
  const driver = createDriver(Database);
  separateErrorClasses(addon, initializer);
  trackStatements(Database.prototype);
  replace(addon, { Database: (call, ...given) => construct(driver, call, given as never) });
  replace(Database.prototype, {
    ...databaseMethods(driver),
    backup({ guest }) {
      throw guest.refuse('a backup of SQLite', hints.sqlite);
    },
  });
  replace(Statement.prototype, statementMethods(driver, 'source', noteIterator));
}

function refuseVersion({ guest }: Call): never {
  throw guest.refuse('this version of better-sqlite3', 'use version 12 or 13');
}

function construct(driver: Driver, { guest, real }: Call, given: OpenArguments): object {
  const [path, ...rest] = given;
  const [, , isReadOnly, mustExist, timeoutMs, logger, , fd] = rest;
  if (typeof fd === 'number')
    throw guest.refuse('a SQLite database on a descriptor', 'pass its path');
  const mode = isReadOnly ? 'read' : mustExist ? 'write' : 'create';
  // The statements of dsys run outside the guest, and are hidden from the option `verbose`.
  const log = (sql: string) => currentGuest() && (logger as (sql: string) => unknown)(sql);
  const others = [...rest.slice(0, 4), timeoutMs, logger && log, ...rest.slice(6)];
  const openAt = (realPath: string) => real(realPath, ...others) as object;
  return openDatabase(guest, driver, { path, mode, openAt });
}

function noteIterator(database: object, iterator: Iterator<unknown>): void {
  if ((database as Database).memory) return;
  iterators.set(database, (iterators.get(database) ?? new Set()).add(iterator));
}

function openPlain(Database: Addon['Database'], path: string): Database {
  return new Database(path, path, path === ':memory:', false, false, 0, null, null, null, null);
}

function createDriver(Database: Addon['Database']): Driver {
  return {
    open: (path) => openPlain(Database, path),
    close(database: Database) {
      for (const iterator of iterators.get(database) ?? []) iterator.return?.();
      database.close();
    },
    value: (database: Database, sql, values = []) =>
      database
        .prepare(sql, {}, false, false)
        .safeIntegers()
        .pluck()
        .get(...values),
    define: (database: Database, { name, arity, isDeterministic }, body) =>
      database.function(body, name, arity === 'any' ? -1 : arity, 1, isDeterministic, false),
    isOpenInMemory: (database: Database) => database.open && database.memory,
    // A statement refers to the package's object, which has the native one under a private symbol.
    findDatabase(statement) {
      const owner: object = Reflect.get(statement, 'database');
      const members = Object.getOwnPropertySymbols(owner).map((key) => Reflect.get(owner, key));
      return members.find((each) => each instanceof Database);
    },
    isInTransaction: (database: Database) => database.inTransaction,
  };
}

/**
 * The addon keeps one class for its errors, but each start of a program that is a file has its own
 * `SqliteError`, which `instanceof` must recognize.
 */
function separateErrorClasses(addon: Addon, initializer: string): void {
  const host = {};
  const classes = new WeakMap<Guest | object, ErrorClass>();
  const owner = (): object => {
    const guest = currentGuest();
    return guest !== undefined && scriptProcessOf(guest) !== undefined ? guest : host;
  };
  if (addon.isInitialized) classes.set(host, currentErrorClass(addon));
  let latest = classes.get(host);
  function SqliteError(message: string, code: string): Error {
    return new ((classes.get(owner()) ?? latest) as ErrorClass)(message, code);
  }
  const initialize = Reflect.get(addon, initializer);
  Reflect.set(addon, initializer, (errorClass: ErrorClass, ...rest: unknown[]) => {
    latest = errorClass;
    classes.set(owner(), errorClass);
    initialize(SqliteError, ...rest);
  });
  addon.isInitialized = false;
}

/** Finds the class that the test's copy of the package has set, by provoking an error. */
function currentErrorClass({ Database }: Addon): ErrorClass {
  const database = openPlain(Database, ':memory:');
  try {
    database.prepare('not SQL', {}, false, false);
    return Error as never;
  } catch (error) {
    return Object(error).constructor;
  } finally {
    database.close();
  }
}
