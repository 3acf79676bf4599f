// Three ways to enqueue a job with BullMQ. With the argument `worker`, this file is the worker.

import { createServer } from 'node:http';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import pg from 'pg';

const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });

async function connected(work) {
  const db = new pg.Client(process.env.DATABASE_URL).on('error', console.error);
  await db.connect();
  return work(db).finally(() => db.end());
}

async function create(db, queue, name) {
  await db.query('BEGIN');
  const { rowCount } = await db.query('INSERT INTO reports VALUES ($1) ON CONFLICT DO NOTHING', [
    name,
  ]);
  if (name === 'early') await queue.add(name, {});
  await db.query('COMMIT');
  if (name === 'lost' && rowCount === 0) return 409;
  if (name !== 'early') await queue.add(name, {});
  return 200;
}

if (process.argv[2] === 'worker') {
  const finish = `UPDATE reports SET state = 'done' WHERE name = $1`;
  const build = ({ name }) => connected(async (db) => void (await db.query(finish, [name])));
  new Worker('reports', build, { connection }).on('error', console.error);
} else {
  const queue = new Queue('reports', { connection, defaultJobOptions: { attempts: 3 } });
  queue.on('error', console.error);
  createServer(async ({ method, url }, response) => {
    const respond = (db) => create(db, queue, url.slice(1));
    response.writeHead(method === 'POST' ? await connected(respond).catch(() => 500) : 404).end();
  }).listen(process.env.PORT, '127.0.0.1');
}
