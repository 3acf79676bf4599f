// `node:sqlite` for guests. connection.ts has what it shares with better-sqlite3.

import fs from 'node:fs';
import type { DatabaseSync as Database, SQLInputValue } from 'node:sqlite';
import { pathOf } from '../../files/node/arguments.ts';
import { createScratchPath } from '../../files/scratch-files.ts';
import { type Guest, outside } from '../../guest/guest.ts';
import { type Call, type Replacement, replace } from '../../guest/replacement.ts';
import {
  acceptUnopened,
  connectionOf,
  databaseMethods,
  forQueries,
  isConnected,
  isPrivatePath,
  type OpenOptions,
  openDatabase,
  statementMethods,
  trackStatements,
} from './connection.ts';
import type { Driver } from './driver.ts';

type Sqlite = typeof import('node:sqlite');

export function replaceSqlite(exports: object): void {
  const { DatabaseSync, StatementSync } = exports as Sqlite;
  const { prototype } = DatabaseSync;
  const driver = createDriver(DatabaseSync);
  const create: Replacement = (call, ...given) => construct(driver, call, given);
  trackStatements(prototype);
  replace(exports, { Database: create, DatabaseSync: create });
  replace(prototype, {
    ...databaseMethods(driver),
    open: (call) => open(driver, call),
    createTagStore: (call, ...given) => createTagStore(driver, call, given),
    applyChangeset: ({ guest, self, real }, ...given) =>
      connectionOf(guest, driver, self).run(guest, 'applyChangeset', () => real(...given)),
    location({ guest, self, real }, ...given) {
      const location = real(...given);
      return location && (connectionOf(guest, driver, self).file?.path ?? location);
    },
  });
  // The native `Symbol.dispose` closes the database without calling `close`.
  const dispose = prototype[Symbol.dispose];
  prototype[Symbol.dispose] = function () {
    return isConnected(this) && this.isOpen ? this.close() : dispose.call(this);
  };
  replace(StatementSync.prototype, statementMethods(driver, 'sourceSQL'));
}

function createDriver(DatabaseSync: Sqlite['DatabaseSync']): Driver {
  return {
    open: (path) => new DatabaseSync(path),
    close: (database: Database) => void (database.isOpen && database.close()),
    value(database: Database, sql, values = []) {
      const statement = database.prepare(sql);
      statement.setReadBigInts(true);
      return Object.values(statement.get(...(values as SQLInputValue[])) ?? {})[0];
    },
    define(database: Database, { name, arity, isDeterministic }, body) {
      const options = { deterministic: isDeterministic, varargs: arity === 'any' };
      database.function(
        name,
        { ...options, useBigIntArguments: true },
        body as () => SQLInputValue,
      );
    },
    isOpenInMemory: (database: Database) =>
      database.isOpen && outside(() => database.location()) === null,
    isInTransaction: (database: Database) => database.isTransaction,
  };
}

/** What a guest has asked for when it created a database, which it may open again and again. */
interface Target extends Pick<OpenOptions, 'path' | 'mode'> {
  /**
   * The path of a native database is fixed, but a file has a new private copy each time it is opened. So the
   * native path is a symbolic link, which SQLite resolves. Null if the database has no file.
   */
  readonly linkPath: string | null;
}

const targets = new WeakMap<object, Target>();

function construct(driver: Driver, { guest, real }: Call, [given, ...rest]: unknown[]): object {
  const { readOnly, open: opensNow = true } = Object(rest[0]);
  const path = pathOf(given);
  const linkPath = isPrivatePath(path) ? null : createScratchPath();
  const target: Target = { path, mode: readOnly ? 'read' : 'create', linkPath };
  const create = () => real(linkPath ?? path, ...rest) as object;
  const database = opensNow
    ? openTarget(guest, driver, target, create)
    : acceptUnopened(driver, create());
  targets.set(database, target);
  return database;
}

function open(driver: Driver, { guest, self, real }: Call): void {
  const database = self as Database;
  if (database.isOpen) return void real();
  const target = targets.get(database);
  if (target === undefined)
    throw guest.refuse(
      'open() of a SQLite database from before the simulation',
      'create it inside the program',
    );
  openTarget(guest, driver, target, () => {
    real();
    return database;
  });
}

function openTarget(
  guest: Guest,
  driver: Driver,
  target: Target,
  openNative: () => object,
): object {
  const { path, mode, linkPath } = target;
  const openAt = (realPath: string): object => {
    if (linkPath === null) return openNative();
    outside(() => fs.symlinkSync(realPath, linkPath));
    try {
      return openNative();
    } finally {
      outside(() => fs.unlinkSync(linkPath));
    }
  };
  return openDatabase(guest, driver, { path, mode, openAt });
}

/** Watches the queries of a tag store, which prepares its statements without calling `prepare`. */
function createTagStore(driver: Driver, { guest, self, real }: Call, given: unknown[]): object {
  connectionOf(guest, driver, self).expectUsable(guest);
  const store = real(...given) as object;
  const query: Replacement = (call, parts: unknown, ...values: unknown[]) => {
    const sql = Array.isArray(parts) ? parts.join('?') : '';
    const connection = connectionOf(call.guest, driver, self);
    return connection.run(call.guest, sql, () => call.real(parts, ...values));
  };
  replace(store, forQueries(query));
  return store;
}
