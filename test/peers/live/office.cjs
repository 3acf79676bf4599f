// A service that uses roles, other servers, much data, and a worker that starts late. It runs as a real
// process and in the simulator.

const http = require('node:http');
const net = require('node:net');
const { once } = require('node:events');
const { Client } = require('pg');

const { DATABASE_URL, OUTSIDE, POOLED, PORT = 80, START_MS, WORKER } = process.env;
const ignore = () => undefined;
const connect = (port) => net.connect(port, '127.0.0.1').on('error', ignore).resume();
const pooled = POOLED && connect(POOLED);
const queue = [];

async function open() {
  const client = new Client(DATABASE_URL).on('error', ignore);
  await client.connect();
  return client;
}

async function sql(...statements) {
  const client = await open();
  try {
    let result;
    for (const statement of statements) result = await client.query(statement);
    return result.rows?.[0];
  } finally {
    await client.end();
  }
}

const note = 'INSERT INTO notes VALUES (1)';
const routes = {
  async link() {
    await sql(note);
    return `http://127.0.0.1:${PORT}/tickets`;
  },
  async call() {
    await once(connect(OUTSIDE), 'close').catch(ignore);
    if (pooled) pooled.write('event');
    await sql(note);
  },
  tickets: () => sql('UPDATE tickets SET is_closed = true'),
  clerkTickets: () => sql('SET ROLE clerk', 'UPDATE tickets SET is_closed = true'),
  readTickets: () => sql('INSERT INTO notes SELECT count(*) FROM tickets'),
  // The bug is that the account keeps its rights after an error.
  async demote() {
    await sql(note);
    await sql('REVOKE editors FROM clerk').catch(ignore);
  },
  hire: () => sql(`${note}; CREATE ROLE ann`),
  secure: (response) => void response.writeHead(301, { location: 'https://office.test/secure' }),
  import: () => sql('INSERT INTO notes SELECT generate_series(1, 50000)'),
  async export() {
    await sql(note);
    return `{"rows":[${'{"n":12345},'.repeat(5_500_000)}0]}`;
  },
  async jobs() {
    await sql('INSERT INTO jobs DEFAULT VALUES; NOTIFY jobs');
    queue.push('job');
  },
};

// The bug is that a job is lost if its second statement fails.
async function work() {
  if (await sql('DELETE FROM jobs RETURNING 1')) await sql(note);
}

const workers = {
  poll: () => setTimeout(() => work().catch(ignore).finally(workers.poll), 150),
  listen: async () =>
    (await open()).on('notification', () => work().catch(ignore)).query('LISTEN jobs'),
  memory: () => setInterval(() => queue.pop() && work().catch(ignore), 20),
};

if (WORKER) setTimeout(workers[WORKER], Number(START_MS));
if (process.argv[2] !== 'worker')
  http
    .createServer(async ({ url }, response) => {
      try {
        response.end(await routes[url.slice(1)](response));
      } catch {
        response.writeHead(500).end();
      }
    })
    .listen(PORT);
