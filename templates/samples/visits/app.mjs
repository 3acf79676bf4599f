// An application that counts its visits in PostgreSQL. It survives a failover only with --handle-errors.

import { createServer } from 'node:http';
import pg from 'pg';

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
// The pool reports here that an idle connection has broken. Without a listener, Node.js ends the process.
if (process.argv.includes('--handle-errors'))
  pool.on('error', (error) => console.error(error.message));

await pool.query('CREATE TABLE IF NOT EXISTS visits (at timestamptz)');

createServer((_, response) =>
  pool.query('INSERT INTO visits VALUES (now())').then(
    () => response.end('welcome'),
    (error) => response.writeHead(503).end(error.message),
  ),
).listen(process.env.PORT, '127.0.0.1');
