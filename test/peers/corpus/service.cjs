// The handlers of the corpus, whose bugs table.ts describes. With FIXED=1, each is its corrected twin. A twin is
// the usual fix of its bug, and must not be adapted to the rules of dsys.

const { randomBytes, randomUUID } = require('node:crypto');
const http = require('node:http');
const net = require('node:net');
const { Pool } = require('pg');

const { DATABASE_URL, FIXED, ONE_WORKER, POLL_MS, PORT = 80, ROLE, TIMED_IDS } = process.env;
const ignore = () => undefined;
const pool = new Pool({
  connectionString: DATABASE_URL,
  options: FIXED && ROLE ? `-c role=${ROLE}` : undefined,
});
pool.on('error', ignore).on('connect', (client) => client.on('error', ignore));

const sqlOn =
  (client) =>
  async (text, ...values) =>
    (await client.query(text, values)).rows[0];
const sql = sqlOn(pool);

async function withClient(work) {
  const client = await pool.connect();
  try {
    const result = await work(sqlOn(client));
    client.release();
    return result;
  } catch (error) {
    client.release(error);
    throw error;
  }
}

/** Rolls back if the work returns the status of a refusal. */
const transaction = (work) =>
  withClient(async (query) => {
    await query('BEGIN');
    const result = await work(query);
    await query(result >= 400 ? 'ROLLBACK' : 'COMMIT');
    return result;
  });

/** Returns a function that runs one piece of work at a time. */
function createMutex() {
  let last = Promise.resolve();
  return (work) => {
    const result = last.then(work);
    last = result.catch(ignore);
    return result;
  };
}

const atomicIfFixed = FIXED ? transaction : (work) => work(sql);
const lockedIfFixed = (work) =>
  atomicIfFixed(async (query) => {
    if (FIXED) await query('SELECT pg_advisory_xact_lock(1)');
    return work(query);
  });
const swallowUnlessFixed = (promise) => (FIXED ? promise : promise.catch(ignore));
const changeAccount = (column, change) =>
  atomicIfFixed(async (query) => {
    const row = await query(`SELECT ${column} FROM accounts ${FIXED ? 'FOR UPDATE' : ''}`);
    await query(`UPDATE accounts SET ${column} = $1`, change(row[column]));
  });
const withdraw = () => changeAccount('credits', (credits) => credits - 10);
const halfHourAfter = (time) => new Date(Math.max(time, Date.now()) + 30 * 60_000);
const randomId = () => String(10n ** 18n + (randomBytes(8).readBigUInt64BE() % 10n ** 18n));
const timedId = () => `${Date.now()}${randomId().slice(-6)}`;
const accountMutex = createMutex();
const knownTeams = new Set();

async function redeem({ user = 'ann' }) {
  const take = 'UPDATE vouchers SET owner = $1';
  if (FIXED) return (await sql(`${take} WHERE owner IS NULL RETURNING id`, user)) ? 200 : 409;
  if ((await sql('SELECT owner FROM vouchers')).owner !== null) return 409;
  await sql(take, user);
}

const races = {
  withdraw,
  redeem,
  lookup: () => sql('UPDATE accounts SET credits = credits - 1'),
  print: () =>
    transaction(async (query) => {
      const { credits } = await query(`SELECT credits FROM accounts ${FIXED ? 'FOR UPDATE' : ''}`);
      await query('UPDATE accounts SET credits = $1', credits - 10);
      await query('INSERT INTO jobs DEFAULT VALUES');
    }),
  extend: () => changeAccount('expires', halfHourAfter),
  cart: () => changeAccount('cart', (cart) => ({ ...cart, [randomUUID()]: { item: 'pen' } })),
  photos: () => changeAccount('photos', (ids) => [ids, randomUUID()].filter(Boolean).join(',')),
  slots: () =>
    lockedIfFixed(async (query) => {
      const { max } = await query('SELECT max(ends) FROM slots');
      await query('INSERT INTO slots (ends) VALUES ($1)', halfHourAfter(max));
    }),
  invoices: () =>
    lockedIfFixed((query) =>
      query('INSERT INTO invoices (number) SELECT count(*) + 1 FROM invoices'),
    ),
  async ensure() {
    const find = () => sql(`SELECT id FROM teams WHERE name = 'acme'`);
    const insert = `INSERT INTO teams (name) VALUES ('acme') ${FIXED ? 'ON CONFLICT DO NOTHING' : ''}`;
    return (await find()) ?? (await sql(`${insert} RETURNING id`)) ?? find();
  },
  enroll: () =>
    transaction(async (query) => {
      const find = () => query(`SELECT id FROM teams WHERE name = 'acme'`);
      const { id = TIMED_IDS ? timedId() : randomId() } = (await find()) ?? {};
      await query(`INSERT INTO teams VALUES ($1, 'acme') ON CONFLICT DO NOTHING`, id);
      await query('INSERT INTO members (team) VALUES ($1)', FIXED ? (await find()).id : id);
    }),
  book: () =>
    transaction(async (query) => {
      if (FIXED) await query('SELECT FROM accounts FOR UPDATE');
      if (await query('SELECT id FROM slots FOR UPDATE')) return 409;
      await query('INSERT INTO slots DEFAULT VALUES');
    }),
  async token() {
    const code = await sql(FIXED ? 'DELETE FROM vouchers RETURNING id' : 'SELECT id FROM vouchers');
    if (code === undefined) return 400;
    if (!FIXED) await sql('DELETE FROM vouchers');
    return { token: randomUUID() };
  },
  async login({ password }) {
    const { failures } = await sql('SELECT failures FROM accounts');
    if (password === 'correct') return sql('UPDATE accounts SET failures = 0');
    if (FIXED) await sql('UPDATE accounts SET failures = failures + 1');
    else await sql('UPDATE accounts SET failures = $1', failures + 1);
    return 401;
  },
  deposit: () => sql('INSERT INTO payments (amount) VALUES (20)'),
  async bonus() {
    if (FIXED)
      await sql(`INSERT INTO payments (amount, key) VALUES (5, 'bonus') ON CONFLICT DO NOTHING`);
    else if (!(await sql('SELECT FROM payments WHERE amount = 5')))
      await sql('INSERT INTO payments (amount) VALUES (5)');
  },
  async profile(fields) {
    const old = FIXED ? {} : await sql('SELECT title, photos FROM accounts');
    const { title, photos } = { ...old, ...fields };
    const update = 'UPDATE accounts SET title = coalesce($1, title), photos = coalesce($2, photos)';
    await sql(update, title, photos);
  },
  spend: () =>
    (FIXED ? accountMutex : createMutex())(async () => {
      const { credits } = await sql('SELECT credits FROM accounts');
      await sql('UPDATE accounts SET credits = $1', credits - 10);
    }),
};

const refusals = {
  buy: () =>
    transaction(async (query) => {
      const pay = () => query('INSERT INTO payments (amount) VALUES (20)');
      if (!FIXED) await pay();
      const sold = await query(
        `UPDATE vouchers SET owner = 'ann' WHERE owner IS NULL RETURNING id`,
      );
      if (FIXED && sold) await pay();
      return sold;
    }).then((sold) => (sold ? 200 : 409)),
  signup: () =>
    atomicIfFixed(async (query) => {
      const { id } = await query('INSERT INTO teams DEFAULT VALUES RETURNING id');
      const insert = `INSERT INTO members (name, team) VALUES ('ann', $1) ON CONFLICT DO NOTHING`;
      return (await query(`${insert} RETURNING id`, id)) ? 201 : 409;
    }),
  claim: () =>
    withClient(async (query) => {
      await query('BEGIN');
      if (await query(`UPDATE vouchers SET owner = 'ann' WHERE owner IS NULL RETURNING id`))
        return query('COMMIT');
      if (FIXED) await query('ROLLBACK');
      return 409;
    }),
};

const faults = {
  teams: () =>
    atomicIfFixed(async (query) => {
      const insert = `INSERT INTO teams (name) VALUES ('acme') ON CONFLICT DO NOTHING RETURNING id`;
      const team = await query(insert);
      return team ? query('INSERT INTO members (team) VALUES ($1)', team.id) : 409;
    }),
  transfer: () =>
    atomicIfFixed(async (query) => {
      await query('UPDATE accounts SET credits = credits - 20');
      await query('INSERT INTO payments (amount) VALUES (20)');
    }),
  save: () => swallowUnlessFixed(sql(`UPDATE accounts SET title = 'owner'`)),
  visit: () =>
    atomicIfFixed(async (query) => {
      await query(`UPDATE accounts SET title = 'guest'`);
      await swallowUnlessFixed(query('INSERT INTO jobs DEFAULT VALUES'));
    }),
  async settings(_, response) {
    const status = await faults.save().then(
      () => 'saved',
      () => 'failed',
    );
    response.setHeader('location', `/account?status=${status}`);
    return 303;
  },
  folders: () =>
    atomicIfFixed(async (query) => {
      const add = (name) => query('INSERT INTO folders VALUES ($1) ON CONFLICT DO NOTHING', name);
      await add('inbox');
      await add('sent');
      await swallowUnlessFixed(add('drafts'));
      await add('trash');
    }),
  permissions: () =>
    lockedIfFixed(async (query) => {
      await query('DELETE FROM permissions');
      await query(`INSERT INTO permissions VALUES ('admin') ON CONFLICT DO NOTHING`);
    }),
  charge() {
    const key = FIXED ? randomUUID() : null;
    const insert = () =>
      sql('INSERT INTO payments (amount, key) VALUES (20, $1) ON CONFLICT DO NOTHING', key);
    return insert().catch(insert);
  },
  async payout() {
    const account = await swallowUnlessFixed(sql('SELECT credits FROM accounts'));
    await sql('INSERT INTO payments (amount) VALUES ($1)', account?.credits ?? 0);
  },
  async join() {
    await transaction(async (query) => {
      if (!knownTeams.has('acme'))
        await query(`INSERT INTO teams (name) VALUES ('acme') ON CONFLICT DO NOTHING`);
      if (!FIXED) knownTeams.add('acme');
      await query('INSERT INTO members DEFAULT VALUES');
    });
    knownTeams.add('acme');
  },
  demote: () =>
    atomicIfFixed(async (query) => {
      await query(`UPDATE accounts SET title = 'reader'`);
      await swallowUnlessFixed(query('REVOKE authors FROM ann'));
    }),
  link() {
    const create = () =>
      atomicIfFixed(async (query) => {
        const id = randomId();
        await query(`INSERT INTO teams VALUES ($1, 'acme') ON CONFLICT DO NOTHING`, id);
        const team = FIXED ? await query(`SELECT id FROM teams WHERE name = 'acme'`) : { id };
        const insert = `INSERT INTO members (name, team) VALUES ('ann', $1) ON CONFLICT DO NOTHING`;
        await query(insert, team.id);
      });
    return create().catch(create);
  },
  rename() {
    const update = (query) => query(`UPDATE accounts SET title = 'owner'`);
    const asTenant = () =>
      transaction(async (query) => {
        await query(`SET LOCAL app.account = '1'`);
        await update(query);
      });
    return asTenant().catch(FIXED ? asTenant : () => update(sql));
  },
  orders: () => sql('INSERT INTO jobs DEFAULT VALUES'),
};

async function work() {
  const job = await sql('SELECT id FROM jobs');
  if (job === undefined) return;
  await atomicIfFixed(async (query) => {
    if (await query('DELETE FROM jobs WHERE id = $1 RETURNING id', job.id))
      await query('INSERT INTO invoices DEFAULT VALUES');
  });
}

function poll() {
  setTimeout(() => work().catch(ignore).finally(poll), Number(POLL_MS));
}

/** Like a synchronous server, it reads from a connection only when the previous one has been closed. */
function withOneWorker(server) {
  const worker = createMutex();
  server.maxRequestsPerSocket = 1;
  return net.createServer({ pauseOnConnect: true }, (socket) =>
    worker(() => {
      server.emit('connection', socket);
      return new Promise((resolve) => socket.on('close', resolve).resume());
    }),
  );
}

const neighbors = require('./neighbors.cjs')({ sql, transaction });
const doubts = require('./doubts.cjs')({ sql });
const routes = { ...races, ...refusals, ...faults, ...neighbors, ...doubts };
const server = http.createServer(async (request, response) => {
  const { pathname, searchParams } = new URL(request.url, 'http://api');
  const route = routes[pathname.slice(1)] ?? (async () => 404);
  const result = await route(Object.fromEntries(searchParams), response).catch(() => 500);
  const isStatus = typeof result === 'number';
  response.writeHead(isStatus ? result : 200).end(isStatus ? '' : JSON.stringify(result));
});

if (POLL_MS) poll();
(ONE_WORKER && !FIXED ? withOneWorker(server) : server).listen(PORT);
