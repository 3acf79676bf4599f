// What each stream fault does to a connection, and that no combination of them leaves a gap.

import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import type { StreamRule } from '../../../../src/foundation/faults/proxy/stream.ts';
import { openConnection } from './test-connection.ts';

function searchFor(text: string, { before = false, times = 1 } = {}): StreamRule {
  let left = times;
  return { search: { text: Buffer.from(text), before, claim: () => left-- > 0 } };
}

test('without faults, bytes and the end pass at once', () => {
  const { ask, respond, connection, client, server, clock } = openConnection();
  ask('question');
  connection.push('requests', 'end');
  respond('answer');
  expect([server.received, server.state, client.received, client.state]).toEqual([
    'question',
    'ended',
    'answer',
    'open',
  ]);
  expect(clock.timers.size).toBe(0);
});

test('a bandwidth spreads bytes evenly over time, in its direction only', () => {
  const { ask, respond, client, server, clock } = openConnection({
    responses: [{ bytesPerSecond: 1000 }],
  });
  ask('x'.repeat(3000));
  respond('y'.repeat(3000));
  expect(server.received).toHaveLength(3000);
  for (const bytes of [1000, 2000, 3000]) {
    clock.advance(1000);
    expect(client.received).toHaveLength(bytes);
  }
});

test('a connection saves up no bandwidth while it is idle or cut', () => {
  const rule = { bytesPerSecond: 1000 };
  const { ask, apply, server, clock } = openConnection({ requests: [rule] });
  clock.advance(60_000);
  ask('x'.repeat(1000));
  apply({ requests: [rule, { isCut: true }] });
  clock.advance(60_000);
  apply({ requests: [rule] });
  clock.advance(500);
  expect(server.received.length).toBeGreaterThanOrEqual(500);
  expect(server.received.length).toBeLessThanOrEqual(540);
});

test('what a bandwidth holds passes when the fault ends', () => {
  const { ask, apply, server, clock } = openConnection({ requests: [{ bytesPerSecond: 1 }] });
  ask('question');
  clock.advance(2000);
  expect(server.received).toBe('qu');
  apply();
  expect(server.received).toBe('question');
});

test('slices arrive one at a time, after the delays of all faults', () => {
  const rules = [{ sliceBytes: 3 }, { sliceBytes: 5, delayMs: 10 }, { delayMs: 5 }];
  const { ask, server, clock } = openConnection({ requests: rules });
  ask('question');
  clock.advance();
  expect(server.writes).toEqual([
    { text: 'que', atMs: 15 },
    { text: 'sti', atMs: 16 },
    { text: 'on', atMs: 17 },
  ]);
});

test('a limit counts from the start of its fault, and resets at the first byte beyond it', () => {
  const onMatch = vi.fn();
  const rule: StreamRule = { limit: { bytes: 5, action: 'reset' }, onMatch };
  const { respond, apply, client, server } = openConnection();
  respond('before ');
  apply({ responses: [rule] });
  respond('123');
  apply({ responses: [rule, {}] });
  respond('45');
  expect([client.state, onMatch.mock.calls.length]).toEqual(['open', 0]);
  respond('6');
  expect([client.received, client.state, server.state]).toEqual(['before 12345', 'reset', 'reset']);
  expect(onMatch).toHaveBeenCalled();
});

test('a limit that discards stalls the stream, and resets it when the fault ends', () => {
  const { respond, apply, client } = openConnection({
    responses: [{ limit: { bytes: 2, action: 'discard' } }],
  });
  respond('1234');
  expect([client.received, client.state]).toEqual(['12', 'open']);
  apply();
  expect(client.state).toBe('reset');
});

test('the remaining side of a half-open connection is reset only if it has sent and the fault has ended', () => {
  const idle = openConnection();
  const busy = openConnection();
  for (const { apply } of [idle, busy]) apply({ requests: [{ isHalfOpen: true }] });
  busy.ask('anyone?');
  for (const { client, server } of [idle, busy])
    expect([client.state, server.state, server.received]).toEqual(['open', 'reset', '']);
  for (const { apply } of [idle, busy]) apply();
  expect([idle.client.state, busy.client.state]).toEqual(['open', 'reset']);
  idle.ask('anyone?');
  expect(idle.client.state).toBe('reset');
});

test('a connection that is half-open from the start never reaches the server', () => {
  const { apply, server } = openConnection({ requests: [{ isHalfOpen: true }] });
  apply();
  expect(server.isOpen).toBe(false);
});

test('the server can be the side that remains', () => {
  const { connection, client, server } = openConnection({ responses: [{ isHalfOpen: true }] });
  connection.push('requests', 'reset');
  expect([client.state, server.state, server.isOpen]).toEqual(['reset', 'open', true]);
});

test.each([[['COMMIT;']], [['COM', 'MIT;']], [[...'COMMIT', ';']]])(
  'the request %j arrives, and its response is lost',
  (chunks) => {
    const { ask, respond, client, server } = openConnection({ requests: [searchFor('COMMIT')] });
    ask('BEGIN;');
    respond('begun');
    for (const chunk of chunks) ask(chunk);
    expect(client.state).toBe('open');
    respond('committed');
    expect([client.received, client.state]).toEqual(['begun', 'reset']);
    expect([server.received, server.state]).toEqual(['BEGIN;COMMIT;', 'ended']);
  },
);

test('responses pass until a delayed request has arrived', () => {
  const { ask, respond, client, clock } = openConnection({
    requests: [searchFor('COMMIT'), { delayMs: 100 }],
  });
  ask('COMMIT');
  respond('earlier');
  clock.advance();
  respond('committed');
  expect([client.received, client.state]).toEqual(['earlier', 'reset']);
});

test('a request that is lost never arrives completely', () => {
  const { ask, client, server } = openConnection({
    requests: [searchFor('COMMIT', { before: true })],
  });
  for (const chunk of ['COM', 'MIT']) ask(chunk);
  expect([server.received, server.state, client.state]).toEqual(['COM', 'reset', 'reset']);
});

test('a text is counted once, and passes when the count is used up', () => {
  const rule = searchFor('COMMIT', { times: 2 });
  const states = [1, 2, 3].map(() => {
    const { ask, respond, client } = openConnection({ requests: [rule] });
    for (const chunk of ['COMMIT', ';']) ask(chunk);
    respond('committed');
    return client.state;
  });
  expect(states).toEqual(['reset', 'reset', 'open']);
});

test('the sender must wait while the receiver takes nothing', () => {
  const { ask, connection, client, server } = openConnection();
  server.isFull = true;
  ask('x'.repeat(1 << 20));
  expect([client.isReading, server.received]).toEqual([false, '']);
  server.isFull = false;
  connection.onDrain('requests');
  expect([client.isReading, server.received.length]).toEqual([true, 1 << 20]);
});

const size = fc.integer({ min: 1, max: 40 });
const delayingRule: fc.Arbitrary<StreamRule> = fc.record(
  { isCut: fc.boolean(), delayMs: size, jitterMs: size, bytesPerSecond: size, sliceBytes: size },
  { requiredKeys: [] },
);
const breakingRule: fc.Arbitrary<StreamRule> = fc.oneof(
  fc.constantFrom({ loss: 0.5 }, { isHalfOpen: true }, { isBroken: true }),
  fc.record({ limit: fc.record({ bytes: size, action: fc.constantFrom('reset', 'discard') }) }),
  fc
    .tuple(size, fc.boolean())
    .map(([n, before]) => searchFor(`${n},`, { before, times: Infinity })),
);

/** Plays random steps, ends all faults, and returns what each side has sent. */
async function forAllRuns(
  rule: fc.Arbitrary<StreamRule>,
  check: (
    run: ReturnType<typeof openConnection>,
    sent: Record<'requests' | 'responses', string>,
  ) => void,
): Promise<void> {
  const direction = fc.constantFrom('requests', 'responses');
  const rules = fc.array(rule, { maxLength: 2 });
  const step = fc.oneof(
    { weight: 3, arbitrary: fc.record({ send: direction, words: size }) },
    fc.record({ rules: fc.record({ requests: rules, responses: rules }) }),
    fc.record({ waitMs: fc.nat(2000) }),
    fc.record({ fill: direction, isFull: fc.boolean() }),
  );
  const property = fc.property(fc.array(step, { size: 'medium' }), fc.string(), (steps, seed) => {
    const run = openConnection({}, seed);
    const sent = { requests: '', responses: '' };
    const receivers = { requests: run.server, responses: run.client };
    let words = 0;
    const drains = (['requests', 'responses'] as const).map((fill) => ({ fill, isFull: false }));
    for (const each of [...steps, { rules: {} }, ...drains]) {
      if ('rules' in each) run.apply(each.rules);
      else if ('waitMs' in each) run.clock.advance(each.waitMs);
      else if ('fill' in each) {
        receivers[each.fill].isFull = each.isFull;
        if (!each.isFull) run.connection.onDrain(each.fill);
      } else {
        const text = Array.from({ length: each.words }, () => `${words++},`).join('');
        sent[each.send] += text;
        run.connection.push(each.send, Buffer.from(text));
      }
    }
    run.clock.advance();
    check(run, sent);
  });
  await fc.assert(property, { seed: 40, numRuns: 300 });
}

test('faults that only delay lose nothing', async () => {
  await forAllRuns(delayingRule, ({ client, server }, sent) => {
    expect({ requests: server.received, responses: client.received }).toEqual(sent);
    expect([client.state, server.state]).toEqual(['open', 'open']);
  });
});

test('under any faults each side receives a prefix, and a sender whose bytes were lost is told', async () => {
  await forAllRuns(
    fc.oneof({ weight: 3, arbitrary: delayingRule }, breakingRule),
    ({ client, server }, sent) => {
      for (const [text, sender, receiver] of [
        [sent.requests, client, server],
        [sent.responses, server, client],
      ] as const) {
        expect(text.slice(0, receiver.received.length)).toBe(receiver.received);
        if (receiver.received !== text) expect(sender.state).not.toBe('open');
      }
    },
  );
});
