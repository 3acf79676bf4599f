// The session of a client: unique names for its writes, and a bounded number of open ones.

import { expect, test } from 'vitest';
import { clientId, compareTimestamps } from '../../../../src/core/model/ids.ts';
import type { SessionRef } from '../../../../src/core/model/operation.ts';
import { Session } from '../../../../src/database/client/dispatch/node-connection.ts';

const openSession = (wallMs = () => 5) =>
  new Session({ clientId: clientId('c'), wallMs, openMax: 10 });

function begin(session: Session): SessionRef {
  const name = session.begin();
  if (name === null) throw new Error('too many writes are open');
  return name;
}

test('firstUnanswered does not pass an open write', () => {
  const session = openSession();
  const a = begin(session);
  const b = begin(session);
  const c = begin(session);
  session.end(b);
  session.end(c);
  expect(begin(session).firstUnanswered).toBe(1);
  session.end(a);
  expect(begin(session).firstUnanswered).toBe(4);
});

test('in a shared client, a write that stays open does not hold up the others', () => {
  const nextClientId = () => clientId('d');
  const session = new Session({
    clientId: clientId('c'),
    nextClientId,
    wallMs: () => 5,
    openMax: 10,
  });
  const open = begin(session);
  for (let at = 1; at < 10; at++) session.end(begin(session));
  const next = begin(session);
  expect(next).toMatchObject({ clientId: 'd', seq: 1, firstUnanswered: 1 });
  session.end(open);
  expect(begin(session)).toMatchObject({ seq: 2, firstUnanswered: 1 });
  session.end(next);
  expect(begin(session)).toMatchObject({ seq: 3, firstUnanswered: 2 });
});

test('no more writes are open than a node remembers results for', () => {
  const session = openSession();
  const open = Array.from({ length: 10 }, () => begin(session));
  expect(session.begin()).toBeNull();
  for (const name of open.slice(1)) session.end(name);
  expect(session.begin()).toBeNull();
  if (open[0] !== undefined) session.end(open[0]);
  expect(session.begin()?.seq).toBe(11);
});

test('the time of issue never goes back and never repeats, whatever the clock does', () => {
  const clock = [100, 100, 90, 101, 101];
  const session = openSession(() => clock.shift() ?? 0);
  const times = Array.from({ length: 6 }, () => begin(session).issuedAt);
  for (const [i, time] of times.entries())
    if (i > 0) expect(compareTimestamps(times[i - 1] ?? time, time)).toBeLessThan(0);
  expect(times.at(-1)?.wallMs).toBe(101);
});

test('clients behind an expired session agree on a common clock', () => {
  const wallMs = 1_700_000_000_000;
  const horizon = { wallMs: wallMs + 3_600_000, logical: 7 };
  let now = wallMs;
  const issued = [0, 1, 2].map(() => {
    const session = openSession(() => now);
    session.issueAfter(horizon);
    now += 5;
    return begin(session).issuedAt;
  });
  // In the order in which they began, so that the oldest write expires first.
  for (const [i, time] of issued.entries())
    expect(compareTimestamps(issued[i - 1] ?? horizon, time)).toBeLessThan(0);
});
