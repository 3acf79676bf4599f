// Reads what the programs of a run have committed: rows and messages from the write-ahead log, by logical
// decoding, and changes of the schema from the catalog. So the cost does not depend on the size of the
// tables, and needs no trigger or lock on them. What the database keeps in other ways is named.

import { firstWhere } from '../../core/model/binary-search.ts';
import { argumentError, type DsysError } from '../../foundation/errors.ts';
import type { Write } from '../effects/changes.ts';
import type { Variant } from '../requests/plans/trial.ts';
import type { Exclusion } from '../requests/report/exclusions.ts';
import type { CatalogTable, DatabaseEffects } from '../requests/runs/observations.ts';
import { limits, variantTuning } from '../requests/tuning.ts';
import {
  type Catalog,
  compareSchemas,
  listSchemaColumns,
  logOldRows,
  parseCatalog,
  restoreIdentities,
  selectObjects,
  selectTables,
  type Table,
} from './catalog.ts';
import { messageTable, parseDecodedLines } from './decoding.ts';
import type { Rows, Sessions } from './sessions.ts';
import { account } from './sessions.ts';

export interface Server {
  readonly mainDatabase: string;
  /** The catalog of each database as the setup has left it. Reading it takes longer than many runs. */
  readonly setupCatalogs: Map<string, Catalog>;
}

/** Where the rows of a write are stored. */
export interface StoredTable extends Table {
  readonly database: string;
  /** Quoted, and with its schema. */
  readonly name: string;
}

const schemaTable = 'pg_catalog';
const slot = `'dsys_' || left(md5(current_database()), 20)`;
const hasSlot = `EXISTS (SELECT FROM pg_get_replication_slots() WHERE slot_name = ${slot})`;

/** Waits until the open transactions of all databases have ended. */
export const createSlot = `SELECT pg_create_logical_replication_slot(${slot}, 'test_decoding')`;
/** The setup runs this too, because a slot cannot be created while a program keeps a transaction open. */
export const createSlotIfIdle = `${createSlot}
  WHERE NOT ${hasSlot} AND NOT EXISTS (SELECT FROM pg_lock_status() WHERE locktype = 'transactionid')`;

const databases =
  'SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY oid';
/** What the database has, although neither the log nor the schema shows its changes. */
const unlogged = `SELECT 'large objects' WHERE EXISTS (TABLE pg_largeobject_metadata)
  UNION ALL SELECT 'the positions of sequences' WHERE EXISTS (TABLE pg_sequence)
  UNION ALL SELECT 'replication slots' FROM pg_get_replication_slots() WHERE slot_name !~ '^dsys_'`;
/** Only flushed records are decoded, and an asynchronous commit flushes none. */
const flush = `SELECT pg_logical_emit_message(true, 'dsys', '')`;

const beginning = {
  databases,
  unlogged,
  lastSequence: 'SELECT coalesce(max(seqrelid), 0) FROM pg_sequence',
  logOldRows,
  createSlotIfIdle,
  flush,
  skip: `SELECT pg_replication_slot_advance(${slot}, pg_current_wal_lsn()) WHERE ${hasSlot}`,
};

const reading = (writesMax: number) => ({
  databases,
  unlogged,
  flush,
  // A message can have any bytes. A write takes two lines if it has a transaction of its own.
  lines: `SELECT CASE WHEN substr(data, 1, 8) = 'message:'
      THEN concat('message ', xid, ' ', lsn - '0/0', ' ', encode(data, 'base64'))
      ELSE convert_from(data, getdatabaseencoding()) END
    FROM pg_logical_slot_get_binary_changes(${slot}, NULL, NULL, 'include-timestamp', 'on',
      'skip-empty-xacts', 'on')
    WHERE substr(data, 1, 6) <> 'BEGIN ' LIMIT ${2 * writesMax + 4}`,
});

/**
 * Moves the counters of the server, so that a variant gets other ids. Each sequence moves by another amount,
 * so ids of two tables that are equal by chance then differ. A session drops the values that it has cached
 * only after ALTER SEQUENCE. The last statement uses up a transaction id and some object ids.
 */
function shiftCounters({ number, hasSmallShift = false }: Variant): string {
  const { sequenceShift, smallShift, objectIdShift } = variantTuning;
  const { first, step, modulus } = sequenceShift;
  return `DO $$ DECLARE s record; steps numeric; BEGIN
    FOR s IN SELECT *, coalesce(pg_sequence_last_value(seqrelid), seqstart)::numeric AS position,
        rank() OVER (ORDER BY seqrelid ${number % 2 ? 'ASC' : 'DESC'})
      FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid WHERE relpersistence <> 't'
    LOOP
      steps := ${first} + ${step} * s.rank % ${modulus};
      IF ${hasSmallShift} OR s.position + s.seqincrement * steps NOT BETWEEN s.seqmin AND s.seqmax THEN
        CONTINUE WHEN s.position + s.seqincrement * ${smallShift.roomMin}.0 NOT BETWEEN s.seqmin AND s.seqmax;
        steps := 1 + s.rank % ${smallShift.modulus + number};
      END IF;
      IF s.seqcache > 1 THEN EXECUTE format('ALTER SEQUENCE %s RESTART', s.seqrelid::regclass); END IF;
      PERFORM setval(s.seqrelid, (s.position + s.seqincrement * steps)::bigint);
    END LOOP;
    PERFORM pg_current_xact_id(), pg_nextoid('pg_class', 'oid', 'pg_class_oid_index')
      FROM generate_series(1, ${objectIdShift});
  END $$`;
}

/** A database as it was at the latest query. */
interface Database {
  readonly catalog: Catalog;
  readonly schemaVersion: number;
  readonly unlogged: readonly string[];
}

/** What the latest `begin` has found in a database. */
interface Beginning {
  readonly schemaVersion: number;
  /** The tables whose replica identity dsys has changed. */
  readonly identities: Rows;
  /** The highest id of a sequence. */
  readonly lastSequence: number;
}

/** Facts about the programs' sessions that the decoded log does not contain. */
export class Activity {
  /** Grows whenever the schema may have changed. It is 0 while the schema is that of the setup. */
  schemaVersion = 0;
  schemaChangedMs = 0;
  /** The times of the commits, by the ids of their transactions. */
  readonly commits = new Map<number, number>();
  /** Gets the number of rows that each commit has changed. */
  onCommit: ((rows: number) => void) | null = null;
  /** The time at which the log reached each position. A real server does not report this. */
  readonly logEnds: { readonly position: number; readonly atMs: number }[] = [];

  findTime(position: number): number {
    const at = firstWhere(this.logEnds, (end) => end.position >= position);
    return (this.logEnds[at] ?? this.logEnds.at(-1))?.atMs ?? 0;
  }
}

export class WriteLog {
  readonly #server: Server;
  readonly #activity: Activity;
  readonly #sessions: Sessions;
  readonly #databases = new Map<string, Database>();
  readonly #beginnings = new Map<string, Beginning>();

  constructor(server: Server, sessions: Sessions, activity: Activity) {
    this.#server = server;
    this.#activity = activity;
    this.#sessions = sessions;
  }

  /** The tables of all databases, as of the latest `begin` or `read`. */
  listTables(withColumns: boolean): readonly CatalogTable[] {
    return [...this.#databases].flatMap(([name, { catalog }]) => [
      ...Array.from(catalog.tables.values(), ({ table, columns }) => ({ table, columns })),
      {
        table: this.#qualify(name, schemaTable),
        columns: withColumns ? listSchemaColumns(catalog) : [],
      },
      { table: this.#qualify(name, messageTable), columns: ['prefix', 'content'] },
    ]);
  }

  /** The views, the functions, and the tables with a trigger or a policy. Each may reach any table. */
  listNamesOfCode(): readonly string[] {
    const code = /^(?:view|function|(?:trigger|policy) .* on table) ([^(]+)/;
    return [...this.#databases.values()]
      .flatMap(({ catalog }) => [...catalog.objects.keys()])
      .flatMap((object) => code.exec(object)?.[1]?.replaceAll('"', '') ?? []);
  }

  /** The tables with row-level security. */
  listSecuredTables(): readonly string[] {
    const tables = [...this.#databases.values()].flatMap(({ catalog }) => [
      ...catalog.tables.values(),
    ]);
    return [
      ...new Set(tables.flatMap(({ table, hasRowSecurity }) => (hasRowSecurity ? table : []))),
    ];
  }

  /** Returns undefined for a change of the schema, and for a logical message. */
  findTable({ table, partition }: Write): StoredTable | undefined {
    for (const [database, { catalog }] of this.#databases)
      for (const [name, each] of catalog.tables)
        if (each.table === table && each.partition === partition)
          return { ...each, database, name };
    return undefined;
  }

  /** Discards the writes so far, and prepares the databases and tables that are new. */
  async begin(): Promise<void> {
    for (const name of await this.#beginIn(account))
      if (name !== account) await this.#beginIn(name);
    this.#activity.commits.clear();
  }

  /** Returns the effects since `begin`. `cause` names the request, which was sent so many `times`. */
  async read(cause: string, times: number): Promise<DatabaseEffects> {
    const commits = [...this.#activity.commits.keys()];
    const all = [];
    for (const [name, before] of [...this.#databases])
      all.push(await this.#readDatabase(name, before, cause, times * limits.writesMax));
    const explained = new Set(all.flatMap(({ transactionIds }) => transactionIds));
    return {
      writes: all.flatMap(({ writes }) => writes),
      exclusions: all.flatMap(({ exclusions }) => exclusions),
      hasEmptyCommit: commits.some((id) => !explained.has(id)),
    };
  }

  /**
   * Runs `work`, and calls `abort` at the commit that passes the limit of rows. `read` would refuse those
   * rows too, but only after further runs have written them again, and after decoding them all.
   */
  async limitRows(
    cause: string,
    abort: (error: DsysError) => void,
    work: () => unknown,
  ): Promise<void> {
    let rows = 0;
    this.#activity.onCommit = (more) => {
      rows += more;
      if (rows > limits.writesMax) abort(tooManyWrites(cause));
    };
    await work();
    this.#activity.onCommit = null;
  }

  async shiftCounters(variant: Variant): Promise<void> {
    const shift = shiftCounters(variant);
    for (const name of this.#databases.keys()) await this.#sessions.query(name, () => ({ shift }));
  }

  /** Returns the names of all databases. */
  async #beginIn(name: string): Promise<readonly string[]> {
    const earlier = this.#beginnings.get(name);
    const { schemaVersion } = this.#activity;
    // An earlier request may have created a publication, with which a table must have its own identity again.
    const isOutdated = earlier !== undefined && earlier.schemaVersion !== schemaVersion;
    const restore = isOutdated ? { restore: restoreIdentities(earlier.identities) } : {};
    // The catalog has the identities too, and a new table is about to get another one.
    if (isOutdated) this.#databases.delete(name);
    const rows = await this.#query(name, { ...restore, ...beginning });
    this.#beginnings.set(name, {
      schemaVersion,
      identities: [...(isOutdated ? [] : (earlier?.identities ?? [])), ...(rows.logOldRows ?? [])],
      lastSequence: Number(rows.lastSequence?.[0]),
    });
    // A database without a slot cannot be read yet, so `read` names it as new.
    if (rows.skip?.length === 0) this.#databases.delete(name);
    return rows.databases?.flat() ?? [];
  }

  async #readDatabase(name: string, before: Database, cause: string, writesMax: number) {
    const { lastSequence } = this.#beginnings.get(name) as Beginning;
    const { lines = [], databases: names = [] } = await this.#query(
      name,
      reading(writesMax),
      lastSequence + 1,
    );
    if (lines.filter(([line]) => !line?.startsWith('COMMIT')).length > writesMax + 1)
      throw tooManyWrites(cause);
    const after = this.#databases.get(name) as Database;
    const { commits, schemaChangedMs } = this.#activity;
    const decoded = parseDecodedLines(lines.flat(), {
      tables: after.catalog.tables,
      prefix: this.#qualify(name, ''),
      findTime: (position) => this.#activity.findTime(position),
    });
    const schema = compareSchemas(this.#qualify(name, schemaTable), before.catalog, after.catalog);
    const unread = [
      ...[...after.catalog.tables.values()]
        .filter(({ kind }) => kind === 'unlogged table' || kind === 'materialized view')
        .map(({ kind, table }) => `the ${kind} ${table}`),
      ...before.unlogged,
      ...after.unlogged,
      ...names
        .flat()
        .flatMap((each) => (this.#databases.has(each) ? [] : `the new database ${each}`)),
    ];
    return {
      writes: [
        ...decoded.writes,
        ...schema.map(({ transactionId, ...write }) => ({
          ...write,
          atMs: commits.get(transactionId) ?? schemaChangedMs,
        })),
      ],
      exclusions: [
        ...decoded.exclusions,
        ...unread.map((each): Exclusion => ({ name: each, reason: 'elsewhere' })),
      ],
      transactionIds: [...decoded.transactionIds, ...schema.map((each) => each.transactionId)],
    };
  }

  /** Runs the statements, and reads the catalog in the same session if it may have changed. */
  async #query<Name extends string>(
    name: string,
    statements: Partial<Record<Name, string>>,
    newIdsFrom = 2 ** 32 - 1,
  ): Promise<Partial<Record<Name, Rows>>> {
    const { setupCatalogs } = this.#server;
    const known = this.#databases.get(name);
    let schemaVersion = 0;
    let catalog: Catalog | undefined;
    const rows = await this.#sessions.query<string>(name, () => {
      schemaVersion = this.#activity.schemaVersion;
      if (schemaVersion === 0) catalog = setupCatalogs.get(name);
      else if (schemaVersion === known?.schemaVersion) catalog = known.catalog;
      if (catalog !== undefined) return statements;
      const objects = selectObjects(name === account);
      return { ...statements, tables: selectTables(newIdsFrom), objects };
    });
    catalog ??= parseCatalog(rows.tables ?? [], rows.objects ?? [], this.#qualify(name, ''));
    if (schemaVersion === 0) setupCatalogs.set(name, catalog);
    this.#databases.set(name, {
      catalog,
      schemaVersion,
      unlogged: rows.unlogged?.flat() ?? [],
    });
    return rows;
  }

  #qualify(database: string, table: string): string {
    return database === this.#server.mainDatabase ? table : `${database}.${table}`;
  }
}

function tooManyWrites(cause: string): DsysError {
  return argumentError(
    `${cause} changes more than ${limits.writesMax.toLocaleString('en')} rows, which is the limit`,
    'test with less data, list the request in requests.except, or lower requests.settleMs',
  );
}
