// Transactions with knex.

import knex from 'knex';
import { optionsFor } from './shop.mjs';

export { test } from './shop.mjs';

export const options = optionsFor((connection) => {
  const database = knex({ client: 'pg', connection });
  return (id) =>
    database.transaction(async (table) => {
      const added = await table('orders').insert({ id }).onConflict().ignore().returning('id');
      if (added.length > 0) await table('stock').decrement('n');
    });
});
