// A client of one JetStream stream with three replicas. Each element of a set is a message.

const noResponders = '503';
const noSuchMessage = 10_037;
const readsAtOnce = 200;

/** @type {import('dsys/testing').AdapterModule<any>} */
export default ({ require }) => {
  const { connect } = require('nats');
  const streams = async (client) => (await client.jetstreamManager({ timeout: 1000 })).streams;
  const groupOf = async (client) => (await (await streams(client)).info('sets')).cluster;
  return {
    services: ['node'],
    open: ({ url }) =>
      connect({
        servers: url,
        token: new URL(url).username,
        reconnect: false,
        ignoreClusterUpdates: true,
      }),
    close: (client) => client.close(),
    async setUp(client) {
      const stream = { name: 'sets', subjects: ['sets.*'], num_replicas: 3 };
      // The response waits for an election, and can get lost. Adding the same stream again is harmless.
      for (;;)
        try {
          return void (await (await streams(client)).add(stream));
        } catch (error) {
          if (error.code !== 'TIMEOUT') throw error;
        }
    },
    isReady: async (client) => (await groupOf(client)).replicas.every(({ current }) => current),
    isLeader: async (client) => (await groupOf(client)).leader === client.info.server_name,
    // JetStream's election timeout is between 4 and 9 seconds, and cannot be set.
    failoverMs: 10_000,
    hadNoEffect: ({ code }) => code === noResponders,
    workloads: {
      set: {
        add: (client, key, element) => client.jetstream().publish(`sets.${key}`, `${element}`),
        async read(client, key) {
          const all = await streams(client);
          const get = (query) =>
            all.getMessage('sets', query).catch((error) => {
              if (error.api_error?.err_code !== noSuchMessage) throw error;
            });
          // Only the leader answers this. The stream's info can also come from a node that has just
          // restarted, and is then out of date.
          const last = (await get({ last_by_subj: `sets.${key}` }))?.seq ?? 0;
          const messages = [];
          while (messages.length < last) {
            const length = Math.min(readsAtOnce, last - messages.length);
            const batch = Array.from({ length }, (_, at) => get({ seq: messages.length + at + 1 }));
            messages.push(...(await Promise.all(batch)));
          }
          return messages
            .filter((message) => message?.subject === `sets.${key}`)
            .map((message) => Number(message.string()));
        },
      },
    },
  };
};
