// When the proxy asks who has connected, and who waits for the result. The test answers the lookups.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import { seededRandom } from '../../../src/core/model/random.ts';
import { systemClock } from '../../../src/database/node/clock.ts';
import type { NetworkEffect } from '../../../src/foundation/faults/kinds.ts';
import type { Caller } from '../../../src/harness/proxy/callers.ts';
import { FaultyProxy } from '../../../src/harness/proxy/proxy.ts';
import { eventually } from '../../commands/lab.ts';

const db1 = nodeId('db1');
const db2 = nodeId('db2');
const db3 = nodeId('db3');
const app1 = nodeId('app1');
const isolate = (node: typeof db1): NetworkEffect => ({ kind: 'isolate', node, breaks: true });
const resetClients: NetworkEffect = {
  kind: 'clients',
  node: db1,
  how: 'reset',
  delayMs: 0,
  first: null,
};

async function portOf(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** A proxy in front of db1, which sends back what it gets. */
async function openProxy() {
  const echo = createServer((socket) => socket.on('error', () => undefined).pipe(socket));
  const placeholder = createServer();
  const target = await portOf(echo);
  const port = await portOf(placeholder);
  const lookups: { suspects: unknown; answer: (caller: Caller) => void }[] = [];
  let isDown = false;
  const proxy = new FaultyProxy([{ port, from: 'clients', to: db1, target }], {
    admits: () => true,
    clock: { ...systemClock, monotonicMs: () => 0 },
    random: seededRandom('proxy'),
    nodes: [db1, db2, db3, app1],
    serviceOf: (node) => node.slice(0, -1),
    callers: { find: (_, suspects) => new Promise((answer) => lookups.push({ suspects, answer })) },
    counterOf: () => () => true,
    isDown: () => isDown,
    onChange: () => undefined,
    onError: (error) => expect.fail(error.message),
  });
  placeholder.close();
  proxy.listen();
  // The port is open after this turn of the event loop.
  await new Promise(setImmediate);
  onTestFinished(() => {
    isDown = true;
    proxy.listen();
    echo.close();
  });
  const open = () => {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined);
    const closed = new Promise((resolve) => socket.on('close', () => resolve('closed')));
    onTestFinished(() => void socket.destroy());
    const ask = () => {
      socket.write('x');
      return Promise.race([
        closed,
        new Promise((resolve) => socket.once('data', () => resolve('ok'))),
      ]);
    };
    return { socket, ask };
  };
  const nextLookup = async () => {
    await eventually(() => lookups.length > 0);
    return lookups.shift() ?? expect.fail();
  };
  return { proxy, lookups, open, nextLookup };
}

test('a fault on other links needs no lookup', async () => {
  const { proxy, lookups, open } = await openProxy();
  const before = open();
  await before.ask();
  proxy.change([{ kind: 'slow', from: [db2], to: [db3], oneWay: false, delayMs: 1, jitterMs: 0 }]);
  await proxy.inEffect;
  expect([await before.ask(), await open().ask(), lookups]).toEqual(['ok', 'ok', []]);
});

test('an open connection works during its lookup, and the fault is in effect only afterwards', async () => {
  const { proxy, open, nextLookup } = await openProxy();
  const { ask } = open();
  await ask();
  const events: unknown[] = [];
  proxy.change([isolate(db3)]);
  const inEffect = proxy.inEffect.then(() => events.push('in effect'));
  const { suspects, answer } = await nextLookup();
  events.push(await ask());
  answer({ kind: 'node', node: db3 });
  await inEffect;
  expect([suspects, ...events, await ask()]).toEqual([[db3], 'ok', 'in effect', 'closed']);
});

test('a new connection passes nothing on before its lookup', async () => {
  const { proxy, open, nextLookup } = await openProxy();
  proxy.change([isolate(db3)]);
  const outcome = open().ask();
  const first = await nextLookup();
  const other = open().ask();
  (await nextLookup()).answer({ kind: 'client' });
  expect(await other).toBe('ok');
  first.answer({ kind: 'node', node: db3 });
  expect(await outcome).toBe('closed');
});

test('a caller that was only ruled out as one node is looked up again for a fault of another', async () => {
  const { proxy, open, nextLookup } = await openProxy();
  const { ask } = open();
  await ask();
  proxy.change([isolate(db3)]);
  proxy.change([isolate(db2)]);
  let isInEffect = false;
  void proxy.inEffect.then(() => {
    isInEffect = true;
  });
  (await nextLookup()).answer({ kind: 'none-of', nodes: [db3] });
  const { suspects, answer } = await nextLookup();
  expect([suspects, await ask(), isInEffect]).toEqual([[db2], 'ok', false]);
  answer({ kind: 'node', node: db2 });
  await proxy.inEffect;
  expect(await ask()).toBe('closed');
});

test('a caller that may have closed its socket before it was ruled out is reported', async () => {
  const { proxy, open, nextLookup } = await openProxy();
  proxy.change([isolate(db3)]);
  const patient = open();
  const outcome = patient.ask();
  (await nextLookup()).answer({ kind: 'none-of', nodes: [db3] });
  await outcome;
  await once(patient.socket.end(), 'close');
  expect(proxy.state.guesses).toEqual([]);
  await once(open().socket.end('x'), 'finish');
  (await nextLookup()).answer({ kind: 'none-of', nodes: [db3] });
  await eventually(() => proxy.state.guesses.length > 0);
  expect(proxy.state.guesses).toMatchObject([{ to: db1, asClient: true }]);
});

test.each([
  [db2, resetClients, 'ok'],
  [db2, isolate(db1), 'closed'],
  [app1, resetClients, 'closed'],
  [app1, isolate(db1), 'closed'],
])('a node of another service is a client too: %s %#', async (node, effect, expected) => {
  const { proxy, open, nextLookup } = await openProxy();
  proxy.change([effect]);
  const outcome = open().ask();
  (await nextLookup()).answer({ kind: 'node', node });
  expect(await outcome).toBe(expected);
});
