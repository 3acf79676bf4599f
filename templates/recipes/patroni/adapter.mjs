// A client of PostgreSQL under Patroni, with node-postgres. It reads and writes only at a node that is a
// primary, like an application with `target_session_attrs=primary`.

const schema = `
  create table dsys_registers (key text primary key, value text);
  create table dsys_elements (key text, element int)`;

/** A replica has joined when it streams. */
const hasJoined = `select to_regclass('dsys_elements') is not null and (
  not pg_is_in_recovery() or exists (select from pg_stat_wal_receiver where flushed_lsn is not null))`;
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

/**
 * Patroni promotes only the synchronous replica that it has recorded in etcd. It records one seconds after
 * PostgreSQL begins to use it, and a primary that fails in between is never replaced.
 */
async function hasSuccessor({ api }) {
  const { members } = await (await fetch(`http://${api}/cluster`)).json();
  return members.some(({ role }) => role === 'sync_standby');
}

/** @type {import('dsys/testing').AdapterModule<import('pg').Client & { api: string }>} */
export default ({ require, settings }) => {
  const { Client } = require('pg');
  return {
    services: ['pg'],
    async open({ url, addresses }) {
      // The next query reports a broken connection.
      const client = new Client({ connectionString: url, ssl: false }).on('error', () => undefined);
      await client.connect();
      return Object.assign(client, { api: addresses.api });
    },
    close: (client) => client.end(),
    setUp: (client) => client.query(schema),
    isReady: async (client) =>
      (await first(client, hasJoined)) &&
      (settings['synchronous-mode'] === 'off' ||
        !(await isPrimary(client)) ||
        hasSuccessor(client)),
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
