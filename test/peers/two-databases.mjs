// An application that uses PostgreSQL and Redis. With the argument `gives-up`, it never reconnects to Redis.
// With `unused`, its requests do not need Redis.

import { createServer } from 'node:http';
import { Redis } from 'ioredis';
import pg from 'pg';

const { DATABASE_URL, REDIS_URL, PORT } = process.env;
const pool = new pg.Pool({ connectionString: DATABASE_URL }).on('error', console.error);
const retryStrategy = () => (process.argv[2] === 'gives-up' ? null : 100);
const redis = new Redis(REDIS_URL, { retryStrategy }).on('error', console.error);

createServer((_, response) =>
  Promise.all([
    pool.query("select 1 where 'É' ilike 'é'"),
    process.argv[2] === 'unused' || redis.incr('visits'),
  ]).then(
    ([{ rowCount }]) => response.writeHead(rowCount === 1 ? 200 : 500).end(),
    () => response.writeHead(503).end(),
  ),
).listen(PORT, '127.0.0.1');
