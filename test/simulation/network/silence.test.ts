// When a connection times out because its other side has gone silent.

import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { Scheduler } from '../../../src/simulation/guest/scheduler.ts';
import { Connection } from '../../../src/simulation/network/connection.ts';
import type { NetworkObserver } from '../../../src/simulation/network/observer.ts';

const observer = new Proxy({} as NetworkObserver, { get: () => () => undefined });
const keepAlive = { idleMs: 5000, probingMs: 10_000 };
const split = [{ isCut: true }];

type Script = (connection: Connection, at: (ms: number, event: () => void) => void) => void;

/** What the caller reads first, and when. null: nothing within an hour. */
async function firstRead(script: Script): Promise<unknown> {
  const scheduler = new Scheduler();
  const partyOf = (host: string) => ({ host, address: { ip: host, port: 1 }, observer });
  const connection = new Connection({
    name: 'client#1',
    caller: partyOf('a'),
    callee: partyOf('b'),
    scheduler,
    random: seededRandom(1),
    showsCallee: false,
    onClosed: () => undefined,
  });
  const end = connection.ends.requests;
  connection.setLinkRules([]);
  const read = new Promise((resolve) => {
    const look = () => end.hasEnded && resolve([end.read(), scheduler.nowMs]);
    end.onChange = () => scheduler.after(0, look);
    scheduler.after(3_600_000, () => resolve(null));
  });
  script(connection, (ms, event) => scheduler.after(ms, event));
  return scheduler.run(read);
}

test.each<[string, Script, unknown]>([
  [
    'without keep-alive, a side that waits notices nothing',
    (each) => each.setLinkRules(split),
    null,
  ],
  [
    'keep-alive counts from the last probe that was answered',
    (connection, at) => {
      connection.ends.requests.keepAlive = keepAlive;
      at(12_000, () => connection.setLinkRules(split));
    },
    ['ETIMEDOUT', 25_000],
  ],
  [
    'a short split does no harm',
    (connection, at) => {
      connection.ends.requests.keepAlive = keepAlive;
      connection.setLinkRules(split);
      at(13_000, () => connection.setLinkRules([]));
    },
    null,
  ],
  [
    'bytes that are not acknowledged are sent again for a quarter of an hour',
    (connection, at) => {
      connection.ends.requests.keepAlive = keepAlive;
      connection.setLinkRules(split);
      at(1000, () => connection.ends.requests.send(Buffer.from('a')));
      at(9000, () => connection.ends.requests.send(Buffer.from('b')));
    },
    ['ETIMEDOUT', 925_600],
  ],
  [
    'a long power cut is a timeout',
    (connection) => {
      connection.ends.requests.keepAlive = keepAlive;
      connection.cutPower('b', 60_000);
    },
    ['ETIMEDOUT', 15_000],
  ],
  [
    'after a short power cut, a probe gets a reset',
    (connection) => {
      connection.ends.requests.keepAlive = keepAlive;
      connection.cutPower('b', 1000);
    },
    ['ECONNRESET', 5000],
  ],
])('%s', async (_, script, expected) => {
  expect(await firstRead(script)).toEqual(expected);
});
