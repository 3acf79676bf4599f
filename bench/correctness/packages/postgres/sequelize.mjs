// Transactions with Sequelize.

import { DataTypes, Sequelize } from 'sequelize';
import { optionsFor } from './shop.mjs';

export { test } from './shop.mjs';

export const options = optionsFor((url) => {
  const define = { timestamps: false, freezeTableName: true };
  const database = new Sequelize(url, { logging: false, define });
  const orders = database.define('orders', { id: { type: DataTypes.TEXT, primaryKey: true } });
  const stocks = database.define('stock', { n: DataTypes.INTEGER });
  return (id) =>
    database.transaction(async (transaction) => {
      const stock = await stocks.findByPk(1, { transaction, lock: true });
      if (await orders.findByPk(id, { transaction })) return;
      await orders.create({ id }, { transaction });
      await stock.update({ n: stock.n - 1 }, { transaction });
    });
});
