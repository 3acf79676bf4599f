// A client of PostgreSQL under Patroni, with node-postgres. It reads and writes only at a node that is a
// primary, like an application with `target_session_attrs=primary`.

const schema = `
  create table dsys_registers (key text primary key, value text);
  create table dsys_elements (key text, element int)`;

/** A primary is ready when Patroni has chosen its synchronous replica, and a replica when it streams. */
const isReady = `select to_regclass('dsys_elements') is not null and case
  when pg_is_in_recovery() then exists (select from pg_stat_wal_receiver where flushed_lsn is not null)
  else current_setting('synchronous_standby_names') <> '*' end`;
const write =
  'insert into dsys_registers values ($1, $2) on conflict (key) do update set value = $2';
/** The SQLSTATE of a write at a replica. */
const readOnly = '25006';

async function first(client, text, ...values) {
  const { rows } = await client.query({ text, values, rowMode: 'array' });
  return rows[0]?.[0] ?? null;
}

const isPrimary = (client) => first(client, 'select not pg_is_in_recovery()');

/** Asking first is enough, because a primary becomes a replica only by a restart. */
async function readAtPrimary(client, ...query) {
  if (await isPrimary(client)) return first(client, ...query);
  throw Object.assign(new Error('this node is a replica'), { code: readOnly });
}

/** @type {import('dsys/testing').AdapterModule<import('pg').Client>} */
export default ({ require }) => {
  const { Client } = require('pg');
  return {
    services: ['pg'],
    async open({ url }) {
      // The next query reports a broken connection.
      const client = new Client({ connectionString: url, ssl: false }).on('error', () => undefined);
      await client.connect();
      return client;
    },
    close: (client) => client.end(),
    setUp: (client) => client.query(schema),
    isReady: (client) => first(client, isReady),
    isLeader: isPrimary,
    failoverMs: 30_000,
    hadNoEffect: ({ code }) => code === readOnly,
    workloads: {
      register: {
        read: (client, key) =>
          readAtPrimary(client, 'select value from dsys_registers where key = $1', key),
        write: (client, key, value) => first(client, write, key, value),
      },
      set: {
        add: (client, key, element) =>
          first(client, 'insert into dsys_elements values ($1, $2)', key, element),
        read: (client, key) =>
          readAtPrimary(
            client,
            'select array(select element from dsys_elements where key = $1)',
            key,
          ),
      },
    },
  };
};
