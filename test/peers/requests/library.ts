// A lending library whose routes each test supplies, and what the tests of the option `requests` share.

import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import pg from 'pg';
import { onTestFinished, vi } from 'vitest';
import {
  type Program,
  type SimulateOptions,
  simulate,
} from '../../../src/simulation/programs/simulate.ts';
import { out } from '../../simulation/programs/outcomes.ts';
import { withSchema } from '../postgres/simulated.ts';

export type Sql = (text: string, ...values: unknown[]) => Promise<Record<string, number>>;

export interface Context {
  /** Resolves to the first row. */
  readonly sql: Sql;
  readonly pool: pg.Pool;
  transaction(work: (sql: Sql) => unknown): Promise<unknown>;
}

type Exchange = { request: http.IncomingMessage; response: http.ServerResponse };
/** Returns a status, or a body. */
export type Route = (context: Context & Exchange) => unknown;

export const schema = `
  CREATE TABLE books (id serial PRIMARY KEY, copies int, views int DEFAULT 0);
  INSERT INTO books (copies) VALUES (5), (5);
  CREATE TABLE loans (id serial PRIMARY KEY, code text UNIQUE, at timestamptz DEFAULT now());
  CREATE TABLE events (id serial PRIMARY KEY, kind text, tries int DEFAULT 0);`;

const ignore = () => undefined;

export const sqlOn =
  (client: pg.Pool | pg.PoolClient): Sql =>
  async (text, ...values) =>
    [await client.query(text, values)].flat().at(-1)?.rows[0];

function connect(connectionString: string): Context {
  const pool = new pg.Pool({ connectionString }).on('error', ignore);
  pool.on('connect', (client) => client.on('error', ignore));
  const transaction = async (work: (sql: Sql) => unknown) => {
    const client = await pool.connect();
    const result = client.query('BEGIN').then(() => work(sqlOn(client)));
    await result.then(() => client.query('COMMIT')).finally(() => client.release(true));
    return result;
  };
  return { sql: sqlOn(pool), pool, transaction };
}

/** Routes are named by the first segment of their path. */
export function serve(
  routes: Record<string, Route>,
  createServer: typeof http.createServer = http.createServer,
): Program {
  return ({ postgresUrl }) => {
    const context = connect(postgresUrl);
    createServer(async (request, response) => {
      const route = routes[String(request.url?.split('/')[1])] ?? (() => 404);
      const result = await Promise.resolve(route({ ...context, request, response })).catch(
        () => 500,
      );
      if (response.headersSent) return;
      response
        .writeHead(typeof result === 'number' ? result : 200)
        .end(JSON.stringify(result ?? {}));
    }).listen(80);
  };
}

export function poll(work: (context: Context) => Promise<unknown>, everyMs = 10_000): Program {
  return ({ postgresUrl }) => {
    const context = connect(postgresUrl);
    setInterval(() => work(context).catch(ignore), everyMs);
  };
}

export const takeCopy = (sql: Sql) => sql('UPDATE books SET copies = copies - 1 WHERE id = 1');
export const logEvent = (sql: Sql, kind: string) =>
  sql('INSERT INTO events (kind) VALUES ($1)', kind);

/** It is refused the second time. */
export async function lendOnce(sql: Sql): Promise<unknown> {
  const loan = await sql(
    "INSERT INTO loans (code) VALUES ('a') ON CONFLICT DO NOTHING RETURNING id",
  );
  return loan ? takeCopy(sql).then(() => loan) : 409;
}

export const smtp = () =>
  net
    .createServer((socket) => {
      socket.on('error', () => undefined).write('220 hello\r\n');
      socket.on('data', (line) =>
        socket.write(String(line) === 'DATA\r\n' ? '354 go\r\n' : '250 ok\r\n'),
      );
    })
    .listen(25);

export const sendMail = async (text = '') => {
  const mail = `Subject: Lent\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n${text}\r\n.`;
  const socket = net.connect(25, 'smtp');
  for (const line of ['RCPT TO:<ann@example.test>', 'DATA', mail, 'QUIT'])
    await once(socket, 'data').then(() => socket.write(`${line}\r\n`));
  socket.destroy();
};

export const post = (path = '/lend', init: RequestInit = {}) =>
  fetch(`http://api${path}`, { method: 'POST', ...init });

/** Resolves for a pass and for an error. `text` is what the user sees. */
export async function check(
  routes: Record<string, Route>,
  options: SimulateOptions = {},
  path: Program = () => post(),
) {
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true).mockClear();
  onTestFinished(() => stderr.mockRestore());
  const programs = { api: serve(routes), ...options.programs };
  return simulate({ out, requests: true, ...withSchema(schema), ...options, programs }, path).then(
    ({ requests, notCompared }) => ({
      verdict: 'valid',
      requests,
      notCompared,
      failures: [],
      ids: [],
      doubts: [],
      text: stderr.mock.calls.join(''),
    }),
    ({ details = {}, code, message }) => ({
      verdict: details.verdict ?? code,
      requests: details.requests,
      notCompared: details.notCompared,
      failures: details.failures?.map((each: Error) => each.message) ?? [message],
      ids: details.failures?.map(({ id }: { id: string }) => id),
      doubts: details.doubts?.map(({ id }: { id: string }) => id),
      text: message,
    }),
  );
}
