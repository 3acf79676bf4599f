// The sessions in which dsys itself queries a real PostgreSQL. They bypass the proxy, and stay open because
// a new backend takes longer than most of their queries.

import { connect, type Socket } from 'node:net';
import { host } from '../../cluster/services/placeholders.ts';
import { DsysError } from '../../foundation/errors.ts';
import { encodeQuery, encodeStartup, parseError } from '../../simulation/postgres/own-sessions.ts';
import type { Rows, Sessions } from '../../verification/postgres/sessions.ts';
import { FieldReader, FrameReader } from '../../verification/protocols/postgres-frames.ts';

/** An application that keeps a lock must not make dsys wait forever. */
const limitWaits = `SET lock_timeout = '30s'`;

export class LiveSessions implements Sessions {
  readonly #port: number;
  readonly #onNotification: () => void;
  readonly #sessions = new Map<string, Session>();

  constructor(port: number, onNotification: () => void) {
    this.#port = port;
    this.#onNotification = onNotification;
  }

  /** Returns the rows of all statements in the text. */
  run(database: string, text: string): Promise<Rows> {
    let session = this.#sessions.get(database);
    if (session === undefined) {
      session = new Session(this.#port, database, this.#onNotification);
      this.#sessions.set(database, session);
    }
    return session.run(text);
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
  readonly #socket: Socket;
  readonly #waiting: ((result: Rows | string) => void)[] = [];
  #error: string | null = null;

  constructor(port: number, database: string, onNotification: () => void) {
    const reader = new FrameReader();
    const rows: string[][] = [];
    this.#socket = connect({ host, port, noDelay: true });
    this.#socket.on('data', (bytes) => {
      for (const { type, body } of reader.frames(bytes)) {
        const fields = new FieldReader(body);
        if (type === 'A') onNotification();
        if (type === 'E') this.#error = parseError(body);
        if (type === 'D') rows.push([...fields.list(() => String(fields.value()))]);
        if (type !== 'Z') continue;
        const result = rows.splice(0);
        this.#waiting.shift()?.(this.#error ?? result);
        this.#error = null;
      }
    });
    this.#socket.on('error', () => undefined).on('close', () => this.#onClose());
    // The startup message and the setting each get a response that nobody needs.
    this.#waiting.push(
      () => undefined,
      () => undefined,
    );
    this.#socket.write(Buffer.concat([encodeStartup(database), encodeQuery(limitWaits)]));
  }

  async run(text: string): Promise<Rows> {
    const result = await new Promise<Rows | string>((resolve) => {
      this.#waiting.push(resolve);
      if (this.#socket.destroyed) this.#onClose();
      else this.#socket.write(encodeQuery(text));
    });
    if (typeof result !== 'string') return result;
    throw new DsysError({
      code: 'unavailable',
      message: `a query of dsys has failed in PostgreSQL: ${result}`,
      hint: 'the application must leave the user postgres, its sessions and the database postgres alone',
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #onClose(): void {
    for (const resolve of this.#waiting.splice(0)) resolve(this.#error ?? 'its session has ended');
  }
}
