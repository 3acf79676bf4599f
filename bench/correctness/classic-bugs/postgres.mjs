// Classic bugs of services on PostgreSQL. Each function returns the arguments of `simulate`.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { post, retry, serve } from './requests.mjs';

const postgres = { setup: new URL('postgres.sql', import.meta.url) };
const ignore = () => undefined;

function openPool({ postgresUrl }, max = 10) {
  const pool = new pg.Pool({ connectionString: postgresUrl, max }).on('error', ignore);
  return pool.on('connect', (client) => client.on('error', ignore));
}

async function transaction(pool, work, isolation = 'READ COMMITTED') {
  const client = await pool.connect();
  try {
    await client.query(`BEGIN ISOLATION LEVEL ${isolation}`);
    const result = await work(client);
    await client.query('COMMIT');
    client.release();
    return result;
  } catch (error) {
    // Closing the connection rolls the transaction back.
    client.release(true);
    throw error;
  }
}

async function queryValue(database, sql, ...values) {
  const { rows } = await database.query({ text: sql, values, rowMode: 'array' });
  return rows[0]?.[0];
}

/** A program that responds to each request with `handle(pool, body)`. */
const service = (handle, poolSize) => (world) => {
  const pool = openPool(world, poolSize);
  return serve((_, body) => handle(pool, body));
};

/** Sends the requests at once, and returns how many have succeeded. */
async function send(...bodies) {
  const results = await Promise.allSettled(bodies.map((body) => post('http://api', body)));
  return results.filter(({ status }) => status === 'fulfilled').length;
}

async function finalValue(world, sql) {
  await world.heal();
  return Number(await queryValue(openPool(world), sql));
}

/** Two purchases read the same stock, and each writes its own result. */
export function lostUpdate(isFixed) {
  const api = service((pool) =>
    transaction(pool, async (client) => {
      const left = await queryValue(client, `SELECT n FROM stock${isFixed ? ' FOR UPDATE' : ''}`);
      await client.query('UPDATE stock SET n = $1', [left - 1]);
    }),
  );
  const test = async (world) => {
    const sold = await send(null, null, null);
    assert.ok((await finalValue(world, 'SELECT n FROM stock')) <= 10 - sold, 'a sale is lost');
  };
  return [{ postgres, programs: { api } }, test];
}

/** Each of two doctors leaves, because a snapshot shows that the other is on call. */
export function writeSkew(isFixed) {
  const leave = async (client, name) => {
    if ((await queryValue(client, 'SELECT count(*) FROM doctors WHERE on_call')) > 1)
      await client.query('UPDATE doctors SET on_call = false WHERE name = $1', [name]);
  };
  const isolation = isFixed ? 'SERIALIZABLE' : 'REPEATABLE READ';
  const api = service((pool, name) =>
    transaction(pool, (client) => leave(client, name), isolation),
  );
  const test = async (world) => {
    await send('ann', 'bob');
    const onCall = await finalValue(world, 'SELECT count(*) FROM doctors WHERE on_call');
    assert.ok(onCall > 0, 'nobody is on call');
  };
  return [{ postgres, programs: { api } }, test];
}

function signUps(signUp, secondAfterMs) {
  const test = async (world) => {
    await Promise.all([send('ann'), sleep(secondAfterMs).then(() => send('ann'))]);
    assert.ok((await finalValue(world, 'SELECT count(*) FROM users')) < 2, 'two accounts');
  };
  return [{ postgres, programs: { api: service(signUp) } }, test];
}

const lockName = (client, name) =>
  client.query('SELECT pg_advisory_xact_lock(hashtext($1))', [name]);

/** Two requests find that a name is free, and both insert it. */
export function checkThenInsert(isFixed) {
  const signUp = (pool, name) =>
    transaction(pool, async (client) => {
      if (isFixed) await lockName(client, name);
      if (!(await queryValue(client, 'SELECT 1 FROM users WHERE name = $1', name)))
        await client.query('INSERT INTO users VALUES ($1)', [name]);
    });
  return signUps(signUp, 1);
}

/** The check and the insert are one statement, and the second request comes later. */
export function insertWhereNotExists(isFixed) {
  const sql = 'INSERT INTO users SELECT $1 WHERE NOT EXISTS (SELECT FROM users WHERE name = $1)';
  const locked = (pool, name) =>
    transaction(pool, (client) => lockName(client, name).then(() => client.query(sql, [name])));
  return signUps(isFixed ? locked : (pool, name) => pool.query(sql, [name]), 100);
}

/** Two workers lock the same accounts in opposite orders, and only one version retries. */
export function deadlockWithoutRetry(isFixed) {
  const worker = (from, to) => async (world) => {
    const pool = openPool(world);
    const transfer = () =>
      transaction(pool, async (client) => {
        await client.query('UPDATE accounts SET balance = balance - 1 WHERE id = $1', [from]);
        await client.query('UPDATE accounts SET balance = balance + 1 WHERE id = $1', [to]);
      });
    await (isFixed ? retry(transfer) : transfer());
  };
  const test = async (world) => {
    await world.finished();
    assert.equal(await finalValue(world, 'SELECT sum(balance) FROM accounts'), 200);
  };
  return [{ postgres, programs: { left: worker(1, 2), right: worker(2, 1) } }, test];
}

/** A transaction is repeated after an error, although its COMMIT may have taken effect. */
export function doubleCharge(isFixed) {
  const sql = 'INSERT INTO charges VALUES ($1, $2) ON CONFLICT DO NOTHING';
  const api = service((pool, order) =>
    retry(() => transaction(pool, (client) => client.query(sql, [order, isFixed ? order : null]))),
  );
  const test = async (world) => {
    await send(7);
    await world.heal();
    await sleep(5000);
    assert.ok((await finalValue(world, 'SELECT count(*) FROM charges')) < 2, 'charged twice');
  };
  return [{ postgres, programs: { api } }, test];
}

/** A job is published after the commit of its order. The corrected version keeps it in an outbox. */
export function jobLostAfterCommit(isFixed) {
  const published = new Set();
  const publish = (order) => retry(() => post('http://queue', order));
  const relay = async (pool) => {
    const order = await queryValue(pool, 'SELECT id FROM outbox');
    if (order === undefined) return sleep(1000);
    await publish(order);
    await pool.query('DELETE FROM outbox WHERE id = $1', [order]);
  };
  const api = async (world) => {
    const pool = openPool(world);
    serve(async (_, order) => {
      await transaction(pool, async (client) => {
        await client.query('INSERT INTO orders VALUES ($1)', [order]);
        if (isFixed) await client.query('INSERT INTO outbox VALUES ($1)', [order]);
      });
      if (!isFixed) await publish(order);
    });
    while (isFixed) await retry(() => relay(pool));
  };
  const queue = () => serve((_, order) => void published.add(order));
  const test = async (world) => {
    await send(1, 2);
    await world.heal();
    await sleep(10_000);
    const orders = await finalValue(world, 'SELECT count(*) FROM orders');
    assert.equal(published.size, orders, 'an order has no job');
  };
  return [{ postgres, setup: () => published.clear(), programs: { api, queue } }, test];
}

/** A client is not released if its query fails, so the pool runs empty. */
export function leakedConnection(isFixed) {
  const api = service(async (pool) => {
    const client = await pool.connect();
    const release = (error) => {
      client.release(error);
      throw error;
    };
    await client.query('SELECT n FROM stock').catch(isFixed ? release : undefined);
    client.release();
  }, 2);
  const test = async ({ heal }) => {
    for (const _ of [1, 2, 3]) await send(null, null);
    await heal();
    await retry(() => post('http://api'));
  };
  return [{ postgres, programs: { api } }, test];
}

/** Two instances do a job once. Its lock belongs to an idle connection, whose loss nobody notices. */
export function lostAdvisoryLock(isFixed) {
  const runJob = async (database) => {
    if (await queryValue(database, 'SELECT 1 FROM users')) return;
    await sleep(1000);
    await database.query(`INSERT INTO users VALUES ('admin')`);
  };
  const instance = (world) => {
    const pool = openPool(world);
    return retry(async () => {
      const holder = await pool.connect();
      try {
        await holder.query('SELECT pg_advisory_lock(1)');
        await runJob(isFixed ? holder : pool);
      } finally {
        holder.release(true);
      }
    });
  };
  const test = async (world) => {
    await world.finished();
    assert.ok((await finalValue(world, 'SELECT count(*) FROM users')) < 2, 'the job has run twice');
  };
  return [{ postgres, programs: { left: instance, right: instance } }, test];
}
