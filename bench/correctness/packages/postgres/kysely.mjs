// Transactions with Kysely on pg.

import { Kysely, PostgresDialect } from 'kysely';
import pg from 'pg';
import { optionsFor } from './shop.mjs';

export { test } from './shop.mjs';

export const options = optionsFor((connectionString) => {
  const pool = new pg.Pool({ connectionString });
  const database = new Kysely({ dialect: new PostgresDialect({ pool }) });
  return (id) =>
    database.transaction().execute(async (tx) => {
      const added = await tx
        .insertInto('orders')
        .values({ id })
        .onConflict((conflict) => conflict.doNothing())
        .returning('id')
        .execute();
      await tx
        .updateTable('stock')
        .set((expression) => ({ n: expression('n', '-', added.length) }))
        .execute();
    });
});
