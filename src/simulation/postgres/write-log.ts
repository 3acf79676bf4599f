// Reads what the programs of a run have committed from the write-ahead log, by logical decoding. So the cost
// does not depend on the size of the tables, and needs no trigger or lock on them. Its sessions take no
// simulated time and no random numbers, and end before any program gets a turn.

import { DsysError } from '../../foundation/errors.ts';
import type { CatalogTable, TimedWrite } from '../../verification/requests/observations.ts';
import type { Scheduler } from '../guest/scheduler.ts';
import { FieldReader, FrameReader, withLength } from '../network/protocols/postgres-frames.ts';
import { firstPid, type Turn, type TurnResult } from './backend.ts';
import { parseDecodedLines, type Table } from './decoding.ts';
import type { Refusal } from './refusals.ts';
import { account } from './variables.ts';

interface Server {
  readonly mainDatabase: string;
  takeTurn(pid: number, seed: number, turn: Turn): Promise<TurnResult | Refusal>;
}

type Rows = readonly (readonly string[])[];

const writesMax = 50_000;
const lockRetryMs = 10;
const lockRetriesMax = 3000;
/** These override what the setup has chosen for the role or the database. */
const parameters = {
  user: account,
  client_encoding: 'UTF8',
  search_path: 'pg_catalog',
  TimeZone: 'UTC',
  DateStyle: 'ISO',
  extra_float_digits: 1,
  statement_timeout: 0,
  lock_timeout: 0,
  synchronous_commit: 'local',
  default_transaction_read_only: 'off',
  default_transaction_isolation: 'read committed',
};

/** PostgreSQL's own objects have lower ids. */
const userTables = `c.oid >= 16384 AND c.relkind = 'r' AND c.relpersistence <> 't'`;
const slot = `'dsys_' || left(md5(current_database()), 20)`;
const hasSlot = `EXISTS (SELECT FROM pg_get_replication_slots() WHERE slot_name = ${slot})`;
/** A partition has the name of its table. */
const shownName = `(SELECT concat_ws('.', nullif(nspname, 'public'), r.relname)
  FROM pg_class r JOIN pg_namespace n ON n.oid = r.relnamespace
  WHERE r.oid = coalesce(pg_partition_root(c.oid), c.oid))`;
const columns =
  'SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped';
/** The columns of the primary key, or else of a unique index that has no nulls. */
const rowKey = `SELECT indkey[:indnkeyatts - 1] FROM pg_index WHERE indrelid = c.oid AND indisunique
  AND indpred IS NULL AND indexprs IS NULL
  AND (indisprimary OR NOT EXISTS (${columns} AND attnum = ANY (indkey) AND NOT attnotnull))
  ORDER BY indisprimary DESC, indexrelid LIMIT 1`;
const sql = {
  databases:
    'SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY oid',
  // Creating a slot would wait for the transactions that have written something.
  createSlot: `SELECT pg_create_logical_replication_slot(${slot}, 'test_decoding')
    WHERE NOT ${hasSlot} AND NOT EXISTS (SELECT FROM pg_lock_status() WHERE locktype = 'transactionid')`,
  // This is ALTER TABLE … REPLICA IDENTITY FULL without its exclusive lock.
  logOldRows: `UPDATE pg_class c SET relreplident = 'f' WHERE ${userTables} AND relreplident <> 'f'`,
  // Only flushed records are decoded, and an asynchronous commit flushes none.
  flush: `SELECT pg_logical_emit_message(true, 'dsys', '')`,
  skip: `SELECT pg_replication_slot_advance(${slot}, pg_current_wal_lsn()) WHERE ${hasSlot}`,
  // A write takes two lines if it has a transaction of its own.
  read: `SELECT data FROM pg_logical_slot_get_changes(${slot}, NULL, NULL, 'include-timestamp', 'on',
    'skip-empty-xacts', 'on') WHERE data <> 'BEGIN ' || xid LIMIT ${3 * writesMax}`,
  tables: `SELECT c.oid::regclass, ${shownName}, to_json(ARRAY(${columns}
    AND attnum IN (SELECT unnest((${rowKey})))))
    FROM pg_class c WHERE ${userTables}`,
  catalog: `SELECT ${shownName}, to_json(ARRAY(${columns})), relpersistence
    FROM pg_class c WHERE ${userTables}`,
  // Each sequence moves by another amount, so ids of two tables that are equal by chance then differ. The
  // modulus is a prime that fits a smallserial.
  shiftSequences: (order: 'ASC' | 'DESC') => `SELECT setval(seqrelid, shifted::bigint)
    FROM (SELECT s.*, coalesce(pg_sequence_last_value(seqrelid), seqstart) + seqincrement *
        (900 + 101 * rank() OVER (ORDER BY seqrelid ${order}) % 30011.0) AS shifted
      FROM pg_sequence s JOIN pg_class c ON c.oid = seqrelid WHERE relpersistence <> 't') s
    WHERE shifted BETWEEN seqmin AND seqmax`,
};

/** Runs after the setup, because a slot cannot be created while a program keeps a transaction open. */
export const openLog = [sql.logOldRows, sql.createSlot];

export class WriteLog {
  readonly #server: Server;
  readonly #run: { readonly scheduler: Scheduler; wallMs(): number };
  #databases: readonly string[] = [];
  /** These process ids are above those of the programs' sessions. */
  #lastPid = 2 * firstPid;

  constructor(server: Server, run: { readonly scheduler: Scheduler; wallMs(): number }) {
    this.#server = server;
    this.#run = run;
  }

  /** Discards the writes so far, and prepares the databases and tables that are new. */
  async begin(): Promise<void> {
    const statements = [sql.databases, ...openLog, sql.flush, sql.skip];
    const [names = []] = await this.#query(account, statements);
    this.#databases = names.flat();
    for (const name of this.#databases) if (name !== account) await this.#query(name, statements);
  }

  /** Returns the writes since `begin`. `cause` names what has made them, for an error. */
  read(cause: string): Promise<readonly TimedWrite[]> {
    return this.#inEachDatabase(
      [sql.flush, sql.read, sql.tables],
      ([, lines = [], rows = []], prefix) => {
        if (lines.filter(([line]) => line?.startsWith('table ')).length > writesMax)
          throw tooManyWrites(cause);
        const tables = rows.map(([name = '', table, key = '']): [string, Table] => [
          name,
          { table: prefix + table, keyColumns: JSON.parse(key) },
        ]);
        return parseDecodedLines(lines.flat(), new Map(tables));
      },
    );
  }

  readCatalog(): Promise<readonly CatalogTable[]> {
    return this.#inEachDatabase([sql.catalog], ([rows = []], prefix) =>
      rows.map(([table, names = '', persistence]) => ({
        table: prefix + table,
        columns: JSON.parse(names),
        isLogged: persistence === 'p',
      })),
    );
  }

  async shiftSequences(variant: number): Promise<void> {
    await this.#inEachDatabase([sql.shiftSequences(variant % 2 ? 'ASC' : 'DESC')], () => []);
  }

  async #inEachDatabase<Item>(
    statements: readonly string[],
    parse: (results: readonly Rows[], prefix: string) => readonly Item[],
  ): Promise<readonly Item[]> {
    const items = [];
    for (const name of this.#databases)
      items.push(
        parse(
          await this.#query(name, statements),
          name === this.#server.mainDatabase ? '' : `${name}.`,
        ),
      );
    return items.flat() as Item[];
  }

  /** Runs a whole session in one event of the scheduler, unless a migration holds a lock that it needs. */
  #query(database: string, statements: readonly string[]): Promise<readonly Rows[]> {
    const { scheduler } = this.#run;
    const pid = ++this.#lastPid;
    const unsent = [encodeSession(database, statements)];
    const output: Buffer[] = [];
    let retries = 0;
    return new Promise((resolve, reject) => {
      const takeTurns = async (): Promise<void> => {
        const input = Buffer.concat(unsent.splice(0));
        const turn = { nowUs: this.#run.wallMs() * 1000, input, isClientGone: false, signals: [] };
        const result = await this.#server.takeTurn(pid, 0, turn);
        if ('hint' in result) throw unreadable(`its query ${result.message}`);
        output.push(result.output);
        if (result.wait === null) return resolve(parseResults(Buffer.concat(output)));
        if (['Commit:', 'Step:'].includes(result.wait.reason)) return takeTurns();
        if (++retries > lockRetriesMax)
          throw unreadable(`its query waits for ${result.wait.reason}`);
        scheduler.after(lockRetryMs, () => takeTurns().catch(reject));
      };
      scheduler.after(0, () => takeTurns().catch(reject));
    });
  }
}

function encodeSession(database: string, statements: readonly string[]): Buffer {
  const frame = (type: string, body: string) => [Buffer.from(type), withLength(Buffer.from(body))];
  const startup = Object.entries({ ...parameters, database }).flat();
  return Buffer.concat([
    ...frame('', `\0\x03\0\0${startup.join('\0')}\0\0`),
    ...statements.flatMap((statement) => frame('Q', `${statement}\0`)),
    ...frame('X', ''),
  ]);
}

function parseResults(output: Buffer): readonly Rows[] {
  const results: Rows[] = [];
  const rows: (readonly string[])[] = [];
  for (const { type, body } of new FrameReader().frames(output)) {
    const fields = new FieldReader(body);
    if (type === 'E') throw unreadable(/\0M([^\0]*)/.exec(body.toString())?.[1] ?? 'an error');
    if (type === 'D') rows.push(fields.list(() => String(fields.value())));
    if (type === 'C') results.push(rows.splice(0));
  }
  return results;
}

function tooManyWrites(cause: string): DsysError {
  return new DsysError({
    code: 'invalid-argument',
    message: `${cause} changes more than ${writesMax.toLocaleString('en')} rows, which is the limit`,
    hint: 'test with less data, list the request in requests.except, or lower requests.settleMs',
  });
}

function unreadable(why: string): DsysError {
  return new DsysError({
    code: 'not-simulated',
    message: `dsys cannot read what the requests have written: ${why}`,
    hint: 'create databases and tables in the setup of postgres, and test with less data',
  });
}
