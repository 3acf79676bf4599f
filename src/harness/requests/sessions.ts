// The sessions in which dsys itself queries a real PostgreSQL. They bypass the proxy, and stay open because
// a new backend takes longer than most of their queries.

import pg from 'pg';
import { host } from '../../cluster/services/placeholders.ts';
import { assertNotInterrupted } from '../../cluster/wait-until.ts';
import { DsysError } from '../../foundation/errors.ts';
import {
  account,
  type Rows,
  type Sessions,
  sessionSettings,
} from '../../verification/postgres/sessions.ts';

/** An application that keeps a lock must not make dsys wait forever. */
const settings = { ...sessionSettings, lock_timeout: '30s' };

/** How dsys itself connects to a server of a recipe. */
export interface Login {
  readonly port: number;
  readonly password: string;
}

export class LiveSessions implements Sessions {
  readonly #login: Login;
  readonly #onNotification: () => void;
  readonly #sessions = new Map<string, Session>();
  readonly #signal: AbortSignal | undefined;

  /** After an abort of `signal`, the running queries and all later ones reject. */
  constructor(login: Login, onNotification: () => void, signal?: AbortSignal) {
    signal?.addEventListener('abort', () => this.close());
    this.#signal = signal;
    this.#login = login;
    this.#onNotification = onNotification;
  }

  /** Returns the rows of all statements in the text. */
  async run(database: string, text: string): Promise<Rows> {
    const signal = this.#signal;
    assertNotInterrupted({ signal });
    let session = this.#sessions.get(database);
    if (session === undefined) {
      session = new Session(this.#login, database, this.#onNotification);
      this.#sessions.set(database, session);
    }
    return session.run(text).finally(() => assertNotInterrupted({ signal }));
  }

  async query<Name extends string>(
    database: string,
    listStatements: () => Partial<Record<Name, string>>,
  ): Promise<Partial<Record<Name, Rows>>> {
    // The server sends its pending notifications first, and they may change the list.
    await this.run(database, '');
    const results = Object.entries(listStatements()).map(async ([name, text]) => [
      name,
      await this.run(database, String(text)),
    ]);
    return Object.fromEntries(await Promise.all(results));
  }

  close(): void {
    for (const session of this.#sessions.values()) session.close();
    this.#sessions.clear();
  }
}

class Session {
  readonly #client: pg.Client;
  readonly #connected: Promise<unknown>;
  #endReason = 'its session has ended';

  constructor(login: Login, database: string, onNotification: () => void) {
    this.#client = createClient(login, database);
    // Ignore the error event, because the next query reports a lost connection.
    this.#client.on('notification', onNotification).on('error', () => undefined);
    this.#client.connection.on('errorMessage', ({ severity, message }) => {
      if (severity === 'FATAL') this.#endReason = message;
    });
    this.#connected = this.#client.connect();
  }

  async run(text: string): Promise<Rows> {
    try {
      await this.#connected;
      // pg returns an array only if the text has several statements.
      const results = [await this.#client.query({ text, rowMode: 'array' })].flat();
      return results.flatMap(({ rows }) => rows.map((row) => row.map(String)));
    } catch (error) {
      const why = error instanceof pg.DatabaseError ? error.message : this.#endReason;
      throw new DsysError({
        code: 'unavailable',
        message: `a query of dsys has failed in PostgreSQL: ${why}`,
        hint: 'the application must leave the user postgres, its sessions and the database postgres alone',
      });
    }
  }

  close(): void {
    // `end` would wait for the running queries.
    this.#client.connection.stream.destroy();
  }
}

function createClient({ port, password }: Login, database: string): pg.Client {
  const config = {
    host,
    port,
    database,
    user: account,
    options: Object.entries(settings)
      .map(([name, value]) => `--${name}=${value}`.replaceAll(' ', '\\ '))
      .join(' '),
    pipeline: true,
    types: { getTypeParser: () => String },
    // pg would take these from the user's PG* variables.
    password: password || account,
    ssl: false,
    sslnegotiation: 'postgres',
    replication: 'false',
    application_name: 'dsys',
  } as const;
  return new pg.Client(config);
}
