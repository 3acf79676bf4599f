// A service with one route for each kind of bug. With FIXED=1, each route is correct. It runs as a real process
// and in the simulator.

const fs = require('node:fs');
const http = require('node:http');
const net = require('node:net');
const { randomUUID } = require('node:crypto');
const { Pool } = require('pg');

const { DATABASE_URL, DSYS_DIR, FIXED, OUTSIDE, POLLS, PORT = 80, TLS, WORKER } = process.env;
const ignore = () => undefined;
const pool = new Pool({
  connectionString: DATABASE_URL,
  ssl: Boolean(TLS) && { rejectUnauthorized: false },
});
pool.on('error', ignore).on('connect', (client) => client.on('error', ignore));

const sqlOn =
  (client) =>
  async (text, ...values) =>
    (await client.query(text, values)).rows[0];
const sql = sqlOn(pool);
const inTenant = sqlOn(new Pool({ database: 'tenant' }).on('error', ignore));

async function transaction(work) {
  const client = await pool.connect();
  const result = client.query('BEGIN').then(() => work(sqlOn(client)));
  const release = (error) => client.release(error);
  await result
    .then(() => client.query('COMMIT'))
    .then(
      () => release(),
      (error) => {
        release(error);
        throw error;
      },
    );
  return result;
}

const atomicIfFixed = FIXED ? transaction : (work) => work(sql);
const addTeam = (query, name) => query('INSERT INTO teams (name) VALUES ($1) RETURNING id', name);
const addOwner = (query, { id }) => query('INSERT INTO members (team) VALUES ($1)', id);
const createTeam = (name) =>
  atomicIfFixed(async (query) => addOwner(query, await addTeam(query, name)));

const vouchers = new Set();
const knownTags = new Set();
const sessions = new Set();
let visits = 0;
let bills = 0;
let price;
let lastUpload = Promise.resolve();
let allowance = 5;

const routes = {
  teams: () => createTeam('acme'),
  withdraw: () =>
    transaction(async (query) => {
      const { balance } = await query(`SELECT balance FROM accounts ${FIXED ? 'FOR UPDATE' : ''}`);
      await query('UPDATE accounts SET balance = $1', balance - 10);
    }),
  orders: () => sql('INSERT INTO jobs DEFAULT VALUES'),
  // Its background work is lost after an error, and is slower after the first two requests.
  async bills() {
    await sql('INSERT INTO jobs DEFAULT VALUES');
    bills += 1;
    const work = () => sql('INSERT INTO invoices DEFAULT VALUES').catch(ignore);
    setTimeout(work, bills > 2 ? 700 : 150);
  },
  // The second statement looks like a read.
  functions: () =>
    atomicIfFixed(async (query) => {
      await query(`SELECT * FROM add_team('acme')`);
      await query('SELECT * FROM add_member()');
    }),
  // Like some drivers, it takes an orderly close for a sign that the statement was not run.
  async labels() {
    const insert = () => sql(`INSERT INTO notes (text) VALUES ('label')`);
    await insert().catch((error) => (FIXED || error.code ? Promise.reject(error) : insert()));
  },
  async prices() {
    const read = sql('SELECT balance FROM accounts');
    const { balance } = await (FIXED ? read : read.catch(() => ({ balance: 0 })));
    await sql('INSERT INTO notes (text) VALUES ($1)', balance);
  },
  // It completes its work after every error, so only a crash can leave it half done.
  async compensated() {
    if (FIXED) return createTeam('acme');
    const upsert = `INSERT INTO teams (id, name) VALUES (1, 'acme') ON CONFLICT DO NOTHING`;
    if (await sql('SELECT FROM teams')) return 409;
    await sql(upsert).catch(() => sql(upsert));
    const owner = 'INSERT INTO members (id, team) VALUES (1, 1) ON CONFLICT DO NOTHING';
    await sql(owner).catch(() => sql(owner));
  },
  voucher() {
    const code = randomUUID();
    vouchers.add(code);
    return { code };
  },
  async redeem({ code }) {
    if (!vouchers.has(code)) return 403;
    await createTeam('acme');
    vouchers.delete(code);
  },
  // The bug is that it remembers the tag before the transaction has committed.
  async tags() {
    await transaction(async (query) => {
      if (!knownTags.has('red'))
        await query(`INSERT INTO teams (name) VALUES ('red') ON CONFLICT DO NOTHING`);
      if (!FIXED) knownTags.add('red');
      await query(`INSERT INTO notes (text) VALUES ('red')`);
    });
    knownTags.add('red');
  },
  async cached() {
    price ??= await sql('SELECT balance FROM accounts').catch(() => ({ balance: 0 }));
    await sql('INSERT INTO notes (text) VALUES ($1)', price.balance);
  },
  limited: () => (allowance-- > 0 ? routes.withdraw() : 429),
  login() {
    const session = randomUUID();
    sessions.add(session);
    return { session };
  },
  // A retry completes it, unless a crash has ended the session. An error shows the form again.
  async form({ session }, response) {
    if (!sessions.has(session)) return redirect(response, '/login');
    try {
      await sql(`INSERT INTO teams (id, name) VALUES (1, 'acme') ON CONFLICT DO NOTHING`);
      await sql('INSERT INTO members (id, team) VALUES (1, 1) ON CONFLICT DO NOTHING');
      return redirect(response, '/done');
    } catch {
      response.setHeader('content-type', 'text/html');
      return 200;
    }
  },
  csrf: ({ session }) => (sessions.delete(session) ? routes.labels() : 403),
  // It is correct, but below one running process its runs differ.
  visits: () =>
    transaction(async (query) => {
      await query(`INSERT INTO notes (text) VALUES ('visit')`);
      if (++visits === 12) await query('INSERT INTO invoices DEFAULT VALUES');
    }),
  // One at a time, because two would both find no file.
  upload() {
    const store = async () => {
      if (fs.existsSync(`${DSYS_DIR}/upload`)) return 409;
      await sql(`INSERT INTO notes (text) VALUES ('upload') ON CONFLICT DO NOTHING`);
      fs.writeFileSync(`${DSYS_DIR}/upload`, '');
    };
    lastUpload = lastUpload.then(store, store);
    return lastUpload;
  },
  // As in JSON-RPC, a failure has the status 200.
  rpc: () =>
    sql(`INSERT INTO notes (text) VALUES ('rpc')`).then(
      () => ({ id: 1, result: null }),
      () => ({ id: 1, error: 'failed' }),
    ),
  flag: () =>
    sql(`INSERT INTO notes (text) VALUES ('flag')`).then(
      () => ({ ok: true }),
      () => ({ ok: false }),
    ),
  flaggedTeams: () =>
    createTeam('acme').then(
      () => ({ ok: true }),
      () => ({ ok: false }),
    ),
  async tenant() {
    if (!(await sql(`SELECT FROM pg_database WHERE datname = 'tenant'`)))
      await sql('CREATE DATABASE tenant');
    await sql(`INSERT INTO notes (text) VALUES ('tenant')`);
  },
  async newTenant() {
    await sql('CREATE DATABASE tenant');
    await inTenant('CREATE TABLE teams (name text PRIMARY KEY)');
    await inTenant('CREATE TABLE members (team text)');
  },
  async tenantTeams() {
    if (await inTenant(`INSERT INTO teams VALUES ('acme') ON CONFLICT DO NOTHING RETURNING 1`))
      await inTenant(`INSERT INTO members VALUES ('acme')`);
    await sql(`UPDATE accounts SET owner = 'acme'`);
  },
  async pay() {
    const socket = net.connect(...(OUTSIDE.startsWith('/') ? [OUTSIDE] : [OUTSIDE, '127.0.0.1']));
    await new Promise((resolve) => socket.on('error', ignore).on('close', resolve).resume());
    await sql(`INSERT INTO notes (text) VALUES ('paid')`);
  },
  async seats({ user }) {
    const book = 'UPDATE accounts SET owner = $1';
    if (FIXED) return (await sql(`${book} WHERE owner IS NULL RETURNING id`, user)) ? 200 : 409;
    if ((await sql('SELECT owner FROM accounts')).owner !== null) return 409;
    await sql(book, user);
  },
  read: () => sql('SELECT 1'),
  broken: () => sql('SELECT FROM missing'),
  endless: () => new Promise(ignore),
};

function redirect(response, page) {
  response.setHeader('location', page);
  return 303;
}

async function work() {
  const job = await sql('SELECT id FROM jobs');
  if (job !== undefined)
    await atomicIfFixed(async (query) => {
      if (await query('DELETE FROM jobs WHERE id = $1 RETURNING id', job.id))
        await query('INSERT INTO invoices DEFAULT VALUES');
    });
  await sql('UPDATE workers SET seen = now()');
}

function poll() {
  setTimeout(() => work().catch(ignore).finally(poll), Number(WORKER));
}

if (WORKER) poll();
if (POLLS) setInterval(() => sql('SELECT count(*) FROM jobs').catch(ignore), 50);
http
  .createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url, 'http://shop');
    const route = routes[pathname.slice(1)] ?? (() => 404);
    const result = await (async () => route(Object.fromEntries(searchParams), response))().catch(
      () => 500,
    );
    const isStatus = typeof result === 'number';
    response.writeHead(isStatus ? result : 200).end(isStatus ? '' : JSON.stringify(result));
  })
  .listen(PORT);
