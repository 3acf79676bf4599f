// Transactions with a pool of pg.

import pg from 'pg';
import { ignore } from '../waiting.mjs';
import { optionsFor } from './shop.mjs';

export { test } from './shop.mjs';

export const options = optionsFor((connectionString) => {
  const pool = new pg.Pool({ connectionString }).on('error', ignore);
  pool.on('connect', (client) => client.on('error', ignore));
  return async (id) => {
    const client = await pool.connect();
    try {
      await client.query('BEGIN');
      const added = await client.query('INSERT INTO orders VALUES ($1) ON CONFLICT DO NOTHING', [
        id,
      ]);
      await client.query('UPDATE stock SET n = n - $1', [added.rowCount]);
      await client.query('COMMIT');
      client.release();
    } catch (error) {
      client.release(true);
      throw error;
    }
  };
});
