// The sessions in which dsys itself queries PostgreSQL, in real and in simulated runs.

export type Rows = readonly (readonly string[])[];

export interface Sessions {
  /** Runs each statement in a transaction of its own. Returns the rows of each, by its name. */
  query<Name extends string>(
    database: string,
    listStatements: () => Partial<Record<Name, string>>,
  ): Promise<Partial<Record<Name, Rows>>>;
}

/** The user, the password and the database. The server accepts any password. */
export const account = 'postgres';

/** These override what the setup has chosen for the role or the database. */
export const sessionSettings = {
  client_encoding: 'UTF8',
  search_path: 'pg_catalog',
  TimeZone: 'UTC',
  DateStyle: 'ISO',
  standard_conforming_strings: 'on',
  extra_float_digits: 1,
  statement_timeout: 0,
  lock_timeout: 0,
  synchronous_commit: 'local',
  // The user's event triggers must not fire.
  session_replication_role: 'replica',
  default_transaction_read_only: 'off',
  default_transaction_isolation: 'read committed',
};
