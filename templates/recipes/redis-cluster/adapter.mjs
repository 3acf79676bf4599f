// A client of Redis Cluster, with ioredis. It sends each command to its own node and follows one
// redirection, so clients on different sides of a split can reach different primaries of a slot.

/** A server checks these before it executes a command. */
const refused = /^(MOVED|CLUSTERDOWN|READONLY|LOADING) /;

/** A set is spread over these keys, so that every primary has a part of it. */
const partsOf = (key) => Array.from({ length: 16 }, (_, part) => `${key}${part}`);

/** @type {import('dsys/testing').AdapterModule<{ own: string, password: string, connections: Map<string, any> }>} */
export default ({ settings, require }) => {
  const { Redis } = require('ioredis');
  const at = ({ connections, own, password }, address = own) => {
    // A client that never reconnects never sends a command twice.
    const connect = () =>
      new Redis(address, { password, retryStrategy: null }).on('error', () => undefined);
    if (!connections.has(address)) connections.set(address, connect());
    return connections.get(address);
  };
  const send = (client, ...command) =>
    at(client)
      .call(...command)
      .catch((error) => {
        const [code, , address] = error.message.split(' ');
        if (code !== 'MOVED') throw error;
        return at(client, address).call(...command);
      });
  return {
    services: ['node'],
    async open({ address, url }) {
      const client = { own: address, password: new URL(url).password, connections: new Map() };
      await at(client).ping();
      return client;
    },
    close({ connections }) {
      for (const connection of connections.values()) connection.disconnect();
    },
    isReady: async (client) =>
      (await at(client).cluster('info')).includes('cluster_state:ok') &&
      /role:master|link_status:up/.test(await at(client).info('replication')),
    isLeader: async (client) => (await at(client).role())[0] === 'master',
    leaders: 3,
    failoverMs: 2 * settings['node-timeout'] + 5000,
    hadNoEffect: ({ message }) => refused.test(message),
    workloads: {
      register: {
        read: (client, key) => send(client, 'get', key),
        write: (client, key, value) => send(client, 'set', key, value),
      },
      set: {
        add: (client, key, element) => send(client, 'sadd', partsOf(key)[element % 16], element),
        async read(client, key) {
          const parts = partsOf(key).map((part) => send(client, 'smembers', part));
          return (await Promise.all(parts)).flat().map(Number);
        },
      },
    },
  };
};
