// The bugs that need Redis, a worker or a mock, and their corrected twins, on real processes.

import { describe, expect, it } from 'vitest';
import { payments, program, type Stack, searchDepot, worker } from '../live/depot.ts';
import { posts } from '../live/shop.ts';

const slow = { ...worker, command: [...worker.command, '2000'], count: 2 };
const FIXED = '1';

describe.concurrent('the usual stack', { timeout: 900_000 }, () => {
  it.each<[string, string, Stack]>([
    ['event', 'no-effect: items', {}],
    ['remind', 'lost: mail', { recipes: ['mail'], flags: ['--settle', '2s'] }],
    ['announce', 'race: mail', { recipes: ['mail'] }],
    ['notify', 'lost: payments', { services: { payments } }],
    ['lost', 'lost-job: items.is_done', { services: { slow, worker: slow } }],
    [
      'lost',
      'failed-job: items.is_done',
      { services: { worker }, env: { FIXED, ON_ERROR: 'drop' } },
    ],
  ])('POST /%s fails with %s', async (route, id, stack) => {
    const { failures } = await searchDepot(posts(route), stack);
    expect(failures).toEqual([`POST /${route}: ${id}`]);
  });

  it.each<[string, string, Stack]>([
    ['lost', 'waiting-job: retries', { services: { worker }, env: { FIXED, ON_ERROR: 'delay' } }],
    ['lost', 'unread-list: jobs', { env: { FIXED } }],
    ['lost', 'empty-job', { services: { worker }, env: { FIXED, WRONG_NAME: 'none' } }],
    [
      'notify',
      'refused-call: POST payments/notes',
      { services: { payments }, env: { STATUS: '404' } },
    ],
    ['secure', 'unreadable-server: payments', { services: { payments } }],
  ])('POST /%s is undecided because of %s', async (route, id, stack) => {
    const { verdict, doubts } = await searchDepot(posts(route), stack);
    expect([verdict, doubts]).toEqual([
      'unknown',
      expect.arrayContaining([`POST /${route}: ${id}`]),
    ]);
  });

  it('has doubts about a sorted set and a channel to which no worker listens', async () => {
    const { doubts } = await searchDepot(posts('misdirected'), { services: { worker } });
    expect(doubts).toEqual([
      'POST /misdirected: unread-list: sorted',
      'POST /misdirected: unread-list: channel',
    ]);
  });

  it('ends with an error if a mock does not listen', async () => {
    const services = { payments: { command: 'sleep 600' } };
    const { error } = await searchDepot(posts('notify'), { services, flags: ['--timeout', '20s'] });
    expect(error.message).toMatch(/payments1 is not ready.*nothing listens/);
  });

  it('names the call of a path that has asked the mail server in vain', async () => {
    const path = `${posts('invite')} && curl -fsS "$MAIL_URL?to=bop@depot.test&wait=1"`;
    const { why } = await searchDepot(path, { recipes: ['mail'] });
    expect(why).toContain('mail has responded to GET /?to=bop@depot.test&wait=1 with 404');
  });

  it('does not take a stream of errors for a queue of retries', async () => {
    const stack = { services: { worker }, env: { FIXED, ON_ERROR: 'log' }, flags: ['--bail'] };
    const { failures } = await searchDepot(posts('lost'), stack);
    expect(failures).toEqual(['POST /lost: failed-job: items.is_done']);
  });

  it('does not take a heartbeat for the effect of a job, and names its commands', async () => {
    const { doubts, notCompared } = await searchDepot(posts('lost'), {
      services: { worker },
      schema: 'CREATE TABLE beats (id serial PRIMARY KEY)',
      env: { FIXED, WRONG_NAME: 'none', HEARTBEAT: '1' },
      flags: ['--timeout', '20s'],
    });
    expect(doubts).toContain('POST /lost: empty-job');
    expect(notCompared).toContainEqual(expect.objectContaining({ name: 'LPOP' }));
  });

  it('passes if only the winner of a race sends the mail', async () => {
    const { verdict, why } = await searchDepot(posts('announce'), {
      recipes: ['mail'],
      env: { FIXED },
    });
    expect(verdict, why).toBe('valid');
  });

  it('passes after the fixes', async () => {
    const stack = { services: { payments, worker }, env: { FIXED } };
    const result = await searchDepot(posts('early', 'event', 'pay', 'notify'), stack);
    expect(result.verdict).toBe('valid');
    // The races of neighbors follow.
    expect(result.requests.slice(0, 4)).toMatchObject(Array(4).fill({ skipped: null }));
  });

  it('injects faults into a poll that looks the same when it finds work', async () => {
    const schema =
      'CREATE FUNCTION work() RETURNS void BEGIN ATOMIC UPDATE items SET is_done = true WHERE NOT is_done; END';
    // After an error, this worker no longer polls.
    const command = ['sh', '-c', `echo 'SELECT work() \\watch 0.5' | psql; exec sleep 3600`];
    const { failures } = await searchDepot(posts('event'), {
      services: { worker: { ...worker, command } },
      schema,
      env: { FIXED },
      flags: ['--bail'],
    });
    expect(failures).toEqual(['POST /event: wrong: items.is_done']);
  });

  const take = 'UPDATE items SET is_taken = true WHERE NOT is_taken RETURNING 1 AS take';
  it.each([
    ['a function', 'SELECT take()'],
    ['an UPDATE', take],
    ['a transaction', 'BEGIN;SELECT take();COMMIT'],
  ])('loses the response to the poll that takes the job with %s', async (_, poll) => {
    // The delay gives that poll another number in each run.
    const schema = `ALTER TABLE items ADD is_taken bool DEFAULT (pg_sleep(random() / 2) IS NULL);
      CREATE FUNCTION take() RETURNS int BEGIN ATOMIC ${take}; END`;
    const { failures, why } = await searchDepot(posts('event'), {
      services: { worker: { ...worker, command: [...program, 'poller', poll] } },
      schema,
      env: { FIXED },
      flags: ['--bail'],
    });
    expect(failures, why).toEqual(['POST /event: wrong: items.is_done']);
  });

  it('passes with a worker whose poll looks the same when it finds work', async () => {
    const schema =
      'CREATE FUNCTION work() RETURNS void BEGIN ATOMIC UPDATE items SET is_done = true WHERE NOT is_done; END';
    const command = ['sh', '-c', `echo 'SELECT work() \\watch 0.5' | psql`];
    const { verdict, why, notCompared } = await searchDepot(posts('event'), {
      services: { worker: { ...worker, command } },
      schema,
      env: { FIXED },
    });
    expect(verdict, why).toBe('valid');
    expect(JSON.stringify(notCompared)).not.toContain('is_done');
  });

  it.each([
    [{}, ['POST /close: half-done: sessions']],
    [{ FIXED }, []],
  ])('compares a delete beside a clean-up of the same table, with %o', async (env, expected) => {
    const schema =
      'CREATE TABLE sessions (id int PRIMARY KEY); INSERT INTO sessions SELECT generate_series(0, 9999)';
    const cleanUp = 'DELETE FROM sessions WHERE id = (SELECT max(id) FROM sessions)';
    const command = ['sh', '-c', `echo '${cleanUp} \\watch 0.4' | psql`];
    const { failures, verdict, why } = await searchDepot(posts('close'), {
      services: { worker: { ...worker, command } },
      schema,
      env,
      flags: ['--bail'],
    });
    expect([verdict, failures], why).toEqual([expected.length > 0 ? 'invalid' : 'valid', expected]);
  });

  it('has a doubt about a worker that never connects, if there is no Redis', async () => {
    const services = { worker: { ...worker, command: 'sleep 600' }, payments };
    const { doubts } = await searchDepot(posts('notify'), {
      services,
      recipes: [],
      env: { FIXED },
    });
    expect(doubts).toContain('POST /notify: no-worker: worker1');
  });

  it('ends with an error if a worker never connects', async () => {
    const services = { worker: { ...worker, command: 'sleep 600' } };
    const { error } = await searchDepot(posts('early'), { services });
    expect(error.message).toContain('worker1 has not connected to any server');
  });
});
