// Interactive transactions with Prisma and its adapter for pg.

import { execFileSync } from 'node:child_process';
import { PrismaPg } from '@prisma/adapter-pg';
import { optionsFor } from './shop.mjs';

export { test } from './shop.mjs';

// Generating a client needs no schema engine. Naming any program as one keeps Prisma from downloading it.
const offline = { PRISMA_SCHEMA_ENGINE_BINARY: '/bin/false', CHECKPOINT_DISABLE: '1' };
execFileSync('../node_modules/.bin/prisma', ['generate'], {
  cwd: import.meta.dirname,
  env: { ...process.env, ...offline },
});
const { PrismaClient } = await import('@prisma/client');

export const options = optionsFor((connectionString) => {
  const database = new PrismaClient({ adapter: new PrismaPg({ connectionString }) });
  return (id) =>
    database.$transaction(async (tx) => {
      const { count } = await tx.orders.createMany({ data: { id }, skipDuplicates: true });
      await tx.stock.update({ where: { id: 1 }, data: { n: { decrement: count } } });
    });
});
