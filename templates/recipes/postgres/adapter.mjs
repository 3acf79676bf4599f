// A client of PostgreSQL, with node-postgres.

const schema = `
  create table dsys_registers (key text primary key, value text);
  create table dsys_elements (key text, element int);
  create table dsys_lists (key text primary key, list int[]);
  create table dsys_accounts (key text, account text, balance int, primary key (key, account))`;

/** Serialization failure, deadlock, duplicate key, and a write at a replica. */
const rolledBack = ['40001', '40P01', '23505', '25006'];

const rows = async (client, sql, ...values) => (await client.query(sql, values)).rows;
const first = async (...query) => Object.values((await rows(...query))[0] ?? {})[0] ?? null;

const isPrimary = (client) => first(client, 'select not pg_is_in_recovery()');

const write = `insert into dsys_registers values ($1, $2) on conflict (key) do update set value = $2`;
const create = 'insert into dsys_registers values ($1, $2) on conflict do nothing returning key';
const replace = 'update dsys_registers set value = $2 where key = $1 and value = $3 returning key';
const append = `insert into dsys_lists values ($1, array[$2::int])
  on conflict (key) do update set list = dsys_lists.list || $2::int`;
const balance = 'select balance from dsys_accounts where key = $1 and account = $2';
const setBalance = 'update dsys_accounts set balance = $3 where key = $1 and account = $2';

/**
 * Makes every operation fail at a replica, like `target_session_attrs=primary`. A connection needs to be
 * checked only until it passes, because a primary becomes a replica only by a restart.
 */
function onlyAtPrimary(workloads) {
  const checked = new WeakSet();
  const mapValues = (object, change) =>
    Object.fromEntries(Object.entries(object).map(([name, value]) => [name, change(value)]));
  const guard =
    (operation) =>
    async (client, ...args) => {
      if (!checked.has(client) && !(await isPrimary(client)))
        throw Object.assign(new Error('this node is a replica'), { code: '25006' });
      checked.add(client);
      return operation(client, ...args);
    };
  return mapValues(workloads, (operations) => mapValues(operations, guard));
}

/** @type {import('dsys/testing').AdapterModule<import('pg').Client>} */
export default ({ settings, require }) => {
  const { Client } = require('pg');
  const transaction = async (client, work) => {
    try {
      await client.query(`begin isolation level ${settings.isolation.replace('-', ' ')}`);
      const result = await work();
      await client.query('commit');
      return result;
    } catch (error) {
      await client.query('rollback');
      throw error;
    }
  };
  const failsOver = settings.failover === 'on';
  const readsPrimary = settings.reads === 'primary';
  const services = settings.replicas === '0' ? ['primary'] : ['primary', 'replica'];
  const adapter = {
    services,
    clients: readsPrimary && !failsOver ? ['primary'] : services,
    async open({ url }) {
      // The next query reports a broken connection.
      const client = new Client({ connectionString: url, ssl: false }).on('error', () => undefined);
      await client.connect();
      return client;
    },
    close: (client) => client.end(),
    setUp: (client) => client.query(schema),
    isReady: (client) => first(client, "select to_regclass('dsys_accounts') is not null"),
    isLeader: isPrimary,
    failoverMs: failsOver ? 10_000 : 0,
    hadNoEffect: ({ code }) => rolledBack.includes(code),
    workloads: {
      register: {
        read: (client, key) =>
          first(client, 'select value from dsys_registers where key = $1', key),
        write: (client, key, value) => rows(client, write, key, value),
        async cas(client, key, old, value) {
          const query = old === null ? [create, key, value] : [replace, key, value, old];
          return (await first(client, ...query)) !== null;
        },
      },
      set: {
        add: (client, key, element) =>
          rows(client, 'insert into dsys_elements values ($1, $2)', key, element),
        read: (client, key) =>
          first(client, 'select array(select element from dsys_elements where key = $1)', key),
      },
      append: {
        transact: (client, steps) =>
          transaction(client, async () => {
            const done = [];
            for (const [f, key, element] of steps) {
              if (f === 'append') await rows(client, append, key, element);
              const read = () => first(client, 'select list from dsys_lists where key = $1', key);
              done.push([f, key, f === 'r' ? ((await read()) ?? []) : element]);
            }
            return done;
          }),
      },
      bank: {
        create: (client, key, balances) =>
          rows(
            client,
            'insert into dsys_accounts select $1, key, value::int from json_each_text($2)',
            key,
            balances,
          ),
        read: (client, key) =>
          first(
            client,
            `select coalesce(json_object_agg(account, balance), '{}') from dsys_accounts where key = $1`,
            key,
          ),
        // It reads and then writes, as applications do. At read committed, updates are lost.
        transfer: (client, key, { from, to, amount }) =>
          transaction(client, async () => {
            const source = await first(client, balance, key, from);
            const target = await first(client, balance, key, to);
            if (source < amount || from === to) return;
            await rows(client, setBalance, key, from, source - amount);
            await rows(client, setBalance, key, to, target + amount);
          }),
      },
    },
  };
  // With failover, any node can become the primary, so each has clients.
  if (failsOver && readsPrimary) adapter.workloads = onlyAtPrimary(adapter.workloads);
  return adapter;
};
