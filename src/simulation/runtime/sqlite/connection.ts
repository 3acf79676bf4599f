// A guest's connection to a SQLite database, through either binding. It sees every statement before it runs,
// refuses those that would reach a real file, and reports changes as points at which the program can crash.

import { mountOf } from '../../files/disk.ts';
import { createScratchPath } from '../../files/scratch-files.ts';
import { hints } from '../../guest/built-ins.ts';
import { type Guest, outside } from '../../guest/guest.ts';
import type { Call, Replacement } from '../../guest/replacement.ts';
import { DatabaseFile, type OpenMode } from './database-file.ts';
import type { Driver } from './driver.ts';
import { defineFunctions } from './functions.ts';
import { fileCommandIn, statementsIn, withoutLeadingComments } from './sql-text.ts';

export interface OpenOptions {
  readonly path: string;
  readonly mode: OpenMode;
  /** Opens the native database at another path. */
  readonly openAt: (realPath: string) => object;
}

const connections = new WeakMap<object, Connection>();
const databaseOf = new WeakMap<object, object>();

const insideHint = 'open the database inside the program, and use it only there';

/** True for a database in memory or a temporary one. No other connection can reach it. */
export function isPrivatePath(path: string): boolean {
  return /^((file:)?:memory:)?$/.test(path);
}

export function openDatabase(guest: Guest, driver: Driver, options: OpenOptions): object {
  const { path, mode, openAt } = options;
  const isPrivate = isPrivatePath(path);
  const file = isPrivate ? null : acquireFile(guest, driver, options);
  let database: object;
  try {
    // If the simulated file cannot be opened, let SQLite fail with its own error in a missing directory.
    database = openAt(isPrivate ? path : (file?.copyPath ?? `${createScratchPath()}/missing`));
  } catch (error) {
    file?.release();
    throw error;
  }
  const connection = new Connection(driver, database, file, mode).onOpen();
  if (file !== null) guest.atEnd(() => connection.onProcessEnd());
  return database;
}

/** Lets guests use a database that is not open yet, so that they get the binding's own errors. */
export function acceptUnopened(driver: Driver, database: object): object {
  new Connection(driver, database, null, 'read');
  return database;
}

function acquireFile(guest: Guest, driver: Driver, { path, mode }: OpenOptions) {
  const mount = mountOf(guest);
  if (!guest.isAlive) throw new Error('the process has ended');
  if (mount === undefined) throw guest.refuse(`the SQLite database ${path}`, 'use :memory:');
  if (path.startsWith('file:')) throw guest.refuse(`the SQLite URI ${path}`, 'pass a plain path');
  return DatabaseFile.acquire(mount, path, mode, driver);
}

/**
 * Remembers which database each statement belongs to. This is done for all callers, not only for guests,
 * because a module may prepare its statements before the simulation starts.
 */
export function trackStatements(prototype: object): void {
  const prepare = new Proxy(Reflect.get(prototype, 'prepare'), {
    apply(original, database, given) {
      const statement: object = Reflect.apply(original, database, given);
      databaseOf.set(statement, database);
      return statement;
    },
  });
  Reflect.set(prototype, 'prepare', prepare);
}

/** Returns the connection, and refuses a database from before the simulation unless it is in memory. */
export function connectionOf(guest: Guest, driver: Driver, database: unknown): Connection {
  const known = connections.get(database as object);
  if (known !== undefined) return known;
  if (database === undefined || !driver.isOpenInMemory(database as object))
    throw guest.refuse('a SQLite database from before the simulation', insideHint);
  return new Connection(driver, database as object, null, 'write').onOpen();
}

export function isConnected(database: unknown): boolean {
  return connections.has(database as object);
}

/** The replacements for the methods that databases have in both bindings. */
export function databaseMethods(driver: Driver): Record<string, Replacement> {
  return {
    prepare: ({ guest, self, real }, sql: unknown, ...rest: unknown[]) =>
      connectionOf(guest, driver, self).use(guest, String(sql), () => real(sql, ...rest)),
    exec: (call, script: unknown) => exec(driver, call, script),
    close({ self, real }) {
      const result = real();
      connections.get(self as object)?.onClose();
      return result;
    },
    loadExtension({ guest }) {
      throw guest.refuse('an extension of SQLite', hints.addons);
    },
  };
}

/** Runs the statements of a script one by one, because the program can crash between them. */
function exec(driver: Driver, { guest, self, real }: Call, script: unknown): unknown {
  const connection = connectionOf(guest, driver, self);
  if (typeof script !== 'string') return real(script);
  for (const sql of statementsIn(script)) connection.run(guest, sql, () => real(sql));
  return connection.use(guest, '', () => real(''));
}

/** The replacements for the methods that run a statement. Its property `sourceKey` has its SQL. */
export function statementMethods(
  driver: Driver,
  sourceKey: string,
  onIterator?: (database: object, iterator: Iterator<unknown>) => void,
): Record<string, Replacement> {
  const ownerOf = (statement: object) =>
    databaseOf.get(statement) ?? driver.findDatabase?.(statement);
  const query: Replacement = ({ guest, self, real }, ...values) => {
    const connection = connectionOf(guest, driver, ownerOf(self as object));
    // `node:sqlite` cannot tell the SQL of a closed database's statement, so this check comes first.
    connection.expectUsable(guest);
    return connection.run(guest, Reflect.get(self as object, sourceKey), () => real(...values));
  };
  const iterate: Replacement = (call, ...values) => {
    const real = (): unknown => {
      const iterator = call.real(...values) as Iterator<unknown>;
      onIterator?.(ownerOf(call.self as object) as object, iterator);
      return iterator;
    };
    return query({ ...call, real });
  };
  return { ...forQueries(query), iterate };
}

export function forQueries(replacement: Replacement): Record<string, Replacement> {
  return { all: replacement, get: replacement, iterate: replacement, run: replacement };
}

export class Connection {
  /** Null for a database in memory. */
  readonly file: DatabaseFile | null;
  readonly #driver: Driver;
  readonly #database: object;
  readonly #mode: OpenMode;
  /**
   * The busy timeout that the program has set. The real one is 0: only another connection of the same thread
   * can hold a lock, so waiting could not help.
   */
  #busyTimeoutMs = 0;
  #runningCalls = 0;
  #isOpen = false;
  #isAborted = false;
  /** True for a reader that has outlived its process. It has given its file back. */
  #isKept = false;

  constructor(driver: Driver, database: object, file: DatabaseFile | null, mode: OpenMode) {
    this.file = file;
    this.#driver = driver;
    this.#database = database;
    this.#mode = mode;
    connections.set(database, this);
  }

  onOpen(): this {
    this.#isOpen = true;
    defineFunctions(this.#driver, this.#database);
    this.#takeBusyTimeout();
    return this;
  }

  /** Runs a statement. If it can change what a crash leaves behind, it is a step and an injection point. */
  run(guest: Guest, sql: string, work: () => unknown): unknown {
    const { file } = this;
    const text = withoutLeadingComments(sql);
    const use = () => this.use(guest, sql, work);
    if (file === null || !this.#isOpen || !this.#isChange(text)) return use();
    file.prepareChange();
    if (guest !== file.mount.guest) return use();
    return file.mount.observe({ method: 'sql', path: file.path, sql: text }, use);
  }

  /** Calls SQLite with `sql`. */
  use(guest: Guest, sql: string, work: () => unknown): unknown {
    this.expectUsable(guest);
    const command = fileCommandIn(sql);
    if (command !== undefined) throw guest.refuse(`SQLite's ${command}`, hints.sqlite);
    const isAboutTimeout = this.#isOpen && /pragma[\s\S]*busy_timeout/i.test(sql);
    if (isAboutTimeout) this.#pragma(`busy_timeout = ${this.#busyTimeoutMs}`);
    this.#runningCalls += 1;
    try {
      return /database_list/i.test(sql) ? this.#withSimulatedPath(work()) : work();
    } finally {
      this.#runningCalls -= 1;
      if (this.#isAborted) this.#abort();
      else if (isAboutTimeout) this.#takeBusyTimeout();
    }
  }

  expectUsable(guest: Guest): void {
    if (!this.#isAborted && !this.#isOutdated(guest)) return;
    if (!guest.isAlive) throw new Error('the process has ended');
    throw guest.refuse('a SQLite connection of another run or start', insideHint);
  }

  /**
   * Ends the connection, unless it only reads an unchanged real file. That file is the same in every run, so
   * a program that is a function may keep the connection. SQLite goes on reading the removed copy.
   */
  onProcessEnd(): void {
    const isKept = this.#mode === 'read' && this.file?.isPlainRealFile === true;
    if (!isKept) {
      this.#abort();
      return;
    }
    if (this.#isOpen) this.file?.release();
    this.#isKept = true;
  }

  /** A kept reader could not see what a later run or start has written to its file. */
  #isOutdated(guest: Guest): boolean {
    if (!this.#isKept || this.file === null) return false;
    return mountOf(guest)?.calls.hasWritten(this.file.path) === true;
  }

  #abort(): void {
    this.#isAborted = true;
    // A function of the program that SQLite has called may be running. Then `use` closes the connection.
    if (!this.#isOpen || this.#runningCalls > 0) return;
    outside(() => this.#driver.close(this.#database));
    this.onClose();
  }

  onClose(): void {
    if (this.#isOpen && !this.#isKept) this.file?.release();
    this.#isOpen = false;
  }

  /** A crash inside a transaction leaves the same data behind as one before its commit. */
  #isChange(sql: string): boolean {
    if (this.#mode === 'read' || /^(select|pragma|explain)\b/i.test(sql)) return false;
    const mayEnd = /^(commit|end|release|rollback)\b/i.test(sql);
    return mayEnd || !this.#driver.isInTransaction(this.#database);
  }

  #takeBusyTimeout(): void {
    this.#busyTimeoutMs = Number(this.#pragma('busy_timeout'));
    this.#pragma('busy_timeout = 0');
  }

  #pragma(text: string): unknown {
    return outside(() => this.#driver.value(this.#database, `pragma ${text}`));
  }

  /** Replaces the path of the private copy in a row or a list of rows. */
  #withSimulatedPath(result: unknown): unknown {
    const { file } = this;
    if (file === null || typeof result !== 'object' || result === null)
      return file !== null && result === file.copyPath ? file.path : result;
    const isData = Array.isArray(result) || Object.hasOwn(result, 'file');
    for (const [key, value] of isData ? Object.entries(result) : [])
      Reflect.set(result, key, this.#withSimulatedPath(value));
    return result;
  }
}
