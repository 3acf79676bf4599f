// What the option `requests` learns from PostgreSQL itself: which statements write, which values it
// generates, and which effects are not rows.

import { describe, expect, it } from 'vitest';
import { withSchema } from '../postgres/simulated.ts';
import { check, lendOnce, poll, post, type Route, schema, takeCopy } from './library.ts';

const withMore = (sql: string) =>
  ({ ...withSchema(`${schema} ${sql}`), faults: ['reset'] }) as const;
const halfDone = ['POST /lend stays half done, even after a retry'];

/** After a reset between its two parts, the retry is refused. */
const lendThen =
  (text: string): Route =>
  async ({ sql, transaction }) =>
    (await transaction(lendOnce)) === 409 ? 409 : void (await sql(text));

describe('a write that looks like a read', () => {
  const take = `CREATE FUNCTION take() RETURNS TABLE (n int) LANGUAGE sql
    AS 'UPDATE books SET copies = copies - 1 WHERE id = 1 RETURNING copies'`;

  it('loses its response', async () => {
    const lend: Route = ({ sql }) =>
      sql('SELECT * FROM take()').catch(() => sql('SELECT * FROM take()'));
    expect((await check({ lend }, withMore(take))).failures).toEqual([
      'POST /lend reports success, but has a different effect',
    ]);
  });

  it('is held in a race inside a transaction, which a read is not', async () => {
    const lend: Route = ({ transaction }) =>
      transaction(async (sql) => {
        for (const text of ['SELECT * FROM take()', 'TABLE books', 'SELECT n FROM take()'])
          await sql(text);
      });
    const { requests } = await check({ lend }, { ...withMore(take), faults: [] });
    // Both at once, and one held before each call of the function and before the COMMIT.
    expect(requests[0].races).toBe(4);
  });
});

describe('a lost effect that is no row is found:', () => {
  it.each([
    ['a schema', 'CREATE SCHEMA acme', /object 'schema acme'/],
    ['a grant in a function', 'DO $$BEGIN GRANT SELECT ON books TO PUBLIC; END$$', /relacl/],
    ['a replica identity', 'ALTER TABLE events REPLICA IDENTITY NOTHING', /~ relreplident 'n'/],
    ['a drop', 'DROP TABLE events', /- object 'table public.events'/],
    ['a message', "SELECT pg_logical_emit_message(false, 'out', 'lent')", /prefix 'out'/],
  ])('%s', async (_, text, difference) => {
    const result = await check({ lend: lendThen(text) }, withMore(''));
    expect([result.failures, result.text]).toEqual([halfDone, expect.stringMatching(difference)]);
  });
});

it('the effects that the log lacks are named', async () => {
  const others = `CREATE MATERIALIZED VIEW stock AS TABLE books;`;
  const lend: Route = async ({ sql }) => {
    await sql(`CREATE TABLE scratch AS SELECT 1 n; DROP TABLE scratch; CREATE TEMP TABLE own (n text);
      DROP TABLE own; REFRESH MATERIALIZED VIEW stock; SELECT lo_from_bytea(0, 'a')`);
    await sql('NOTIFY lent');
    await takeCopy(sql);
  };
  const { failures, notCompared } = await check({ lend }, { ...withMore(others), faults: [] });
  expect([failures, notCompared.map(({ name }: { name: string }) => name)]).toEqual([
    [],
    [
      'commits that change no rows',
      'large objects',
      'the dropped or renamed table scratch',
      'the materialized view stock',
      'the positions of sequences',
      expect.stringContaining('work that begins'),
      'two users who want the same thing',
    ],
  ]);
});

describe('too many rows', () => {
  const rows = 'SELECT generate_series(0, 50000)';

  it('are refused at the commit that passes the limit', async () => {
    let commits = 0;
    const lend: Route = async ({ sql }) => {
      for (; commits < 50; commits++)
        await sql('INSERT INTO events (tries) SELECT generate_series(1, 20000)');
    };
    const { text } = await check({ lend }, { faults: [] });
    expect([text, commits]).toEqual([expect.stringContaining('more than 50,000 rows'), 2]);
  });

  it('do not count if they are temporary, rolled back, or in a materialized view', async () => {
    const lend: Route = async ({ sql }) => {
      await sql(`BEGIN; INSERT INTO events (tries) ${rows}; ROLLBACK; REFRESH MATERIALIZED VIEW numbers;
        CREATE TEMP TABLE own (n int) ON COMMIT DROP; INSERT INTO own ${rows}`);
    };
    const { text } = await check({ lend }, withMore(`CREATE MATERIALIZED VIEW numbers AS ${rows}`));
    expect(text).toContain('skipped: it changes no rows');
  });
});

describe('a correct transaction passes with', () => {
  const inTransaction =
    (text: string): Route =>
    ({ transaction }) =>
      transaction((sql) => sql(text));

  it('the counters of the server', async () => {
    const table = `CREATE TABLE jobs (tx bigint DEFAULT txid_current(), file oid DEFAULT lo_create(0),
      pid int DEFAULT pg_backend_pid())`;
    const lend = inTransaction('INSERT INTO jobs DEFAULT VALUES RETURNING *');
    const { failures, text } = await check({ lend }, withMore(table));
    expect([failures, text]).toEqual([[], expect.stringMatching(/jobs.{file, pid,\s+tx}/)]);
  });

  it('a cached sequence, whose value another table gets too', async () => {
    const text = `WITH l AS (INSERT INTO loans DEFAULT VALUES RETURNING id)
      INSERT INTO events (tries) SELECT id FROM l`;
    const lend: Route = ({ sql, pool }) => {
      // The values are cached in a session, so the pool must keep it.
      pool.options.idleTimeoutMillis = 0;
      return sql(text);
    };
    const options = withMore('ALTER SEQUENCE loans_id_seq CACHE 20');
    const { failures } = await check({ lend }, options, ({ withoutFaults }) =>
      withoutFaults(() => post()).then(() => post()),
    );
    expect(failures).toEqual([]);
  });

  it.each([
    ['a sequence with few values', 'ALTER SEQUENCE loans_id_seq MAXVALUE 99', 'NULL'],
    ['an id of three digits in a text', 'ALTER SEQUENCE loans_id_seq MAXVALUE 999', "'L-' || id"],
    ['a column that only small ids fit', 'ALTER TABLE events ALTER kind TYPE varchar(3)', 'id'],
  ])('%s', async (_, sql, kind) => {
    const lend = inTransaction(`WITH l AS (INSERT INTO loans DEFAULT VALUES RETURNING id)
      INSERT INTO events (kind) SELECT ${kind} FROM l`);
    const { failures } = await check({ lend }, withMore(sql));
    expect(failures).toEqual([]);
  });

  it('so many new tables that a rollback uses up hundreds of object ids', async () => {
    const tables = Array.from(
      { length: 40 },
      (_, n) => `CREATE TABLE IF NOT EXISTS t${n} (id serial, a text);`,
    );
    const lend = inTransaction(`SELECT pg_advisory_xact_lock(1); ${tables.join('')}`);
    expect((await check({ lend }, withMore(''))).failures).toEqual([]);
  });

  it('a schema whose name it generates', async () => {
    const lend = inTransaction(`DO $$DECLARE s text := 'loan_' || nextval('loans_id_seq'); BEGIN
      EXECUTE format('CREATE SCHEMA %s CREATE TABLE notes (id serial PRIMARY KEY, n int);
        INSERT INTO %1$s.notes (n) VALUES (1); UPDATE %1$s.notes SET n = 2', s); END$$`);
    const { failures, text } = await check({ lend }, withMore(''));
    expect([failures, text]).toEqual([[], expect.stringContaining('names: loan_*.notes')]);
  });
});

describe('a published table', () => {
  const swallow: Route = ({ sql }) => takeCopy(sql).catch(() => 200);

  it.each([
    ['a column list', 'CREATE PUBLICATION feed FOR TABLE books (id, copies)'],
    [
      'a generated column',
      `ALTER TABLE books ADD twice int GENERATED ALWAYS AS (2 * copies) STORED;
      CREATE PUBLICATION feed FOR ALL TABLES`,
    ],
  ])('with %s accepts updates, and they are compared', async (_, sql) => {
    expect((await check({ lend: swallow }, withMore(sql))).failures).toEqual([
      'POST /lend reports success, but has no effect',
    ]);
  });

  it('accepts updates if an earlier request has published it', async () => {
    const routes: Record<string, Route> = {
      publish: ({ sql }) => sql('CREATE PUBLICATION feed FOR TABLE books (id, copies)'),
      lend: ({ sql }) => takeCopy(sql),
    };
    const { failures, requests } = await check(routes, { faults: [] }, () =>
      post('/publish').then(() => post()),
    );
    expect([failures, requests[1].skipped]).toEqual([[], null]);
  });

  it('is refused with the reason if one request publishes and updates it', async () => {
    const lend: Route = ({ sql }) =>
      sql('CREATE PUBLICATION feed FOR TABLE books (id, copies)').then(() => takeCopy(sql));
    expect((await check({ lend })).text).toContain('dsys has set REPLICA IDENTITY FULL');
  });

  it('is not blamed for a wrong ON CONFLICT in background work', async () => {
    const worker = poll(
      ({ sql }) => sql('INSERT INTO events DEFAULT VALUES ON CONFLICT (kind) DO NOTHING'),
      60_000,
    );
    const { failures } = await check(
      { lend: ({ sql }) => takeCopy(sql) },
      { faults: [], programs: { worker } },
    );
    expect(failures).toEqual([]);
  });

  it('without a key refuses updates, as it does without dsys', async () => {
    const sql =
      'ALTER TABLE books DROP CONSTRAINT books_pkey; CREATE PUBLICATION feed FOR ALL TABLES';
    const { text } = await check({ lend: swallow }, withMore(sql));
    expect(text).toContain('skipped: it changes no rows');
  });
});
