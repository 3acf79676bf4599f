// The handlers whose bugs need two different requests at once. None fails in a race with itself.

const { randomUUID } = require('node:crypto');

const { FIXED } = process.env;

module.exports = ({ sql, transaction }) => {
  const forUpdateIfFixed = FIXED ? 'FOR UPDATE' : '';
  const isOpen = (query, lock) => query(`SELECT 1 FROM carts WHERE state = 'open' ${lock}`);
  const sessions = new Set();

  const routes = {
    'set-quantity': () =>
      transaction(async (query) => {
        if (!(await isOpen(query, forUpdateIfFixed))) return 409;
        await query('UPDATE carts SET quantity = 3');
      }),
    checkout: () =>
      transaction(async (query) => {
        if (!(await isOpen(query, 'FOR UPDATE'))) return 409;
        await query('INSERT INTO sales (quantity) SELECT quantity FROM carts');
        await query(`UPDATE carts SET state = 'ordered'`);
      }),

    'set-offer': () => sql(`UPDATE offers SET price = 900, currency = 'NOK'`),
    quote: () =>
      transaction(async (query) => {
        if (FIXED) await query('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ');
        const { price } = await query('SELECT price FROM offers');
        const { currency } = await query('SELECT currency FROM offers');
        await query('INSERT INTO sales (price, currency) VALUES ($1, $2)', price, currency);
      }),
    'quote-by-view': () =>
      transaction(async (query) => {
        await query(`SELECT * FROM current_offer ${forUpdateIfFixed}`);
        for (const column of ['price', 'currency'])
          await query(`INSERT INTO sales (${column}) SELECT ${column} FROM current_offer`);
      }),

    'top-up': () => sql('UPDATE users SET balance = balance + 10'),
    async 'set-name'() {
      const { balance } = await sql('SELECT * FROM users');
      if (FIXED) await sql(`UPDATE users SET name = 'Anne'`);
      else await sql(`UPDATE users SET name = 'Anne', balance = $1`, balance);
    },

    'add-task': () =>
      transaction(async (query) => {
        if (!(await query(`SELECT 1 FROM projects ${FIXED ? 'FOR SHARE' : ''}`))) return 404;
        await query('INSERT INTO tasks (project) VALUES (1)');
      }),
    'delete-project': () =>
      transaction(async (query) => {
        if (!(await query('DELETE FROM projects RETURNING id'))) return 404;
        await query('DELETE FROM tasks');
      }),

    async pay() {
      const paid = await sql(`UPDATE carts SET state = 'paid' WHERE state = 'open' RETURNING id`);
      return paid ? 200 : 409;
    },
    cancel: () =>
      transaction(async (query) => {
        const { state } = await query(`SELECT state FROM carts ${forUpdateIfFixed}`);
        if (!(await query(`UPDATE carts SET state = 'void' WHERE state <> 'void' RETURNING id`)))
          return 409;
        if (state === 'paid') await query('UPDATE users SET balance = balance + 30');
      }),

    'sign-in': () =>
      transaction(async (query) => {
        const lock = FIXED ? 'FOR SHARE' : '';
        if (!(await query(`SELECT 1 FROM users WHERE password = 'old' ${lock}`))) return 401;
        await query('INSERT INTO sessions VALUES ($1)', randomUUID());
      }),
    'reset-password': () =>
      transaction(async (query) => {
        await query(`UPDATE users SET password = 'new'`);
        await query('DELETE FROM sessions');
      }),

    'verify-address': () =>
      transaction(async (query) => {
        const link = `SELECT 1 FROM users WHERE email = 'ann@a.test' ${forUpdateIfFixed}`;
        if (!(await query(link))) return 410;
        await query('UPDATE users SET is_verified = true');
      }),
    'set-address': () => sql(`UPDATE users SET email = 'boss@b.test', is_verified = false`),

    'open-task': () =>
      transaction(async (query) => {
        await query('UPDATE projects SET open_tasks = open_tasks + 1');
        await query('INSERT INTO tasks (project) VALUES (1)');
      }),
    'close-tasks': () =>
      transaction(async (query) => {
        await query(`SELECT 1 FROM projects ${forUpdateIfFixed}`);
        await query('UPDATE tasks SET is_done = true');
        await query('UPDATE projects SET open_tasks = 0');
      }),

    'set-plan': () =>
      transaction(async (query) => {
        await query(`UPDATE users SET plan = 'large'`);
        await query('UPDATE projects SET seats = 10');
      }),
    'end-plan': () =>
      transaction(async (query) => {
        const updates = [`UPDATE users SET plan = 'free'`, 'UPDATE projects SET seats = 1'];
        for (const text of FIXED ? updates : updates.reverse()) await query(text);
      }),

    'grant-role': () => sql(`INSERT INTO permissions VALUES ('admin') ON CONFLICT DO NOTHING`),
    async 'set-price'() {
      if (!(await sql(`SELECT 1 FROM permissions WHERE name = 'admin'`))) return 403;
      await sql(`UPDATE offers SET price = 900, currency = 'NOK'`);
    },

    async 'open-session'() {
      const session = randomUUID();
      sessions.add(session);
      return session;
    },
    'set-own-name': async ({ session }) => (sessions.has(session) ? routes['set-name']() : 401),
  };
  return routes;
};
