// What the tests of the option `postgres` share.

import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import pg from 'pg';
import { type SimulateOptions, simulate } from '../../../src/simulation/programs/simulate.ts';
import { out } from '../../simulation/programs/outcomes.ts';

export const url = 'postgres://postgres@postgres/postgres';

/** A connected client that ignores the errors of its connection. Its queries still fail. */
export async function connect(config: pg.ClientConfig = {}): Promise<pg.Client> {
  const client = new pg.Client({ connectionString: url, ...config }).on('error', () => undefined);
  await client.connect();
  return client;
}

type Clients = [pg.Client, pg.Client, pg.Client, ...pg.Client[]];

/** The type lets a test name up to three clients without checking for undefined. */
export const connectMany = (count: number) =>
  Promise.all(Array.from({ length: count }, () => connect())) as Promise<Clients>;

/** The first row of the last statement, or the SQLSTATE or message of the error. */
export function ask(client: pg.Client, text: string, values?: unknown[]): Promise<string> {
  return client.query({ text, rowMode: 'array', ...(values && { values }) }).then(
    (results) => [results].flat().at(-1)?.rows[0]?.join(' ') ?? '',
    (error) => error.code ?? error.message,
  );
}

export function fileWith(content: string | Buffer, name = 'schema.sql'): string {
  const path = join(mkdtempSync(join(out, 'file-')), name);
  writeFileSync(path, content);
  return path;
}

export const withSchema = (sql: string): SimulateOptions => ({
  postgres: { setup: fileWith(sql) },
});

/** Runs the test with one seed and without faults. */
export function once(options: SimulateOptions, test: Parameters<typeof simulate>[1]) {
  return simulate({ out, postgres: true, seed: 1, faults: [], ...options }, test);
}
