// A client of one JetStream stream with three replicas. Each element of a set is a message.

export default ({ require }) => {
  const { connect } = require('nats');
  const streams = async (client) => (await client.jetstreamManager({ timeout: 1000 })).streams;
  const groupOf = async (client) => (await (await streams(client)).info('sets')).cluster;
  return {
    open: ({ url }) => connect({ servers: url, reconnect: false, ignoreClusterUpdates: true }),
    close: (client) => client.close(),
    async setUp(client) {
      await (await streams(client)).add({ name: 'sets', subjects: ['sets.*'], num_replicas: 3 });
    },
    isReady: async (client) => (await groupOf(client)).replicas.every(({ current }) => current),
    isLeader: async (client) => (await groupOf(client)).leader === client.info.server_name,
    // 503: no server listens to the subject.
    hadNoEffect: ({ code }) => code === '503',
    workloads: {
      set: {
        add: (client, key, element) => client.jetstream().publish(`sets.${key}`, `${element}`),
        async read(client, key) {
          const all = await streams(client);
          const { last_seq } = (await all.info('sets')).state;
          const elements = [];
          for (let seq = 1; seq <= last_seq; seq++) {
            const message = await all.getMessage('sets', { seq });
            if (message.subject === `sets.${key}`) elements.push(Number(message.string()));
          }
          return elements;
        },
      },
    },
  };
};
