// Every job that pg-boss has accepted runs, on one of two workers.

import PgBoss from 'pg-boss';
import { ignore, retry } from '../waiting.mjs';
import { createTables, insertOrder, orders, untilAllDone } from './jobs.mjs';

// A job of a crashed worker returns soon, however often that happens.
const recovery = { expireInSeconds: 5, retryLimit: 100 };
const open = (connectionString) =>
  new PgBoss({ connectionString, maintenanceIntervalSeconds: 5, schedule: false }).on(
    'error',
    ignore,
  );

async function setup(url) {
  const boss = await open(url).start();
  await boss.createQueue('orders');
  await boss.stop();
  await createTables(url);
}

async function worker({ postgresUrl }) {
  const boss = await open(postgresUrl).start();
  await boss.work('orders', ([{ data }]) => boss.getDb().executeSql(insertOrder, [data.id]));
}

export const options = { postgres: { setup }, programs: { left: worker, right: worker } };

export async function test(world) {
  const boss = await retry(() => open(world.postgresUrl).start());
  for (const id of orders) await retry(() => boss.send('orders', { id }, recovery));
  await world.sleep(5000);
  await world.heal();
  await untilAllDone(world);
}
