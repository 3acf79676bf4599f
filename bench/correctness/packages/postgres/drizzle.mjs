// Transactions with drizzle on pg.

import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable, text } from 'drizzle-orm/pg-core';
import { optionsFor } from './shop.mjs';

export { test } from './shop.mjs';

const orders = pgTable('orders', { id: text() });
const stock = pgTable('stock', { n: integer() });

export const options = optionsFor((url) => {
  const database = drizzle(url);
  return (id) =>
    database.transaction(async (tx) => {
      const added = await tx.insert(orders).values({ id }).onConflictDoNothing().returning();
      await tx.update(stock).set({ n: sql`${stock.n} - ${added.length}` });
    });
});
