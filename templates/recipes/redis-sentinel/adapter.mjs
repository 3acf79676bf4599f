// A client of one Redis server, with ioredis. It does not ask the Sentinels, so it behaves like an
// application that has not heard of a failover yet.

/** A server checks these before it executes a command. */
const refused = /^(READONLY|LOADING|NOREPLICAS) /;

/** @type {import('dsys/testing').AdapterModule<import('ioredis').Redis>} */
export default ({ require }) => {
  const { Redis } = require('ioredis');
  return {
    services: ['redis'],
    async open({ url }) {
      // A client that never reconnects never sends a command twice.
      const client = new Redis(url, { lazyConnect: true, retryStrategy: null });
      await client.on('error', () => undefined).connect();
      return client;
    },
    close: (client) => client.disconnect(),
    isReady: async (client) => /role:master|link_status:up/.test(await client.info('replication')),
    isLeader: async (client) => (await client.role())[0] === 'master',
    // After a tied vote, the Sentinels wait for twice the failover-timeout.
    failoverMs: 12_000,
    hadNoEffect: ({ message }) => refused.test(message),
    workloads: {
      register: {
        read: (client, key) => client.get(key),
        write: (client, key, value) => client.set(key, value),
      },
      set: {
        add: (client, key, element) => client.sadd(key, element),
        read: async (client, key) => (await client.smembers(key)).map(Number),
      },
    },
  };
};
