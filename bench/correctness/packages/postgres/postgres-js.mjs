// Transactions with postgres.js, which prepares its statements.

import postgres from 'postgres';
import { optionsFor } from './shop.mjs';

export { test } from './shop.mjs';

export const options = optionsFor((url) => {
  const database = postgres(url);
  return (id) =>
    database.begin(async (sql) => {
      const added = await sql`INSERT INTO orders VALUES (${id}) ON CONFLICT DO NOTHING`;
      await sql`UPDATE stock SET n = n - ${added.count}`;
    });
});
