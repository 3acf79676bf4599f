// The option `requests` with outside hosts, webhooks, mail, instances and deploys: bugs, and their fixes.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { describe, expect, it } from 'vitest';
import type { OutsideCall } from '../../../src/simulation/programs/simulate.ts';
import { fileWith } from '../postgres/simulated.ts';
import {
  check,
  lendOnce,
  logEvent,
  poll,
  post,
  type Route,
  sendMail,
  smtp,
  takeCopy,
} from './library.ts';

describe('a payment', () => {
  const hosts = { 'pay.test': () => Response.json({ id: randomUUID() }) };
  const chargeWith =
    (createKey: () => string): Route =>
    async () => {
      const body = new URLSearchParams({ amount: '5' });
      const charge = () =>
        fetch('https://pay.test/charges', {
          method: 'POST',
          body,
          headers: { 'Idempotency-Key': createKey() },
        });
      return (await charge().catch(charge)).status;
    };

  it.each([
    ['no key', () => ''],
    ['a new key', () => randomUUID()],
  ])('fails if it is retried with %s', async (_, createKey) => {
    const { failures, text } = await check({ lend: chargeWith(createKey) }, { hosts });
    expect(failures).toEqual(['POST /lend reports success, but has a different effect']);
    expect(text).toMatch(/✖ pay.test +nothing +\+ POST '\/charges'.*Idempotency-Key/s);
  });

  it('is compared even if a refused request makes it too', async () => {
    const lend: Route = (context) =>
      Promise.resolve(chargeWith(() => '')(context)).then(() => context.transaction(lendOnce));
    expect((await check({ lend }, { hosts })).failures).toContain(
      'POST /lend reports success, but has a different effect',
    );
  });

  it('passes if it is retried with one key', async () => {
    expect((await check({ lend: chargeWith(() => 'order-1') }, { hosts })).failures).toEqual([]);
  });

  it('fails if a 503 is ignored, even where duplicates are allowed', async () => {
    const lend: Route = async (context) => void (await chargeWith(() => '')(context));
    const { failures, text } = await check(
      { lend },
      { hosts, requests: { atLeastOnce: ['pay.test'] } },
    );
    expect(failures).toEqual(['POST /lend reports success, but has no effect']);
    expect(text).toMatch(/POST pay.test\/charges → 503.*pay.test can get duplicates/s);
  });

  it('fails if the host refuses its key with another body, and passes if the host replays it', async () => {
    const bodies = new Set();
    const lend: Route = async ({ sql }) => {
      const { ok } = await fetch('http://pay.test/', {
        method: 'POST',
        body: randomUUID(),
        headers,
      });
      return ok ? sql('UPDATE books SET views = 1') : 502;
    };
    const run = (repeated: ResponseInit) => {
      const pay = async (request: Request) =>
        new Response(null, bodies.add(await request.text()).size > 1 ? repeated : {});
      return check(
        { lend },
        {
          hosts: { 'pay.test': pay },
          setup: () => bodies.clear(),
          requests: { idempotent: ['POST /lend'] },
        },
      );
    };
    let headers: Record<string, string> = { 'Idempotency-Key': '1' };
    expect((await run({ status: 400 })).failures).toEqual([
      'POST /lend stays half done, even after a retry',
    ]);
    headers = {};
    expect((await run({ headers: { 'Idempotent-Replayed': 'true' } })).failures).toEqual([]);
  });

  it('fails if a retry has the same key and another body, unless effectOf leaves that out', async () => {
    const lend: Route = async () => {
      const body = new URLSearchParams({ amount: '5', attempt: randomUUID() });
      const headers = { 'Idempotency-Key': '1' };
      return (await fetch('http://pay.test/charges', { method: 'POST', body, headers })).status;
    };
    const run = (requests = {}) => check({ lend }, { hosts, requests, faults: [] });
    expect((await run()).failures).toEqual([
      expect.stringMatching(/one Idempotency-Key: POST pay.test\/charges differs in body.attempt$/),
    ]);
    expect((await run({ effectOf: ({ body }: OutsideCall) => body.amount })).failures).toEqual([]);
  });

  it('passes with a repeated PUT, a token, and a call that is ignored', async () => {
    const call = (method: string, path: string) =>
      fetch(`http://pay.test${path}`, { method, body: String(Date.now()) });
    const store = () =>
      fetch('http://pay.test/token', {
        method: 'POST',
        body: new URLSearchParams('grant_type=client_credentials'),
      })
        .then(() => call('POST', '/query'))
        .then(() => call('PUT', '/receipt'));
    const lend: Route = async () => (await store().catch(store)).status;
    expect(
      (await check({ lend }, { hosts, requests: { ignore: ['pay.test/query'] } })).failures,
    ).toEqual([]);
  });
});

describe('a webhook', () => {
  const lend: Route = async () =>
    (await fetch('http://pay.test/', { method: 'POST', headers: { 'Idempotency-Key': '1' } }))
      .status;

  it('fails if it is applied twice', async () => {
    const pay = () => {
      void once(AbortSignal.timeout(5000), 'abort').then(() => post('/hook'));
      return new Response();
    };
    const hosts = { 'pay.test': pay };
    const { failures } = await check(
      { lend, hook: ({ sql }) => takeCopy(sql) },
      { hosts, faults: [] },
    );
    expect(failures).toEqual(['POST /hook is not idempotent']);
  });

  it('fails if it is dropped when it overtakes its request, and passes if it is refused then', async () => {
    const pay = () => {
      void once(AbortSignal.timeout(1000), 'abort').then(() => post('/hook'));
      return new Response();
    };
    const routesWith = (unknown: number): Record<string, Route> => ({
      lend: async (context) =>
        (await lend(context)) === 200 ? context.sql('UPDATE books SET copies = 4') : 502,
      hook: async ({ sql }) =>
        (await sql('UPDATE books SET views = 1 WHERE copies = 4 RETURNING id')) ?? unknown,
    });
    const hosts = { 'pay.test': pay };
    expect((await check(routesWith(200), { hosts, faults: [] })).text).toContain(
      'its webhook arrives early',
    );
    expect((await check(routesWith(404), { hosts })).failures).toEqual([]);
  });

  it('passes if it is idempotent, although its host never retries', async () => {
    const hosts = { 'pay.test': () => post('/hook').then(() => new Response()) };
    const { failures, requests } = await check(
      { lend, hook: ({ sql }) => sql('UPDATE books SET views = 1') },
      { hosts },
    );
    expect([failures, requests[1]]).toMatchObject([[], { request: 'POST /hook', faults: 4 }]);
  });
});

describe('a mail', () => {
  it('fails if its job is lost after the commit', async () => {
    const lend: Route = async ({ transaction }) =>
      (await transaction(lendOnce)) === 409 ? 409 : sendMail();
    const { failures, text } = await check({ lend }, { programs: { smtp }, reliable: ['smtp'] });
    expect(failures).toEqual(['POST /lend stays half done, even after a retry']);
    expect(text).toMatch(/✖ smtp +\+ to 'ann@example.test'.* nothing/);
  });

  it('fails if a retry sends another token than the stored one', async () => {
    const lend: Route = async ({ sql }) => {
      const code = randomUUID();
      await sql('INSERT INTO loans (id, code) VALUES (1, $1) ON CONFLICT DO NOTHING', code);
      await sendMail(`/confirm?code=3D${code.replace('-', '=\r\n-')}`);
    };
    const { text } = await check({ lend }, { programs: { smtp }, faults: ['reset'] });
    expect(text).toMatch(/✖ .*smtp.body: false/);
  });

  it('passes if it is sent at least once', async () => {
    const worker = poll(async ({ sql }) => {
      const job = await sql('TABLE events');
      if (job) await sendMail().then(() => sql('DELETE FROM events WHERE id = $1', job.id));
    }, 20_000);
    const { failures, text } = await check(
      { lend: ({ sql }) => logEvent(sql, 'mail') },
      { programs: { smtp, worker } },
    );
    expect(failures).toEqual([]);
    expect(text).toContain('smtp can get duplicates');
    expect(text).not.toContain('messages to smtp');
  });
});

describe('a service that is a file', () => {
  const file = fileWith(
    `const pool = new (require(${JSON.stringify(createRequire(import.meta.url).resolve('pg'))}).Pool)();
    let mutex = Promise.resolve();
    async function lend() {
      const [{ copies }] = (await pool.query('TABLE books')).rows;
      await pool.query('UPDATE books SET copies = ' + (process.env.IN_SQL ? 'copies' : copies) + ' - 1');
    }
    const server = require('http').createServer((_, response) => {
      mutex = mutex.then(lend).catch(() => response.writeHead(500)).then(() => response.end());
    }).listen(80);
    process.on('SIGTERM', () => server.close(() => process.exit()) && process.env.HASTY && pool.end());`,
    'api.cjs',
  );

  it('fails with a mutex that guards only one of its instances', async () => {
    const run = (instances: number, env = {}) =>
      check({}, { programs: { api: { file, instances, env } }, faults: [] });
    expect((await run(1)).failures).toEqual([]);
    expect((await run(2)).text).toMatch(/^POST \/lend twice at once.*POST api-2\/lend.*api-1#1/s);
    expect((await run(2, { IN_SQL: '1' })).failures).toEqual([]);
  });

  it('fails if a deploy drops a request', async () => {
    const run = (env = {}) => check({}, { programs: { api: { file, env } }, faults: ['deploy'] });
    expect((await run({ HASTY: '1' })).failures).toEqual(['POST /lend fails during a deploy: 500']);
    expect((await run()).failures).toEqual([]);
  });
});
