// A client of one Redis server, with ioredis.

/** @type {import('dsys/testing').AdapterModule<import('ioredis').Redis>} */
export default ({ require }) => {
  const { Redis } = require('ioredis');
  return {
    async open({ url }) {
      // A client that never reconnects never sends a command twice.
      const client = new Redis(url, { lazyConnect: true, retryStrategy: null });
      await client.on('error', () => undefined).connect();
      return client;
    },
    close: (client) => client.disconnect(),
    hadNoEffect: ({ message }) => message.startsWith('LOADING '),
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
