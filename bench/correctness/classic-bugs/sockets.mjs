// Classic bugs of programs that use sockets and HTTP. Each function returns the arguments of `simulate`.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { post, retry, serve } from './requests.mjs';

const ignore = () => undefined;

/** Calls `onLine` only for complete lines. */
function readLines(socket, onLine) {
  let rest = '';
  socket.setEncoding('utf8').on('data', (data) => {
    const lines = (rest + data).split('\n');
    rest = lines.pop();
    for (const line of lines) onLine(line);
  });
}

/** The server takes each chunk for a message. */
export function framing(isFixed) {
  const names = [];
  const registry = () =>
    net
      .createServer((socket) => {
        const add = (name) => names.push(name) && socket.end('ok\n');
        socket.on('error', ignore);
        if (isFixed) readLines(socket, add);
        else socket.once('data', (data) => add(String(data).trim()));
      })
      .listen(80);
  const test = async () => {
    await retry(async () => {
      const socket = net.connect(80, 'registry');
      socket.write('margaret\n');
      await once(socket, 'data', { signal: AbortSignal.timeout(1000) }).finally(() =>
        socket.destroy(),
      );
    });
    for (const name of names) assert.equal(name, 'margaret');
  };
  return [{ setup: () => names.splice(0), programs: { registry } }, test];
}

/** After a timeout, the client keeps its connection, and takes the late response for the next one. */
export function lateResponse(isFixed) {
  const squares = () =>
    net
      .createServer((socket) =>
        readLines(socket.on('error', ignore), (n) => socket.write(`${n * n}\n`)),
      )
      .listen(80);
  const test = async () => {
    let socket = null;
    const ask = async (n) => {
      if (socket === null || socket.destroyed) {
        const opened = net.connect(80, 'squares').on('error', ignore);
        readLines(opened, (line) => opened.emit('line', line));
        socket = opened;
      }
      socket.write(`${n}\n`);
      const [line] = await once(socket, 'line', { signal: AbortSignal.timeout(500) }).catch(
        () => [],
      );
      if (line === undefined && isFixed) socket.destroy();
      return line;
    };
    for (let n = 1; n <= 5; n++)
      assert.ok([undefined, `${n * n}`].includes(await ask(n)), 'wrong square');
  };
  return [{ programs: { squares } }, test];
}

/** A request that has timed out arrives after its successor, and overwrites it. */
export function staleUpdate(isFixed) {
  const state = { version: 0 };
  const config = () =>
    serve((_, version) => {
      if (!isFixed || version > state.version) state.version = version;
    });
  const test = async ({ heal }) => {
    for (const version of [1, 2, 3]) await retry(() => post('http://config/set', version));
    await heal();
    await sleep(1000);
    assert.equal(state.version, 3, 'an old version has returned');
  };
  return [{ setup: () => Object.assign(state, { version: 0 }), programs: { config } }, test];
}

/** A failed request does not give its slot back, so three failures block the gateway for good. */
export function leakedSlot(isFixed) {
  const backend = () => serve(() => 'ok');
  const gateway = () => {
    let free = 3;
    serve(async () => {
      if (free === 0) throw new Error('busy');
      free -= 1;
      const release = () => {
        free += 1;
      };
      const request = post('http://backend/work');
      await (isFixed ? request.finally(release) : request.then(release));
    });
  };
  const test = async ({ heal }) => {
    for (let count = 0; count < 6; count++) await post('http://gateway/work').catch(ignore);
    await heal();
    await sleep(5000);
    const results = [];
    for (const _ of [1, 2])
      results.push(await post('http://gateway/work').then(() => true, ignore));
    assert.ok(results.includes(true), 'the gateway stays busy');
  };
  return [{ programs: { backend, gateway } }, test];
}

/** A subscriber that connects again asks only for new events. */
export function missedEvents(isFixed) {
  const events = [];
  const feed = () =>
    net
      .createServer((socket) =>
        readLines(socket.on('error', ignore), (from) => {
          let next = from === 'now' ? events.length : Number(from);
          const send = () => {
            for (; next < events.length; next++) socket.write(`${events[next]}\n`);
          };
          const timer = setInterval(send, 20);
          socket.on('close', () => clearInterval(timer));
        }),
      )
      .listen(80);
  const test = async ({ heal }) => {
    const seen = [];
    const subscribe = (from) => {
      const socket = net.connect(80, 'feed').on('error', ignore);
      socket.setTimeout(1000, () => socket.destroy()).write(`${from}\n`);
      socket.on('close', () => setTimeout(() => subscribe(isFixed ? seen.length : 'now'), 200));
      readLines(socket, (line) => seen.push(line));
    };
    subscribe(0);
    for (const event of ['a', 'b', 'c', 'd']) await sleep(150, events.push(event));
    await heal();
    await sleep(3000);
    assert.deepEqual(seen, events);
  };
  return [{ setup: () => events.splice(0), programs: { feed } }, test];
}
