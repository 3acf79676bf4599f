// Transactions with TypeORM.

import { DataSource, EntitySchema } from 'typeorm';
import { optionsFor } from './shop.mjs';

export { test } from './shop.mjs';

const entities = [
  new EntitySchema({ name: 'orders', columns: { id: { type: 'text', primary: true } } }),
  new EntitySchema({
    name: 'stock',
    columns: { id: { type: 'int', primary: true }, n: { type: 'int' } },
  }),
];

export const options = optionsFor(async (url) => {
  const database = await new DataSource({ type: 'postgres', url, entities }).initialize();
  return (id) =>
    database.transaction(async (manager) => {
      const lock = { mode: 'pessimistic_write' };
      const stock = await manager.findOne('stock', { where: { id: 1 }, lock });
      if (await manager.existsBy('orders', { id })) return;
      await manager.insert('orders', { id });
      await manager.update('stock', 1, { n: stock.n - 1 });
    });
});
