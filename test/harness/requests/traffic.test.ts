// Whether the runs of a request must wait for polls, if one of them has run before the response.

import { expect, it } from 'vitest';
import { wallMs } from '../../../src/foundation/real-time.ts';
import type { Link } from '../../../src/harness/requests/server-proxy.ts';
import { Traffic } from '../../../src/harness/requests/traffic.ts';
import type { Message } from '../../../src/verification/protocols/message.ts';

const link = { callee: { kind: 'postgres' }, conversation: { protocol: 'postgres' } } as Link;
const response = Symbol('the response of the service');
const work = 'SELECT work()';
const claim = 'SELECT id FROM jobs';

function send(sql: string): Message {
  const name = String(sql.split(' ')[0]);
  return { role: 'request', name, text: sql, sql, isRead: false, peer: 'postgres', origin: null };
}

function reply(sql: string, result = '1 row'): Message {
  return { ...send(sql), role: 'response', result };
}

/** The idle service polls with `work`, and in a transaction with `claim`, which finds nothing. */
async function observeIdleService(): Promise<Traffic> {
  const traffic = new Traffic(new Set(), new AbortController().signal);
  const observed = traffic.observeIdle(0);
  for (let round = 0; round < 2; round++) {
    for (const beganMs = wallMs(); wallMs() === beganMs;);
    for (const message of [reply(work), reply('BEGIN'), reply(claim, 'no rows'), reply('COMMIT')])
      traffic.onMessage(message, link);
  }
  await observed;
  return traffic;
}

it.each<[string, boolean, (Message | typeof response)[]]>([
  ['may have found work before the response', true, [send(work), reply(work), response]],
  ['ends only after the response', true, [send(work), response, reply(work)]],
  ['has begun before the request', true, [reply(work), response]],
  ['shows that it has found work', true, [send(claim), reply(claim), response]],
  ['shows that it has found nothing', false, [send(claim), reply(claim, 'no rows'), response]],
  ['shares only BEGIN and COMMIT with the request', false, [reply('BEGIN'), reply('COMMIT')]],
  ['comes after the response, so that the log decides', false, [response, send(work), reply(work)]],
])('a poll that %s is awaited: %s', async (_, awaitsPolls, events) => {
  const traffic = await observeIdleService();
  traffic.begin();
  traffic.onMessage(reply('INSERT INTO items VALUES (1)'), link);
  for (const event of events)
    if (event === response) traffic.onResponse();
    else traffic.onMessage(event, link);
  expect(traffic.needed.awaitsPolls).toBe(awaitsPolls);
});
