// A subscriber with a persistent session receives every QoS 2 message that the broker has accepted.

import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { Aedes } from 'aedes';
import mqtt from 'mqtt';
import { becomesTrue, ignore, retry } from '../../waiting.mjs';

const readings = ['18.5', '19.0', '19.5', '20.0'];

async function broker() {
  const aedes = await Aedes.createBroker();
  createServer((socket) => aedes.handle(socket)).listen(1883);
}

// The broker keeps its sessions in memory, so it may lose messages in a crash.
export const options = { programs: { broker }, faults: ['delay'] };

function connect(clientId) {
  return mqtt.connect('mqtt://broker', { clientId, clean: false }).on('error', ignore);
}

export async function test({ sleep, heal }) {
  const missing = new Set(readings);
  const display = connect('display');
  display.on('message', (_topic, payload) => missing.delete(payload.toString()));
  await retry(() => display.subscribeAsync({ temperature: { qos: 2 }, resubscribe: true }));
  const sensor = connect('sensor');
  for (const reading of readings) await sensor.publishAsync('temperature', reading, { qos: 2 });
  await sleep(1000);
  await heal();
  const hasAll = await becomesTrue(() => missing.size === 0, 200_000);
  assert.ok(hasAll, `the subscriber never receives ${[...missing].join(', ')}`);
}
