// A service with Redis, a worker, mail and a payment API. Its argument chooses a worker or the API's mock.
// Each route has one bug, and with FIXED=1, it has the usual fix.

const { execFile } = require('node:child_process');
const { randomUUID } = require('node:crypto');
const http = require('node:http');
const https = require('node:https');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');

const { DATABASE_URL, FIXED, ON_ERROR, PAYMENTS_URL, PORT, REDIS_URL, SMTP_PORT } = process.env;
const [role, argument] = process.argv.slice(2);
const ignore = () => undefined;
const redis = REDIS_URL && new (require('ioredis'))(REDIS_URL).on('error', ignore);

async function transaction(work) {
  const client = new (require('pg').Client)(DATABASE_URL).on('error', ignore);
  await client.connect();
  try {
    await client.query('BEGIN');
    const result = await work(async (text, ...values) => (await client.query(text, values)).rows);
    await client.query('COMMIT');
    return result;
  } finally {
    await client.end();
  }
}

const add = async (sql, name) =>
  (await sql('INSERT INTO items VALUES ($1) ON CONFLICT DO NOTHING RETURNING *', name))[0];
const finish = (name) =>
  transaction((sql) =>
    sql(
      'UPDATE items SET is_done = true WHERE name = $1 RETURNING 1',
      process.env.WRONG_NAME ?? name,
    ),
  );

function sendMail(text) {
  const words = `-fsS smtp://127.0.0.1:${SMTP_PORT} --mail-rcpt bob@depot.test -T -`.split(' ');
  const sent = promisify(execFile)('curl', words);
  sent.child.stdin.end(`Subject: Welcome\r\n\r\n${text}\r\n`);
  return sent;
}

let hasReminded = false;
const routes = {
  async early() {
    await transaction((sql) => add(sql, 'early').then(() => FIXED || redis.lpush('jobs', 'early')));
    if (FIXED) await redis.lpush('jobs', 'early');
  },
  async lost() {
    if (!(await transaction((sql) => add(sql, 'lost'))) && !FIXED) return 409;
    await redis.lpush('jobs', 'lost');
  },
  async misdirected() {
    await transaction((sql) => add(sql, 'misdirected'));
    await redis.zadd('sorted', 1, 'misdirected');
    await redis.publish('channel', 'misdirected');
  },
  async event() {
    if (await (FIXED ? redis.get('seen') : redis.getset('seen', 1))) return;
    await transaction((sql) => add(sql, 'event'));
    if (FIXED) await redis.set('seen', 1);
  },
  pay: () =>
    transaction(async (sql) => {
      if (!(await add(sql, 'pay'))) return;
      const headers = FIXED ? { 'Idempotency-Key': 'pay' } : {};
      const { ok } = await fetch(`${PAYMENTS_URL}/charges`, { method: 'POST', headers, body: '5' });
      if (!ok) throw new Error('not charged');
    }),
  async notify() {
    await transaction((sql) => add(sql, 'notify'));
    const { ok } = await fetch(`${PAYMENTS_URL}/notes`, { method: 'POST' });
    return ok || !FIXED ? 200 : 502;
  },
  invite: ({ headers }) =>
    transaction(async (sql) => {
      if (await add(sql, 'invite')) await sendMail(`Open http://${headers.host}/join.`);
    }),
  announce: () =>
    transaction(async (sql) => {
      const [known] = await sql(`SELECT FROM items WHERE name = 'announce'`);
      const isFirst = await add(sql, 'announce');
      if (FIXED ? isFirst : !known) await sendMail('We have opened.');
    }),
  join: async () => ((await finish('invite')).length > 0 ? 200 : 404),
  async remind() {
    await transaction((sql) => add(sql, 'remind'));
    if (!hasReminded) setTimeout(() => sendMail('Please pay.').catch(ignore), 300);
    hasReminded = true;
  },
  async close() {
    const forget = (sql) => sql('DELETE FROM sessions WHERE id = 0');
    const isNew = await transaction(
      async (sql) => (await add(sql, 'close')) && (!FIXED || forget(sql)),
    );
    if (isNew && !FIXED) await transaction(forget);
  },
  async secure() {
    await new Promise((resolve) =>
      https.get(PAYMENTS_URL.replace('http', 'https')).on('error', resolve),
    );
    await transaction((sql) => add(sql, 'secure'));
  },
};

/** It connects at once, but takes jobs only after a while. A crash loses its job, so it begins with those. */
async function work() {
  await sleep(Number(argument ?? 0));
  for (const name of ['early', 'lost']) await finish(name);
  const reactions = {
    drop: ignore,
    log: (name) => redis.xadd('errors', '*', 'job', name),
    delay: (name) => redis.zadd('retries', Date.now(), name),
  };
  const onError = reactions[ON_ERROR] ?? ((name) => redis.lpush('jobs', name));
  for (;;) {
    const [, name] = await redis.brpop('jobs', 0);
    await finish(name).catch(() => onError(name));
  }
}

/** Runs the statements of its argument to take a job, which it loses if the last response is lost. */
async function poll() {
  const pool = new (require('pg').Pool)({ connectionString: DATABASE_URL, max: 1 });
  pool.on('error', ignore).on('connect', (client) => client.on('error', ignore));
  const insist = (sql) => pool.query(sql).catch(() => insist(sql));
  const take = async () => {
    const rows = [];
    for (const sql of argument.split(';')) rows.push(...(await pool.query(sql)).rows);
    if (rows[0]?.take) await insist('UPDATE items SET is_done = true');
  };
  await insist('UPDATE items SET is_taken = false WHERE NOT is_done');
  for (; ; await sleep(30)) await take().catch(ignore);
}

let calls = 0;
function charge(_, response) {
  if (++calls > Number(process.env.CALLS_MAX)) throw new Error('too many calls');
  response.writeHead(Number(process.env.STATUS ?? 200)).end(randomUUID());
}

async function serve(request, response) {
  const route = routes[request.url.slice(1)] ?? (async () => 404);
  response.writeHead((await route(request).catch(() => 500)) ?? 200).end();
}

if (process.env.HEARTBEAT && role === undefined)
  setInterval(() => {
    redis.lpop('commands').catch(ignore);
    transaction((sql) => sql('INSERT INTO beats DEFAULT VALUES')).catch(ignore);
  }, 300);
if (role === 'worker') void work();
else if (role === 'poller') void poll();
else http.createServer(role === 'mock' ? charge : serve).listen(argument ?? PORT, '127.0.0.1');
