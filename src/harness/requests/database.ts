// The PostgreSQL of a search on real processes. Its state is that of the setup plus a list of writes, so it
// can be moved to the state before any request by undoing some writes and redoing others.

import { DsysError } from '../../foundation/errors.ts';
import { wallMs } from '../../foundation/real-time.ts';
import type { Rows } from '../../verification/postgres/sessions.ts';
import { account } from '../../verification/postgres/sessions.ts';
import {
  Activity,
  createSlot,
  type Server,
  WriteLog,
} from '../../verification/postgres/write-log.ts';
import type { DatabaseEffects, TimedWrite } from '../../verification/requests/runs/observations.ts';
import { LiveSessions, type Login } from './sessions.ts';
import {
  moveProperties,
  restoreShared,
  saveShared,
  selectSharedVersion,
} from './shared-objects.ts';
import { formatName, formatUndo, formatValue } from './undo.ts';

export interface DatabaseState {
  /** The names of the databases, including those that the application has created. */
  readonly names: readonly string[];
  readonly writes: readonly TimedWrite[];
  /** The positions of the sequences in each database, which are beyond all ids in the writes. */
  readonly sequences: ReadonlyMap<string, Rows>;
}

/**
 * Statements about whole databases run in this one. A session in template1 would make every CREATE DATABASE
 * of the setup or the application fail.
 */
export const control = 'dsys_control';
const versionMin = 15;
const listDatabases =
  'SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY 1';
/** The log leaves out the catalog, and reading that after every run would take longer than the run. */
const notifyOfDefinitions = `CREATE FUNCTION pg_catalog.dsys_notify() RETURNS event_trigger
    LANGUAGE plpgsql AS 'BEGIN NOTIFY dsys_schema; END';
  CREATE EVENT TRIGGER dsys_notify ON ddl_command_end EXECUTE FUNCTION pg_catalog.dsys_notify()`;
const listSequences = `SELECT * FROM (SELECT seqrelid, pg_sequence_last_value(seqrelid) AS position
  FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid WHERE relpersistence <> 't') s
  WHERE position IS NOT NULL`;

export class Database {
  /** These tables belong to background work, such as the list of workers. An undo leaves them alone. */
  backgroundTables: ReadonlySet<string> = new Set();
  readonly #server: Server = { mainDatabase: account, setupCatalogs: new Map() };
  readonly #sessions: LiveSessions;
  #names: readonly string[] = [];
  #activity = new Activity();
  #log: WriteLog;
  #writes: TimedWrite[] = [];
  /** The version of the shared objects. It is null while there are no copies of the templates. */
  #sharedVersion: string | null = null;
  /** The checks of that version that are due. One query serves all that have accumulated. */
  #sharedChecks = 0;
  #messageMs: number | null = null;
  #hasNewSchema = false;

  constructor(login: Login, signal?: AbortSignal) {
    this.#sessions = new LiveSessions(login, () => this.#onSchemaChange(wallMs()), signal);
    this.#log = new WriteLog(this.#server, this.#sessions, this.#activity);
  }

  get log(): Pick<
    WriteLog,
    'listTables' | 'listNamesOfCode' | 'listSecuredTables' | 'shiftCounters'
  > {
    return this.#log;
  }

  /** True if the schema or a shared object has changed since the latest `read`. */
  get hasNewSchema(): boolean {
    return this.#hasNewSchema;
  }

  /** The server does not record when a shared object changes, so dsys looks after each possible commit. */
  onMessage(mayHaveCommitted: boolean): void {
    this.#messageMs = wallMs();
    if (mayHaveCommitted && this.#sharedChecks++ === 0) void this.#runSharedChecks();
  }

  /** Must be called first. Rejects if the server is too old. */
  async open(): Promise<void> {
    const [[version = ''] = []] = await this.#sessions.run(account, 'SHOW server_version');
    if (Number.parseInt(version, 10) < versionMin)
      throw new DsysError({
        code: 'unsupported',
        message: `--requests needs PostgreSQL ${versionMin} or newer, and this is ${version}`,
        hint: 'put the bin directory of a newer one first on PATH',
      });
    // As a template, it is not in the list of the application's databases.
    await this.#sessions.run(account, `CREATE DATABASE ${control} IS_TEMPLATE true`);
    this.#sessions.close();
  }

  /** Makes the databases as they are the templates of all later runs. No application may be running. */
  async keepAsTemplates(): Promise<void> {
    this.#names = await this.listNames();
    for (const name of this.#names) await this.#sessions.run(name, notifyOfDefinitions);
    this.#sessions.close();
    for (const [at, name] of this.#names.entries())
      await this.#sessions.run(
        control,
        `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = ${formatValue(name)};
        ALTER DATABASE ${formatName(name)} RENAME TO dsys_${at};
        ALTER DATABASE dsys_${at} ALLOW_CONNECTIONS false`,
      );
    await this.#sessions.run(control, saveShared);
  }

  /** Restores the shared objects, and copies the templates again. No application may be running. */
  async renew(): Promise<void> {
    this.close();
    const run = (text: string) => this.#sessions.run(control, text);
    for (const name of await this.listNames())
      await run(`DROP DATABASE ${formatName(name)} WITH (FORCE)`);
    await run(restoreShared);
    for (const [at, name] of this.#names.entries()) {
      await run(`CREATE DATABASE ${formatName(name)} TEMPLATE dsys_${at} STRATEGY FILE_COPY`);
      await run(moveProperties(`dsys_${at}`, name));
      await this.#sessions.run(name, 'LISTEN dsys_schema');
      // `begin` does not wait for a slot, and autovacuum can have a transaction open at any time.
      await this.#sessions.run(name, createSlot);
    }
    this.#activity = new Activity();
    this.#log = new WriteLog(this.#server, this.#sessions, this.#activity);
    this.#writes = [];
    await this.#log.begin();
    this.#sharedVersion = String(await run(selectSharedVersion));
  }

  /** Returns the effects since the previous call. `times` is how often the request `cause` was sent. */
  async read(cause: string, times = 1): Promise<DatabaseEffects> {
    await this.#checkShared();
    this.#hasNewSchema = false;
    const effects = await this.#log.read(cause, times).catch((error) => {
      const isLimit = error instanceof DsysError && error.code === 'invalid-argument';
      throw isLimit ? error.with({ hint: 'test with less data, or load it in the setup' }) : error;
    });
    // The log has no time for a logical message.
    const writes = effects.writes.map((write) => ({ ...write, atMs: write.atMs || wallMs() }));
    this.#writes = this.#writes.concat(writes);
    return { ...effects, writes };
  }

  async listNames(): Promise<readonly string[]> {
    return (await this.#sessions.run(control, listDatabases)).flat();
  }

  hasNewDatabase({ names }: DatabaseState): boolean {
    return names.some((name) => !this.#names.includes(name));
  }

  /** The state as of the latest `read`. */
  async getState(): Promise<DatabaseState> {
    const sequences = new Map<string, Rows>();
    for (const name of this.#names)
      sequences.set(name, await this.#sessions.run(name, listSequences));
    return { names: await this.listNames(), writes: this.#writes, sequences };
  }

  /**
   * Returns false if that is not possible, and rejects if PostgreSQL refuses it. Sequences are never moved
   * back, because a service may have cached their values, or something about the ids of undone rows.
   */
  async restore({ names, writes, sequences }: DatabaseState): Promise<boolean> {
    // The log does not show that a database was created or dropped.
    if (String(await this.listNames()) !== String(names)) return false;
    await this.read('background work');
    const common = writes.findIndex((write, at) => write !== this.#writes[at]);
    const listFrom = (all: readonly TimedWrite[]) =>
      all
        .slice(common < 0 ? writes.length : common)
        .filter(({ table }) => !this.backgroundTables.has(table));
    const redone = listFrom(writes);
    const texts = formatUndo(listFrom(this.#writes), redone, (write) => this.#log.findTable(write));
    if (texts === null) return false;
    for (const [name, text] of texts) await this.#sessions.run(name, text);
    for (const [name, positions] of redone.length > 0 ? sequences : [])
      await this.#sessions.run(name, advanceSequences(positions));
    this.#writes = [...writes];
    await this.#log.begin();
    return true;
  }

  /** Returns a text that changes whenever a transaction with writes ends, in any database. */
  async readSnapshot(): Promise<string> {
    return String(await this.#sessions.run(control, 'SELECT pg_current_snapshot()'));
  }

  /** Returns what changes if the session at this port writes: the latest commit, and the log's position. */
  async readProgress(port: number): Promise<readonly string[]> {
    const [row = []] = await this.#sessions.run(
      control,
      `SELECT pg_snapshot_xmax(pg_current_snapshot()), (SELECT pg_current_wal_insert_lsn()
        FROM pg_stat_get_activity(NULL) WHERE client_port = ${port} AND backend_xid IS NOT NULL)`,
    );
    return row;
  }

  close(): void {
    this.#sharedVersion = null;
    this.#sessions.close();
  }

  async #runSharedChecks(): Promise<void> {
    while (this.#sharedChecks > 0) {
      const served = this.#sharedChecks;
      // The next `read` repeats the query, and reports its error.
      await this.#checkShared().catch(() => undefined);
      this.#sharedChecks -= served;
    }
  }

  async #checkShared(): Promise<void> {
    if (this.#sharedVersion === null) return;
    const version = String(await this.#sessions.run(control, selectSharedVersion));
    if (version !== this.#sharedVersion) this.#onSchemaChange(this.#messageMs ?? wallMs());
    this.#sharedVersion &&= version;
  }

  #onSchemaChange(atMs: number): void {
    this.#activity.schemaVersion += 1;
    this.#activity.schemaChangedMs = atMs;
    this.#hasNewSchema = true;
  }
}

function advanceSequences(positions: Rows): string {
  return `SELECT setval(seqrelid, (e->>1)::bigint)
    FROM json_array_elements('${JSON.stringify(positions)}') e JOIN pg_sequence ON seqrelid = (e->>0)::oid
    WHERE coalesce(((e->>1)::numeric - pg_sequence_last_value(seqrelid)) * seqincrement > 0, true)`;
}
