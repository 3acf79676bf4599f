// Programs on the simulated network: what each fault looks like to them, and what a user is told.

import assert from 'node:assert/strict';
import dns from 'node:dns';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import net, { type AddressInfo } from 'node:net';
import os from 'node:os';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type Program, simulate, type World } from '../../../src/simulation/programs/simulate.ts';
import { failure, outcomes } from './outcomes.ts';

const ignore = (): void => undefined;
const codeOf = (error: NodeJS.ErrnoException) =>
  Object(error.cause).code ?? error.code ?? error.name;

describe('a request and its response', () => {
  const seen = { received: '', ending: '' };
  const setup = () => Object.assign(seen, { received: '', ending: '' });
  const server: Program = () =>
    net
      .createServer((socket) => {
        socket.on('data', (data) => {
          seen.received += data;
          if (seen.received === 'ping') socket.end('pong');
        });
        socket.on('error', ({ code }: NodeJS.ErrnoException) =>
          Object.assign(seen, { ending: code }),
        );
      })
      .listen(80);

  /** The pieces that the client has read, and how its connection ended. */
  async function ask(): Promise<{ pieces: string[]; ending: string; ms: number }> {
    const pieces: string[] = [];
    const socket = net.connect(80, 'server').on('data', (data) => pieces.push(String(data)));
    socket.write('ping');
    const ending = await once(socket, 'end').then(() => 'end', codeOf);
    return { pieces, ending, ms: performance.now() };
  }

  const seenWith = (fault: string, show: (asked: Awaited<ReturnType<typeof ask>>) => unknown) =>
    outcomes({ seeds: 80, faults: [fault as never], setup, programs: { server } }, async () =>
      show(await ask()),
    );

  test('reset: either side gets only a prefix', async () => {
    const all = await seenWith(
      'reset',
      ({ pieces, ending }) => `${seen.received}|${pieces.join('')}|${ending}`,
    );
    expect(all).toEqual(
      expect.arrayContaining([
        '||ECONNRESET',
        'pi||ECONNRESET',
        'ping||ECONNRESET',
        'ping|po|ECONNRESET',
      ]),
    );
    for (const each of all) expect(each).toMatch(/^(p?|pin?|ping\|(p?|pon?|pong))\|+\w+$/);
  });

  test('lose: a request can take effect without a response', async () => {
    expect(await seenWith('lose', ({ pieces }) => `${seen.received}|${pieces}`)).toEqual([
      'ping|',
      'ping|pong',
      '|',
    ]);
  });

  test('slice: the same bytes arrive in several pieces', async () => {
    const all = await seenWith('slice', ({ pieces }) => pieces.join(' '));
    expect(all).toContain('p o n g');
    expect(new Set(all.map((each) => each.replaceAll(' ', '')))).toEqual(new Set(['pong']));
  });

  test.each(['delay', 'split', 'slow'])('%s: everything arrives, but late', async (fault) => {
    // Linux gives up connecting after 127 s, which the longest splits outlast.
    const all = await seenWith(fault, ({ pieces, ending, ms }) =>
      ending === 'ETIMEDOUT' && ms >= 127_000
        ? 'gave up'
        : `${pieces} ${ms > 30 ? 'late' : 'soon'}`,
    );
    expect(all.filter((each) => !/^(pong|gave up)/.test(each))).toEqual([]);
    expect(all).toContain('pong late');
  });

  test('refuse: new connections are refused, and open ones are reset', async () => {
    expect(await seenWith('refuse', ({ ending }) => ending)).toEqual([
      'ECONNREFUSED',
      'ECONNRESET',
      'end',
    ]);
  });

  test('half-open: one side is reset, and the other learns that only later', async () => {
    const all = await seenWith(
      'half-open',
      ({ ending, ms }) => `${seen.ending} ${ending} ${ms > 30}`,
    );
    expect(all).toContain('ECONNRESET ECONNRESET true');
  });

  test('crash: a connection is refused, or closes before or after the response', async () => {
    const all = await seenWith(
      'crash',
      ({ pieces, ending }) => `${seen.received}|${pieces}|${ending}`,
    );
    expect(all).toEqual(['ping|pong|end', 'ping||end', '||ECONNREFUSED']);
  });
});

describe('a payment over HTTP', () => {
  function payment(hasKey: boolean) {
    const charges: unknown[] = [];
    const payments: Program = () =>
      http
        .createServer(({ headers: { key } }, response) => {
          if (!hasKey || !charges.includes(key)) charges.push(key);
          response.end();
        })
        .listen(8080);
    const checkout: Program = async ({ sleep }) => {
      const request = { method: 'POST', headers: { key: 'a' } };
      while (!(await fetch('http://payments:8080/charge', request).catch(ignore))?.ok)
        await sleep(100);
      assert.ok(charges.length === 1, 'charged twice');
    };
    return [{ setup: () => charges.splice(0), programs: { payments } }, checkout] as const;
  }

  test('is charged twice after one fault, which is told with the line of the test', async () => {
    const [options, checkout] = payment(false);
    const { details } = await failure({ ...options, faults: ['lose', 'reset'] }, checkout);
    expect(details.story.filter((line: string) => line.includes(' ! '))).toEqual([
      expect.stringMatching(
        /test +POST \/charge → response lost, connection reset \(test\/.*network.*:\d+\)$/,
      ),
    ]);
    const alone = await failure(
      { ...options, faults: ['lose', 'reset'], seed: details.seed },
      checkout,
    );
    expect(alone.details.story).toEqual(details.story);
  });

  test('is charged once with a key, under every fault that a network has', async () => {
    const { evidence, undecided } = await simulate(...payment(true));
    expect(undecided).toBe(0);
    expect(Object.keys(evidence.faults?.effective ?? {}).sort()).toEqual(
      [...(evidence.faults?.requested ?? [])].sort(),
    );
    expect(evidence.faults?.requested).not.toContain('kill');
  });
});

const web: Program = () => http.createServer((_, response) => response.end('hello')).listen(80);
const once1 = { seeds: 1, faults: [] } as const;

test('each program is a host, and nothing else can be reached', async () => {
  const local: Program = () => http.createServer().listen(80, 'localhost');
  await simulate({ ...once1, programs: { Web: web, local } }, async () => {
    const get = (url: string) => fetch(url).then((response) => response.text(), codeOf);
    const { address } = await dns.promises.lookup('web');
    assert.equal(os.hostname(), 'test');
    assert.deepEqual(await dns.promises.resolve4('web'), [address]);
    assert.deepEqual(
      await Promise.all(
        ['web', address, 'localhost', 'local', 'nowhere.invalid', '192.0.2.1'].map((host) =>
          get(`http://${host}`),
        ),
      ),
      ['hello', 'hello', 'ECONNREFUSED', 'ECONNREFUSED', 'ENOTFOUND', 'ENETUNREACH'],
    );
  });
});

test('a server that listens only on localhost is named as the reason', async () => {
  const api: Program = () => http.createServer().listen(80, '127.0.0.1');
  const { message } = await failure({ programs: { api } }, () => fetch('http://api'));
  expect(message).toMatch(/connect to api:80 → ECONNREFUSED, because it listens only on 127.0.0.1/);
});

test('a real server is out of reach, and so is a real connection to it', async () => {
  let connections = 0;
  let bytes = 0;
  const real = net.createServer((socket) => {
    connections += 1;
    socket.on('data', ({ length }) => (bytes += length)).on('end', () => real.emit('done'));
  });
  await once(real.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void real.close());
  const { port } = real.address() as AddressInfo;
  const twoAddresses: net.LookupFunction = (_, { all }, done) =>
    all
      ? done(
          null,
          ['127.0.0.2', '127.0.0.1'].map((address) => ({ address, family: 4 })),
        )
      : done(null, '127.0.0.1', 4);
  const attempts = [
    () => net.connect(port, '127.0.0.1'),
    () => net.connect({ port, host: 'any', lookup: twoAddresses, autoSelectFamily: true }),
    () => tls.connect(port, '127.0.0.1'),
    () => https.get(`https://127.0.0.1:${port}`),
  ];
  await simulate(once1, async ({ sleep }) => {
    for (const attempt of attempts)
      assert.equal((await once(attempt(), 'error'))[0].code, 'ECONNREFUSED');
    await sleep(1);
  });
  const early = net.connect(port, '127.0.0.1');
  await once(early, 'connect');
  expect((await failure({}, () => early.write('a'))).message).toMatch(/^a connection from before/);
  expect((await failure({}, () => http2.connect(`http://127.0.0.1:${port}`))).code).toBe(
    'not-simulated',
  );
  early.destroy();
  await once(real, 'done');
  expect([connections, bytes]).toEqual([1, 0]);
});

test('https needs no certificate', async () => {
  const secure: Program = () =>
    https
      .createServer(({ socket }, response) => response.end(`${'encrypted' in socket}`))
      .listen(443);
  await simulate({ ...once1, programs: { secure } }, async () => {
    assert.equal(await text((await once(https.get('https://secure'), 'response'))[0]), 'true');
    assert.equal(await (await fetch('https://secure')).text(), 'true');
  });
});

test('the timeouts of fetch and of a server, and its Date, follow simulated time', async () => {
  const silent: Program = () => http.createServer(ignore).listen(80);
  await simulate({ ...once1, programs: { silent, web } }, async () => {
    const seconds = () => Math.round(performance.now() / 1000);
    const slow = net.connect(80, 'web');
    slow.write('GET / HT');
    assert.deepEqual([(await text(slow)).slice(9, 12), seconds()], ['408', 90]);
    assert.deepEqual(
      [await fetch('http://silent').catch(codeOf), seconds()],
      ['UND_ERR_HEADERS_TIMEOUT', 390],
    );
    const date = (await fetch('http://web')).headers.get('date');
    assert.ok(Math.abs(Date.parse(String(date)) - Date.now()) < 2000);
  });
});

test('a program that has returned keeps listening, can crash, and listens again after heal', async () => {
  const slowStart: Program = async (world) => world.sleep(2000).then(() => web(world));
  await simulate({ ...once1, strict: true, programs: { web: slowStart } }, async (world: World) => {
    await world.finished();
    await (await fetch('http://web')).text();
    await world.crash('web');
    await world.sleep(20);
    assert.equal(await fetch('http://web').catch(codeOf), 'ECONNREFUSED');
    await world.heal();
    assert.equal((await fetch('http://web')).status, 200);
  });
});

test('an uncaught error of a connection restarts a program, unless the test is strict', async () => {
  const client: Program = async () => (await fetch('http://web')).text();
  const options = { seeds: 20, faults: ['reset'], programs: { web, client } } as const;
  expect((await simulate(options)).undecided).toBe(0);
  expect((await failure({ ...options, strict: true })).message).toMatch(
    /^seed \d+: (fetch failed|terminated)/,
  );
});

test('a split explains the reset from a peer whose keep-alive has given up during it', async () => {
  const accept = (socket: net.Socket) =>
    socket
      .setKeepAlive(true, 1000)
      .on('error', ignore)
      .once('data', () => socket.end());
  const server: Program = () => net.createServer(accept).listen(80);
  const client: Program = ({ sleep }) => {
    const socket = net.connect(80, 'server').resume();
    socket.write('ping');
    return Promise.race([once(socket, 'close'), sleep(60_000)]);
  };
  const result = await simulate({ faults: ['split'], programs: { server, client } });
  expect(result.mostCommonCause).toMatch(/^"read ECONNRESET" in client, .* after split$/);
});

test('a port in use and an unknown host are failures, also after a fault', async () => {
  const twice: Program = (world) => [web(world), web(world)];
  expect((await failure({ programs: { twice } }, ({ sleep }) => sleep(9))).message).toMatch(
    /EADDRINUSE/,
  );
  const { cause, message } = await failure({ programs: { web } }, () =>
    fetch('http://web').catch(() => fetch('http://typo')),
  );
  expect(codeOf(cause)).toBe('ENOTFOUND');
  expect(message).toMatch(/✖ test +fetch failed: getaddrinfo ENOTFOUND typo/);
});

test('a hang names the request and the line that wait', async () => {
  const silent: Program = () => http.createServer(ignore).listen(80);
  const { message } = await failure({ programs: { silent } }, async () => {
    await once(http.get('http://silent/slow'), 'response');
  });
  expect(message).toMatch(/still waits for `GET \/slow` \(test\/.*\n.*test +is waiting \(test\//);
});

test('a hang names the program that has not finished', async () => {
  const stuck: Program = () => new Promise(ignore);
  const { details } = await failure({ programs: { web, stuck } });
  expect(details.story.filter((line: string) => line.includes('has finished'))).toEqual([
    expect.stringContaining('still waits until stuck has finished'),
  ]);
});

test('an endless loop of messages or of reconnects is named', async () => {
  const echo: Program = () => net.createServer((socket) => socket.pipe(socket)).listen(80);
  const echoes = await failure({ seeds: 1, timeMs: 2000, programs: { echo } }, async () => {
    const socket = net.connect(80, 'echo');
    socket.pipe(socket).write('a');
    await once(socket, 'close');
  });
  expect(echoes.message).toMatch(/has not ended.*it keeps repeating: \w+ sends data to /);
  const reconnects = await failure({ seeds: 1, timeMs: 2000 }, async () => {
    for (;;) await once(net.connect(81), 'error');
  });
  expect(reconnects.message).toMatch(/it keeps repeating: test connect to test:81 → ECONNREFUSED/);
});

test('a connection of an earlier run is refused', async () => {
  let kept: net.Socket | undefined;
  const { message } = await failure({ faults: [], programs: { web } }, async ({ sleep }) => {
    kept ??= net.connect(80, 'web');
    kept.write('G');
    await sleep(50);
  });
  expect(message).toMatch(
    /^a connection of another program, run or start is not simulated, at test\//,
  );
});

test('each fetch is shown with its own line, on a new connection and on a reused one', async () => {
  const api = () => http.createServer((_, response) => response.end()).listen(80);
  const { details } = await failure({ seed: 0, programs: { api } }, async ({ sleep }) => {
    await sleep(10);
    await fetch('http://api/new', { method: 'POST', body: 'x' });
    await sleep(10);
    await fetch('http://api/reused');
    assert.fail('show the run');
  });
  const source = readFileSync(import.meta.filename, 'utf8').split('\n');
  const shown = [...details.story.join('\n').matchAll(/(\/\w+) → 200 \(.*:(\d+):\d+\)/g)];
  expect(shown.map(([, path]) => path)).toEqual(['/new', '/reused']);
  for (const [, path, line] of shown)
    expect(source[Number(line) - 1]).toContain(`http://api${path}`);
});

test('heal also ends the latency of a connection that is being opened', async () => {
  const programs = { echo: () => net.createServer((socket) => socket.resume()).listen(80) };
  const seen = await outcomes({ programs, faults: ['slow'] }, async ({ sleep, heal }) => {
    const socket = net.connect(80, 'echo');
    // The timer makes the search try latencies of several seconds.
    void sleep(30_000);
    await sleep(20);
    const wasOpening = socket.connecting;
    await heal();
    await sleep(10);
    return `${wasOpening} ${socket.connecting}`;
  });
  expect(seen).toEqual(['false false', 'true false']);
});
