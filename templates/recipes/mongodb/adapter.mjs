// A client of one member of a MongoDB replica set, with the official driver.

const notWritablePrimary = 10107;

/** With chaining, a secondary can replicate from another one, and stalls when that is cut off. */
const fastFailover = {
  electionTimeoutMillis: 1000,
  heartbeatIntervalMillis: 250,
  chainingAllowed: false,
};

const admin = (client, command) => client.db('admin').command(command);
const registers = (client) => client.db('dsys').collection('registers');
const elements = (client) => client.db('dsys').collection('elements');

/** @type {import('dsys/testing').AdapterModule<import('mongodb').MongoClient>} */
export default ({ settings, require }) => {
  const { MongoClient, MongoWriteConcernError } = require('mongodb');
  const options = {
    w: settings.w === 'majority' ? 'majority' : Number(settings.w),
    retryWrites: false,
    retryReads: false,
    serverSelectionTimeoutMS: 2000,
    // After each refused write, the driver waits for a heartbeat.
    minHeartbeatFrequencyMS: 50,
  };
  return {
    services: ['node'],
    open: ({ url }) => MongoClient.connect(url, options),
    close: (client) => client.close(),
    setUp(client, nodes) {
      const members = nodes
        .filter(({ service }) => service === 'node')
        .map(({ address }, _id) => ({ _id, host: address }));
      return admin(client, { replSetInitiate: { _id: 'rs', members, settings: fastFailover } });
    },
    async isReady(client) {
      const { primary, isWritablePrimary, secondary } = await admin(client, { hello: 1 });
      return primary !== undefined && (isWritablePrimary || secondary);
    },
    isLeader: async (client) => (await admin(client, { hello: 1 })).isWritablePrimary,
    failoverMs: 10_000,
    // An error of the write concern can have the same code, but comes after the write.
    hadNoEffect: (error) =>
      error.code === notWritablePrimary && !(error instanceof MongoWriteConcernError),
    workloads: {
      register: {
        async read(client, _id) {
          const readConcern = { level: settings['read-concern'] };
          return (await registers(client).findOne({ _id }, { readConcern }))?.value ?? null;
        },
        write: (client, _id, value) =>
          registers(client).updateOne({ _id }, { $set: { value } }, { upsert: true }),
      },
      set: {
        add: (client, key, element) => elements(client).insertOne({ key, element }),
        read: (client, key) =>
          elements(client)
            .find({ key })
            .map(({ element }) => element)
            .toArray(),
      },
    },
  };
};
