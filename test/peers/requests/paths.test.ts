// The option `requests` with other kinds of requests and data, with its options, and with bad input.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { eventsOfPage } from '../../verification/artifacts/files.ts';
import { fileWith, withSchema } from '../postgres/simulated.ts';
import {
  check,
  lendOnce,
  logEvent,
  poll,
  post,
  type Route,
  schema,
  serve,
  takeCopy,
} from './library.ts';

const racesOnly = { faults: [] };
const lend: Route = ({ sql }) => takeCopy(sql);
const swallow: Route = ({ sql }) => takeCopy(sql).catch(() => ({ ok: false }));
const flood: Route = ({ sql }) =>
  sql('INSERT INTO events (tries) SELECT generate_series(0, 50000)');
const lost = 'POST /lend reports success, but has no effect';

describe('the data', () => {
  it('is compared in all schemas and kinds of tables, and exactly', async () => {
    const tables = `CREATE SCHEMA "a b"; CREATE TABLE "a b"."x"": y" (note text, "it's" bytea);
      CREATE TABLE parts (n int) PARTITION BY LIST (n); CREATE TABLE other PARTITION OF parts DEFAULT;
      CREATE TABLE wide (id int NOT NULL UNIQUE, n numeric, list int[], big text);
      CREATE UNLOGGED TABLE cache ();
      INSERT INTO wide SELECT 1, 1e20, '{}', string_agg(md5(i::text), '') FROM generate_series(1, 999) i;
      ALTER DATABASE postgres SET synchronous_commit = off;`;
    const writes = `INSERT INTO "a b"."x"": y" VALUES (E'a''\\n x[text]:1', '\\xff');
      INSERT INTO parts VALUES (1); UPDATE wide SET n = n + 1, list = list || 7`;
    const { text } = await check(
      { lend: ({ sql }) => sql(writes).catch(() => sql(writes)) },
      withSchema(tables),
    );
    expect(text).toMatch(/✖ a b.x": y +nothing +\+ note 'a' {2}x\[text\]:1'/);
    expect(text).toMatch(/✖ parts +nothing +\+ n 1/);
    expect(text).toMatch(/n 100000000000000000001 .* n 100000000000000000002/);
    expect(text).toMatch(/list.1 null .* list.1 7/);
    expect(text).toContain('the unlogged table cache');
    expect(text).not.toContain('wide.big');
  });

  it('is compared in tables that are created in the run', async () => {
    const options = { postgres: true, requests: { except: ['POST /migrate'] } };
    const { failures, text } = await check(
      { migrate: ({ sql }) => sql(schema), lend: swallow },
      options,
      () => post('/migrate').then(() => post()),
    );
    expect(failures).toEqual([lost]);
    expect(text).toContain('~ id 1: copies 4');
  });

  it('may have a random value from a small range', async () => {
    const flip: Route = ({ sql }) => logEvent(sql, String(Math.random() < 0.5));
    expect(
      (
        await check({ lend: flip }, racesOnly, () =>
          post()
            .then(() => post())
            .then(() => post()),
        )
      ).failures,
    ).toEqual([]);
  });
});

it('a repetition that fails, but leaves a row, is reported', async () => {
  const orphan: Route = ({ sql }) =>
    logEvent(sql, 'lent').then(() => sql("INSERT INTO loans (code) VALUES ('a')"));
  expect((await check({ lend: orphan }, racesOnly)).text).toContain('refusal-writes: events');
});

it('the counterexample of a long request has its first write to each table', async () => {
  const long: Route = async (context) => {
    for (let n = 0; n < 20; n++) await context.sql('UPDATE events SET tries = 1');
    return swallow(context);
  };
  const [failure] = (await check({ lend: long })).text.split('Tried in');
  expect(failure.match(/UPDATE events/g)).toHaveLength(1);
});

describe('a path may use', () => {
  it('TLS, redirects, cookies and large uploads', async () => {
    const routes: Record<string, Route> = {
      old: ({ response }) => response.writeHead(307, { location: '/lend' }).end(),
      async lend(context) {
        assert.ok(
          (await buffer(context.request)).length > 1e6 && context.request.headers.cookie === 'a=1',
        );
        context.response.setHeader('set-cookie', ['b=2', 'c=3']);
        return swallow(context);
      },
    };
    const api = serve(routes, https.createServer as typeof http.createServer);
    const { failures } = await check({}, { programs: { api } }, async () => {
      const body = new FormData();
      body.set('file', new Blob([Buffer.alloc(1e6)]));
      const { headers } = await fetch('https://api:80/old', {
        method: 'POST',
        body,
        headers: { cookie: 'a=1' },
      });
      assert.deepEqual(headers.getSetCookie(), ['b=2', 'c=3']);
    });
    expect(failures).toEqual([lost]);
  });

  it('node:http with a chunked body, and a second service', async () => {
    const gateway = serve({ lend: async () => (await post()).status });
    const { failures } = await check(
      { lend: swallow },
      { programs: { gateway } },
      () =>
        new Promise((resolve) => {
          const request = http.request(
            'http://gateway/lend',
            { method: 'POST', headers: { expect: '100-continue' } },
            resolve,
          );
          request.on('continue', () => request.write('a', () => request.end('b')));
        }),
    );
    expect(failures).toEqual([lost]);
  });

  it('early hints, whatever their headers contain', async () => {
    const hinted: Route = ({ sql, response }) => {
      response.writeEarlyHints({ link: '</a.png>; rel=preload', 'x-sizes': '/a.png 200w' });
      return takeCopy(sql);
    };
    expect((await check({ lend: hinted }, racesOnly)).failures).toEqual([]);
  });

  it('a service that stores the number of each request', async () => {
    const api = serve({ lend: ({ sql, request }) => logEvent(sql, String(request.headers.id)) }, ((
      listener: http.RequestListener,
    ) => {
      let requests = 0;
      return http.createServer((request, response) => {
        request.headers.id = `req-${++requests}`;
        listener(request, response);
      });
    }) as typeof http.createServer);
    const { failures, text } = await check({}, { programs: { api }, faults: ['reset'] });
    expect([failures, text]).toEqual([[], expect.stringContaining('events.{id, kind}')]);
  });

  it('GraphQL, whose errors have the status 200', async () => {
    const graphql: Route = async ({ sql, response }) => {
      const body = await takeCopy(sql).then(
        () => '{"data":1}',
        () => '{"errors":[{}]}',
      );
      response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync(body));
    };
    const body = JSON.stringify({ query: 'mutation M($id: ID) { a: lend(id: $id) }' });
    const { failures, requests } = await check({ graphql }, {}, () => post('/graphql', { body }));
    expect([failures, requests[0].request]).toEqual([[], 'POST /graphql lend']);
  });

  it('a form that redirects to an error page', async () => {
    const form: Route = async ({ sql, response }) => {
      const location = await takeCopy(sql).then(
        () => '/books',
        () => '/books?error=1',
      );
      response.writeHead(303, { location }).end();
    };
    expect((await check({ lend: form, books: () => 200 })).failures).toEqual([]);
  });

  it('a token that expires soon, and a session that a crash loses', async () => {
    const sessions = new WeakMap();
    const routes: Record<string, Route> = {
      login: ({ pool }) => void sessions.set(pool, Date.now() + 30_000),
      lend: ({ pool, sql }) =>
        Date.now() < sessions.get(pool)
          ? sql('UPDATE books SET views = 1').then(() => takeCopy(sql))
          : 401,
    };
    const run = (accept: string[]) =>
      check(routes, { requests: { accept } }, () => post('/login').then(() => post()));
    // The crash leaves a part of the effect, and no retry shows whether that is completed.
    const accept = ['POST /lend: partial: books.views'];
    expect(await run([])).toMatchObject({ verdict: 'unknown', doubts: accept });
    const { failures, text } = await run(accept);
    expect(failures).toEqual([]);
    expect(text).toContain('retries after a crash are not checked');
  });

  it('withoutFaults, and effects that are named as not compared', async () => {
    const mail = serve({ send: () => 200 });
    const noisy: Route = async ({ sql }) => {
      writeFileSync('/tmp/receipt', '');
      await fetch('http://mail/send', { method: 'POST' });
      await takeCopy(sql);
    };
    const { text, failures } = await check(
      { broken: ({ sql }) => lendOnce(sql), lend: noisy },
      { programs: { mail } },
      ({ withoutFaults }) => withoutFaults(() => post('/broken')).then(() => post()),
    );
    expect(failures).toEqual([]);
    expect(text).toMatch(
      /POST \/broken +skipped: it is sent without faults.*log: files, messages to mail/s,
    );
  });
});

describe('the option', () => {
  it('isSuccess tells a failure from a success', async () => {
    const requests = { isSuccess: ({ body }: { body: string }) => JSON.parse(body).ok !== false };
    expect((await check({ lend: swallow }, { requests })).failures).toEqual([]);
  });

  it('accept takes one id for one cause, whatever the seed is, and keeps its table compared', async () => {
    const logged: Route = ({ sql }) =>
      takeCopy(sql).then(() => logEvent(sql, 'lent').catch(() => 200));
    const slug: Route = () => ({ slug: [...'abcdef'].sort(() => Math.random() - 0.5).join('') });
    const run = (renew: Route, options: object) =>
      check({ slug, lend: logged, renew }, { faults: ['reset'], ...options }, async () => {
        await post(`/lend/${((await (await post('/slug')).json()) as { slug: string }).slug}`);
        await post('/renew');
      });
    const accept = ['POST /lend/*, POST /renew: lost: events'];
    expect((await run(logged, {})).ids).toEqual(accept);
    const twice: Route = ({ sql }) =>
      takeCopy(sql).then(() => logEvent(sql, 'lent').catch(() => logEvent(sql, 'lent')));
    const { ids, text } = await run(twice, { seed: 7, requests: { accept } });
    expect(ids).toEqual(['POST /renew: wrong: events']);
    expect(text).toContain(`Accepted:\n  ${accept}`);
  });

  it('ignore accepts a log that may lose entries', async () => {
    const logged: Route = ({ sql }) =>
      takeCopy(sql).then(() => logEvent(sql, 'lent').catch(() => 200));
    expect((await check({ lend: logged })).failures).toHaveLength(1);
    expect(
      (await check({ lend: logged }, { requests: { ignore: ['public.events'] } })).failures,
    ).toEqual([]);
  });

  it('settleMs waits for an hourly repair', async () => {
    const repair = 'UPDATE books SET copies = 5 - (SELECT count(*) FROM loans) WHERE id = 1';
    const programs = { worker: poll(({ sql }) => sql(repair), 3_600_000) };
    const { failures } = await check(
      { lend: ({ sql }) => lendOnce(sql) },
      { programs, requests: { settleMs: 3_700_000 } },
    );
    expect(failures).toEqual([]);
  });

  it('settleMs is named for a lease, and not for a lost job', async () => {
    const run = (lease: string) => {
      const worker = poll(async ({ sql }) => {
        const take = `UPDATE loans SET at = now() + '${lease}' WHERE at < now() RETURNING id`;
        if (await sql(take)) await sql('DELETE FROM loans; UPDATE books SET views = 1');
      }, 30_000);
      const lend: Route = ({ sql }) => sql('INSERT INTO loans DEFAULT VALUES');
      return check({ lend }, { programs: { worker }, faults: ['reset'] });
    };
    expect((await run('5 min')).text).toMatch(/needs more than requests.settleMs.*to\s+360000/s);
    expect((await run('1 year')).text).not.toContain('requests.settleMs');
  });

  it('a poll that looks the same when it finds work gets faults', async () => {
    const take = 'WITH taken AS (DELETE FROM loans RETURNING id) SELECT count(*)::int FROM taken';
    const worker = poll(async ({ sql }) => {
      if ((await sql(take)).count === 0) return;
      // Only the lost response of the poll can lose the job, because this is repeated until it succeeds.
      const finish = (): unknown => sql('UPDATE books SET views = 1').catch(finish);
      await finish();
    });
    const lend: Route = ({ sql }) => sql('INSERT INTO loans DEFAULT VALUES');
    const { ids } = await check({ lend }, { programs: { worker }, faults: ['reset'] });
    expect(ids).toContain('POST /lend: no-effect: books');
  });

  it('a heartbeat is named, because it gets no faults', async () => {
    const worker = poll(({ sql }) => sql('UPDATE books SET views = views + 1 WHERE id = 2'));
    const { text } = await check({ lend }, { programs: { worker }, faults: ['reset'] });
    expect(text).toMatch(/look like a heartbeat.*:\s+UPDATE books/);
  });

  it('except allows a request that changes too many rows', async () => {
    const options = { ...racesOnly, requests: { except: ['POST /flood'] } };
    expect(
      (await check({ lend, flood }, options, () => post().then(() => post('/flood')))).failures,
    ).toEqual([]);
  });

  it('budgetMs says what is left', async () => {
    const { verdict, doubts, text } = await check({ lend }, { budgetMs: 1 });
    expect([verdict, doubts, text]).toEqual([
      'unknown',
      ['out-of-time'],
      expect.stringContaining('1 untested request left'),
    ]);
  });
});

describe('requests rejects', () => {
  let counter = 0;
  const thrower = () => JSON.parse('');
  it.each<[string, RegExp, ...Parameters<typeof check>]>([
    ['invalid-argument', /needs the option postgres/, {}, { postgres: false }],
    ['invalid-argument', /did you mean ignore/, {}, { requests: { ignored: [] } as never }],
    ['invalid-argument', /a method and a path/, {}, { requests: { except: ['/lend'] } }],
    [
      'invalid-argument',
      /did you mean POST \/lend/,
      { lend },
      { requests: { idempotent: ['POST /lent'] } },
    ],
    [
      'invalid-argument',
      /did you mean books.views/,
      { lend },
      { requests: { ignore: ['books.view'] } },
    ],
    [
      'invalid-argument',
      /isSuccess failed for status 200/,
      { lend },
      { requests: { isSuccess: thrower } },
    ],
    ['invalid-argument', /more than 50,000 rows.*requests.except/s, { lend: flood }],
    [
      'not-deterministic',
      /POST \/lend differs/,
      { lend },
      {},
      () => post('/lend', { body: `${counter++}` }),
    ],
    ['invalid', /the path fails without faults: wrong/, { lend }, {}, () => assert.fail('wrong')],
    [
      'unknown',
      /fails even without faults, with 500.*42P01/s,
      { lend: ({ sql }) => sql('TABLE missing') },
    ],
    ['unknown', /no HTTP\/1 request/, { lend }, {}, () => undefined],
    ['unknown', /skipped: it gets 404/, {}],
    ['unknown', /none of the requested faults/, { lend }, { faults: ['deploy'] }],
    ['unknown', /skipped: it changes no rows/, { lend: ({ sql }) => sql('TABLE books') }],
    ['unknown', /none of its changes are compared/, { lend }, { requests: { ignore: ['books'] } }],
    [
      'unknown',
      /does not end.*except: \['POST \/lend'\]/s,
      { lend: ({ response }) => response.write('a') },
    ],
  ])('as %s: %s', async (verdict, text, routes, options, path) => {
    expect(await check(routes, options, path)).toMatchObject({
      verdict,
      text: expect.stringMatching(text),
    });
  });
});

it('artifacts have a replay file for each finding, and a page with its table and advice', async () => {
  const artifacts = dirname(fileWith('', 'empty'));
  const renew: Route = ({ sql }) => logEvent(sql, 'renewed').catch(() => 200);
  await check({ lend: swallow, renew }, { artifacts, faults: ['reset'] }, () =>
    post().then(() => post('/renew')),
  );
  const [first = ''] = readdirSync(artifacts).filter((name) => name !== 'empty');
  for (const folder of [first, join(first, 'post-renew-no-effect-events')])
    expect(readdirSync(join(artifacts, folder))).toEqual(
      expect.arrayContaining(['replay.json', 'report.html']),
    );
  const events = eventsOfPage(join(artifacts, first, 'report.html'));
  expect(events.findLast(({ kind }) => kind === 'verdict')).toMatchObject({
    table: [
      ['', 'without faults', 'in this run'],
      ['✖ books', '~ id 1: copies 4', 'nothing'],
    ],
    story: expect.arrayContaining([expect.stringContaining('POST /lend: no-effect: books')]),
  });
});

it('a finding is the same with workers, has artifacts, and replays until it is fixed', async () => {
  const require = createRequire(import.meta.url);
  const service = (handler: string) => `
    const pool = new (require(${JSON.stringify(require.resolve('pg'))}).Pool)();
    const take = () => pool.query('UPDATE books SET copies = copies - 1');
    require('http').createServer((_, r) => ${handler}.catch(() => r.writeHead(500)).then(() => r.end()))
      .listen(80);`;
  const file = fileWith(service('take().catch(take)'), 'api.cjs');
  const cwd = dirname(file);
  const options = {
    ...withSchema(schema),
    programs: { api: { file } },
    requests: true,
    out: 'replays',
  };
  writeFileSync(
    join(cwd, 'test.mjs'),
    `import { simulate } from ${JSON.stringify(require.resolve('dsys/sim'))};
    await simulate(${JSON.stringify(options)}, () => fetch('http://api/lend', { method: 'POST' }));`,
  );
  const node = (args: string[], variables = {}) =>
    new Promise<string>((resolve) => {
      const env = { PATH: process.env.PATH, DSYS_HOME: cwd, ...variables };
      execFile(process.execPath, args, { cwd, env }, (_, stdout, stderr) =>
        resolve(stdout + stderr),
      );
    });
  expect(await node(['test.mjs'], { DSYS_WORKERS: '2' })).toBe(await node(['test.mjs']));
  await node(['test.mjs'], { DSYS_ARTIFACTS: 'kept' });
  expect(readFileSync(join(cwd, 'kept/simulate/failure.txt'), 'utf8')).toContain('copies 3');
  const [saved] = readdirSync(join(cwd, 'replays'));
  const replay = async () =>
    JSON.parse(
      await node([require.resolve('../../../bin/dsys.js'), 'replay', `replays/${saved}`, '--json']),
    );
  expect(await replay()).toMatchObject({ verdict: 'fails-as-before', isSameRun: true });
  writeFileSync(
    file,
    service("pool.query('UPDATE books SET views = 1').then(() => take().catch(take))"),
  );
  expect(await replay()).toMatchObject({ verdict: 'fails-as-before', isSameRun: false });
  writeFileSync(file, service('take()'));
  expect(await replay()).toMatchObject({ verdict: 'passes' });
});
