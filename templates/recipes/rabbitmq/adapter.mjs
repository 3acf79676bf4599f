// A client of one quorum queue, with publisher confirms. Each element of a set is a message.

import { randomUUID } from 'node:crypto';
import { EventEmitter, on } from 'node:events';

const queue = 'sets';
/** The largest prefetch count of AMQP. A read cannot return more elements. */
const prefetchMax = 65_535;
const ignore = () => undefined;

function publish({ channel }, message) {
  const content = Buffer.from(JSON.stringify(message));
  return new Promise((resolve, reject) => {
    channel.sendToQueue(queue, content, { persistent: true }, (error) =>
      error ? reject(error) : resolve(),
    );
  });
}

/** A client has only one consumer, because two would take messages from each other. */
async function consume({ channel }) {
  const events = new EventEmitter();
  const deliveries = on(events, 'delivery');
  await channel.prefetch(prefetchMax);
  await channel.consume(queue, (delivery) => events.emit('delivery', delivery));
  return deliveries;
}

/** @type {import('dsys/testing').AdapterModule<any>} */
export default ({ require }) => {
  const amqp = require('amqplib');
  return {
    services: ['node'],
    async open({ url }) {
      const connection = (await amqp.connect(url, { noDelay: true })).on('error', ignore);
      return { connection, channel: (await connection.createConfirmChannel()).on('error', ignore) };
    },
    close: ({ connection }) => connection.close().catch(ignore),
    setUp: ({ channel }) => channel.assertQueue(queue, { arguments: { 'x-queue-type': 'quorum' } }),
    isReady: async ({ channel }) => Boolean(await channel.checkQueue(queue)),
    timeoutMs: 2000,
    workloads: {
      set: {
        add: (client, key, element) => publish(client, { key, element }),
        // No message is acknowledged, so a read that fails loses none. A marker shows where the queue ends.
        async read(client, key) {
          const marker = randomUUID();
          const elements = [];
          client.deliveries ??= await consume(client);
          await publish(client, { marker });
          for (;;) {
            const {
              value: [delivery],
            } = await client.deliveries.next();
            if (delivery === null) throw new Error('the server canceled the consumer');
            const message = JSON.parse(delivery.content);
            if (message.marker === marker) return elements;
            if (message.key === key) elements.push(message.element);
          }
        },
      },
    },
  };
};
