// What the simulation needs of a binding of SQLite. `database` is always a native object of that binding.

export interface SqlFunction {
  readonly name: string;
  readonly arity: number | 'any';
  readonly isDeterministic: boolean;
}

export interface Driver {
  /** Opens a database for dsys's own use. */
  open(path: string): object;
  /** Closes the database, whatever it is doing. That rolls back its transaction and releases its locks. */
  close(database: object): void;
  /** Returns the first column of the first row. Integers are bigints. */
  value(database: object, sql: string, values?: readonly unknown[]): unknown;
  /** Defines a function of SQL. Its integer arguments are bigints. */
  define(database: object, signature: SqlFunction, body: (...given: unknown[]) => unknown): void;
  /** Returns the database of a statement that was prepared before dsys was loaded. */
  findDatabase?(statement: object): object | undefined;
  isOpenInMemory(database: object): boolean;
  isInTransaction(database: object): boolean;
}
