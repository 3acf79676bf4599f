// Which errors a fault excuses, what a pass says about them, and that servers must recover.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, mkdirSync, unlinkSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { createRequire } from 'node:module';
import net from 'node:net';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { type Program, simulate } from '../../../src/simulation/programs/simulate.ts';
import { countUndecided, failure, out } from './outcomes.ts';

const ignore = (): void => undefined;
const respond: http.RequestListener = (_, response) => response.end('hello');
const web: Program = () => http.createServer(respond).listen(80);
const get = (url = 'http://web', signal?: AbortSignal) =>
  fetch(url, signal && { signal }).then((response) => response.text());

function fileWith(name: string, source: string): string {
  const path = join(out, name);
  mkdirSync(join(path, '..'), { recursive: true });
  writeFileSync(path, source);
  return path;
}

const driver = createRequire(import.meta.url)(
  fileWith(
    'node_modules/driver/index.js',
    `exports.connect = () => {
      let fail = () => {};
      const socket = require('node:net').connect(80, 'web').on('error', () => {});
      socket.on('close', () => setImmediate(() => fail(new Error('Connection terminated'))));
      return () => new Promise((resolve, reject) => {
        if (socket.destroyed) throw new Error('The client is closed');
        fail = reject;
        socket.once('data', resolve).write('GET / HTTP/1.1\\r\\nHost: web\\r\\n\\r\\n');
      });
    };`,
  ),
);

describe('a fault excuses', () => {
  const resets = {
    seeds: 25,
    faults: ['reset', 'refuse', 'crash', 'slice'],
    programs: { web },
  } as const;
  const delays = { seeds: 25, faults: ['delay', 'split', 'pause'], programs: { web } } as const;

  test('an error with which a driver has replaced that of its socket', async () => {
    // Every refusal is excused too, so no run with that fault reaches a verdict.
    const { message } = await failure(resets, () => driver.connect()());
    expect(message).toMatch(/^some of the requested faults never took effect .*\(refuse\)/);
  });

  test.each<[string, Program]>([
    [
      'a call that a driver rejects long after its connection broke',
      async ({ sleep }) => {
        const query = driver.connect();
        await query().catch(ignore);
        for (const _ of [1, 2, 3, 4, 5]) await sleep(100);
        await query();
      },
    ],
    ['the reset of one of two new connections', () => Promise.all([get(), get()])],
    [
      'an error in a property other than cause',
      () => get().catch((parent) => Promise.reject(Object.assign(new Error('no'), { parent }))),
    ],
    [
      'an error of the program that replaces it',
      async () => {
        try {
          await get();
        } catch (error) {
          if (error instanceof Error) throw new Error('the service is down');
        }
      },
    ],
    [
      'giving up after the last attempt and its wait',
      async ({ sleep }) => {
        for (const _ of [1]) {
          if (await get().catch(ignore)) return;
          await sleep(100);
        }
        throw new Error('gave up');
      },
    ],
    [
      'an error that is thrown only after other work',
      async ({ sleep }) => {
        let stored: unknown;
        http
          .get('http://web', (response) => response.resume())
          .on('error', (error) => (stored = error));
        for (const _ of [1, 2, 3, 4, 5]) await sleep(100);
        if (stored) throw stored;
      },
    ],
  ])('%s', async (_, program) => {
    expect(await countUndecided(resets, program)).toBeGreaterThan(0);
  });

  test.each<[string, Program]>([
    ['the timeout of a signal', () => get('http://web', AbortSignal.timeout(200))],
    [
      'a timeout in a race',
      ({ sleep }) =>
        Promise.race([
          get(),
          sleep(200).then(() => {
            throw new Error('too slow');
          }),
        ]),
    ],
  ])('%s', async (_, program) => {
    expect(await countUndecided(delays, program)).toBeGreaterThan(0);
  });

  test('a timeout of the test, if the fault has delayed a server behind its server', async () => {
    const proxy: Program = () =>
      http.createServer((_, response) => void get().then(() => response.end())).listen(80);
    const programs = { web, proxy };
    const undecided = await countUndecided({ seeds: 60, programs }, async () => {
      await once(http.get('http://proxy', { signal: AbortSignal.timeout(200) }), 'response');
    });
    expect(undecided).toBeGreaterThan(0);
  });

  test('an exit after a graceful shutdown', async () => {
    const source = `const http = require('node:http');
      const server = http.createServer().listen(80);
      const shutDown = () => server.close(() => setTimeout(() => setTimeout(process.exit, 9, 1), 9));
      const poll = () => http.get('http://web', (response) => response.resume()).on('error', shutDown);
      setInterval(poll, 100);`;
    const programs = { web, api: { file: fileWith('graceful.cjs', source) } };
    const { details } = await failure({ ...resets, programs }, ({ sleep }) => sleep(500));
    expect(details).toMatchObject({ verdict: 'unknown', excused: [{ program: 'api' }] });
  });
});

describe('no fault excuses', () => {
  const options = { faults: ['reset'], programs: { web } } as const;

  test.each<[string, Program, RegExp]>([
    ['a retry on the wrong port', () => get().catch(() => get('http://web:81')), /ECONNREFUSED/],
    ['a missing file', ({ dir }) => get().catch(() => unlinkSync(`${dir}/a`)), /ENOENT/],
    [
      'a port that its handler cannot get',
      () => get().catch(() => [1, 2].map(() => net.createServer().listen(80))),
      /EADDRINUSE/,
    ],
    [
      'an error of the program beside that of the fault',
      () =>
        get().catch((error) => Promise.reject(new AggregateError([error, new Error()], 'both'))),
      /both/,
    ],
    ['an assertion about its error', () => get().catch(assert.ifError), /ifError/],
    [
      'a misuse of Node.js',
      () => get().catch(() => net.createServer().listen(80).listen(81)),
      /more than once/,
    ],
    [
      'a check, and the user learns how to report a fault',
      async () => {
        if (!(await get().catch(ignore))) throw new Error('no response');
      },
      /✖ test +no response.*give it the original error as its `cause`/s,
    ],
    [
      'a check that throws a variable',
      async () => {
        if (await get().catch(ignore)) return;
        const error = new Error('no response');
        throw error;
      },
      /no response/,
    ],
  ])('%s', async (_, program, expected) => {
    expect((await failure(options, program)).message).toMatch(expected);
  });

  test('an error that is named like a timeout', async () => {
    class SessionTimeout extends Error {}
    const app: Program = async (world) => {
      web(world);
      const before = Date.now();
      await world.sleep(100);
      await new Promise((resolve, reject) =>
        Date.now() < before ? reject(new SessionTimeout('corrupt')) : resolve(null),
      );
    };
    expect((await failure({ faults: ['skew'], programs: { app } })).message).toMatch(/corrupt/);
  });

  test('the timeout of a retry that the server never answers', async () => {
    const stuck: Program = () => {
      let requests = 0;
      http.createServer((_, response) => ++requests === 1 && response.end()).listen(80);
    };
    const ask = () => get('http://stuck', AbortSignal.timeout(5000));
    const { cause } = await failure({ faults: ['reset'], programs: { stuck } }, () =>
      ask().catch(ask),
    );
    expect(cause.name).toBe('TimeoutError');
  });

  test('a connection that the server itself has reset after heal', async () => {
    const fragile: Program = ({ starts }) =>
      http
        .createServer(({ socket }, response) => (starts > 1 ? socket.destroy() : response.end()))
        .listen(80);
    const { details } = await failure(
      { faults: ['crash'], programs: { fragile } },
      async ({ heal }) => {
        await get('http://fragile').catch(ignore);
        await heal();
        await get('http://fragile');
      },
    );
    expect(details.verdict).toBe('invalid');
  });

  test('an assertion that a server answers with 500, without a log', async () => {
    const api: Program = () =>
      http
        .createServer(async (_, response) => {
          const text = await get().catch(ignore);
          try {
            assert.ok(text, 'lost');
            response.end();
          } catch {
            response.writeHead(500).end();
          }
        })
        .listen(80);
    const ask = () => get('http://api').catch(ignore);
    expect((await failure({ ...options, programs: { web, api } }, ask)).message).toMatch(
      /✖ api +lost/,
    );
  });

  test.each([
    [
      'a mistake that is logged before an exit',
      `await fetch('http://web').catch((error) => {
        try { error.response.status; } catch (bug) { console.error(bug); process.exit(1); }
      });`,
      /exited with code 1: Cannot read properties/,
    ],
    [
      'a promise that never settles',
      `await new Promise((resolve) => fetch('http://web').then(resolve, () => {}));`,
      /exited with code 13/,
    ],
  ])('%s', async (name, source, expected) => {
    const programs = { web, job: { file: fileWith(`${name}.mjs`, source) } };
    expect((await failure({ ...options, programs })).message).toMatch(expected);
  });

  test('an exit a minute after the failure', async () => {
    const source = `let hasFailed = false;
      fetch('http://web').catch(() => { hasFailed = true; });
      setTimeout(() => hasFailed && process.exit(1), 60_000);`;
    const programs = { web, job: { file: fileWith('late-exit.cjs', source) } };
    expect((await failure({ ...options, programs })).message).toMatch(/exited with code 1/);
  });

  test('two programs that go on making each other exit', async () => {
    const peer =
      (other: string): Program =>
      async ({ sleep }) => {
        net.createServer((socket) => socket.on('error', ignore).resume()).listen(80);
        await sleep(100);
        net.connect(80, other).end();
      };
    const programs = { a: peer('b'), b: peer('a') };
    // After these crashes, each of them starts while the other one is down.
    const { message } = await failure({ faults: [], programs }, async ({ crash, sleep }) => {
      await sleep(1000);
      await crash('a');
      await sleep(200);
      await crash('b');
      await sleep(40_000);
    });
    expect(message).toMatch(/ECONNREFUSED/);
  });

  test('a lock that is still held after heal', async () => {
    const holder: Program = async ({ connect, crash, starts, sleep }) => {
      if (starts === 1) await crash();
      await (await connect()).lock('job');
      await sleep(60_000);
    };
    const { message } = await failure({ faults: [], programs: { holder } }, async (world) => {
      await world.sleep(3000);
      await world.heal();
      await (await world.connect()).lock('job', { waitMs: 500 });
    });
    expect(message).toMatch(/✖ test .*lock/);
  });

  test('an assertion that a program only passes to console.error', async () => {
    const job: Program = () =>
      void get()
        .catch(() => assert.fail('lost'))
        .catch(console.error);
    const { message } = await failure({ ...options, programs: { web, job } }, ({ sleep }) =>
      sleep(99),
    );
    expect(message).toMatch(/✖ job +lost/);
  });
});

test('a program may catch and log an assertion in order to try again', async () => {
  const { undecided } = await simulate({ seeds: 20, programs: { web } }, async ({ sleep }) => {
    for (;;)
      try {
        return assert.equal(await get().catch(ignore), 'hello');
      } catch (error) {
        console.error(error);
        await sleep(100);
      }
  });
  expect(undecided).toBe(0);
});

describe('after the faults', () => {
  const crashes = { seeds: 20, faults: ['crash'] } as const;
  const locking =
    (onLock: Program): Program =>
    async (world) => {
      if (existsSync(`${world.dir}/lock`) && (await onLock(world)) !== 'unlocked') return;
      writeFileSync(`${world.dir}/lock`, '');
      web(world);
    };
  const healing: Program = async ({ heal }) => {
    await get().catch(ignore);
    await heal();
    await get();
  };

  test.each<[string, Program, Program]>([
    ['waits for ever', () => new Promise(ignore), healing],
    ['returns', ignore, healing],
    [
      'waits for ever, and the test ends first',
      () => new Promise(ignore),
      () => get().catch(ignore),
    ],
    ['waits for ever, and the run is undecided', () => new Promise(ignore), () => get()],
  ])('a server fails that finds its old lock and %s', async (_, onLock, program) => {
    const { message } = await failure({ ...crashes, programs: { web: locking(onLock) } }, program);
    expect(message).toMatch(/^seed \d+: web does not listen on port 80 /);
  });

  test('a server must restart even if it gets no request before the faults end', async () => {
    const idle: Program = async ({ sleep, heal }) => {
      await sleep(500);
      await heal();
      await get();
    };
    const onlyOnce: Program = (world) => world.starts === 1 && web(world);
    const { message } = await failure({ seeds: 20, programs: { web: onlyOnce } }, idle);
    expect(message).toMatch(/^seed \d+: web does not listen on port 80 /);
    expect(message).toContain('crashes after it listens on port 80');
    const { evidence } = await simulate({ out, ...crashes, programs: { web } }, idle);
    expect(evidence.faults?.effective.crash).toBeGreaterThan(10);
  });

  test('a server fails that opens only one of its two ports again', async () => {
    const half: Program = (world) => [
      web(world),
      world.starts === 1 && net.createServer().listen(81),
    ];
    const { message } = await failure({ ...crashes, programs: { web: half } }, healing);
    expect(message).toMatch(/^seed \d+: web does not listen on port 81 /);
  });

  const tolerant: Program = async ({ sleep }) => {
    await get().catch(ignore);
    await sleep(1000);
  };

  test.each<[string, Program, RegExp]>([
    [
      'comes back on its loopback address only',
      ({ starts }) => http.createServer(respond).listen(80, starts > 1 ? '127.0.0.1' : '::'),
      /accepts only its own connections on port 80 /,
    ],
    [
      'closes its port again',
      ({ starts }) => {
        const server = http.createServer(respond).listen(80, () => starts > 1 && server.close());
      },
      /does not listen on port 80 /,
    ],
    [
      'forgets a port in the range from which the system chooses',
      (world) => [web(world), world.starts === 1 && net.createServer().listen(50_051)],
      /does not listen on port 50051 /,
    ],
  ])('a server fails that %s', async (_, program, expected) => {
    const { message } = await failure({ ...crashes, programs: { web: program } }, tolerant);
    expect(message).toMatch(expected);
  });

  test('a server may close after it has come back and done its work', async () => {
    const twice: Program = ({ starts }) => {
      const server = http.createServer((_, response) => {
        response.end();
        if (starts > 1) server.close();
      });
      server.listen(80);
    };
    const { evidence } = await simulate({ ...crashes, programs: { web: twice } }, async (world) => {
      await get().catch(ignore);
      await world.heal();
      await get().catch(ignore);
    });
    expect(evidence.faults?.effective.crash).toBeGreaterThan(0);
  });

  test('a replica fails that stays down while another one starts late', async () => {
    const late: Program = (world) => world.sleep(100).then(() => web(world));
    const programs = { web: locking(ignore), late };
    const { message } = await failure({ ...crashes, programs }, tolerant);
    expect(message).toMatch(/^seed \d+: web does not listen on port 80 /);
  });

  test('a server fails that exits with 0 because it could not reach another one at its start', async () => {
    const start = `fetch('http://web').then(() => require('node:net').createServer().listen(80))`;
    const options = (name: string, handler: string) => {
      const file = fileWith(name, `${start}.catch(${handler});`);
      return { seeds: 20, faults: ['refuse'], programs: { web, api: { file } } } as const;
    };
    const { message } = await failure(options('gives-up.cjs', 'console.error'), tolerant);
    expect(message).toMatch(/^seed \d+: api exited with code 0 after a failure/);
    const restarted = await simulate(options('restarts.cjs', '() => process.exit(1)'), tolerant);
    expect(restarted.excusedCrashes).toBeGreaterThan(0);
  });

  test('heal waits for a server that has stopped listening in order to exit', async () => {
    const source = `const http = require('node:http');
      const server = http.createServer((_, response) => response.end()).listen(80);
      http.get('http://web', (response) => response.resume()).on('error', () => {
        server.close();
        setTimeout(() => process.exit(1), 5000);
      });`;
    const programs = { web, api: { file: fileWith('drains.cjs', source) } };
    const result = await simulate(
      { seeds: 15, faults: ['reset'], programs, expectedErrors: ['exit code 1'] },
      async ({ heal, sleep }) => {
        await sleep(50);
        await heal();
        await get('http://api');
      },
    );
    expect(result.undecided).toBe(0);
    expect(result.excusedCrashes).toBeGreaterThan(0);
  });

  test('a server may take longer than half a minute to recover', async () => {
    const slow = locking(({ sleep }) => sleep(90_000).then(() => 'unlocked'));
    const { evidence } = await simulate({ ...crashes, programs: { web: slow } }, healing);
    expect(evidence.faults?.effective.crash).toBeGreaterThan(0);
  });

  test('a server for one request may find that its work is done', async () => {
    const single: Program = ({ dir }) => {
      if (existsSync(`${dir}/done`)) return;
      const server = http.createServer((_, response) => {
        writeFileSync(`${dir}/done`, '');
        response.end();
        server.close();
      });
      server.listen(80);
    };
    const { evidence } = await simulate({ ...crashes, programs: { web: single } }, () =>
      get().catch(ignore),
    );
    expect(evidence.faults?.effective.crash).toBeGreaterThan(0);
  });

  test('a leader may come back as the standby of the program that has taken over', async () => {
    const a: Program = (world) => world.starts === 1 && web(world);
    const b: Program = (world) => world.sleep(100).then(() => web(world));
    await simulate({ seeds: 1, faults: [], programs: { a, b } }, async ({ crash, heal, sleep }) => {
      await sleep(10);
      await crash('a');
      await heal();
      assert.equal(await get('http://b'), 'hello');
    });
  });

  test('the time until a hang begins again', async () => {
    const { evidence } = await simulate(
      { seeds: 30, faults: ['refuse'], timeMs: 2500, programs: { web } },
      async ({ sleep }) => {
        for (let done = 0; done < 2; done = (await get().catch(ignore)) ? done + 1 : 0)
          for (const _ of [1, 2]) await sleep(500);
      },
    );
    expect(evidence.faults?.effective.refuse).toBeGreaterThan(0);
  });
});

describe('a pass', () => {
  const options = { seeds: 20, faults: ['reset'] } as const;

  test('says what was excused, and nothing if nothing was', async () => {
    const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    const job: Program = () => get();
    const result = await simulate({ ...options, programs: { web, job } }, async ({ finished }) => {
      await get();
      await finished();
    });
    const clean = await simulate({ ...options, programs: { web } }, () => get().catch(ignore));
    const lines = write.mock.calls.map(([line]) => line);
    write.mockRestore();
    expect(Math.min(result.undecided, result.excusedCrashes)).toBeGreaterThan(0);
    expect(result.mostCommonCause).toMatch(/^"fetch failed: .*" in \w+, \d+ times, after reset$/);
    expect(clean).toMatchObject({ excusedCrashes: 0, mostCommonCause: null });
    expect(lines.filter((line) => String(line).startsWith('simulate passed'))).toEqual([
      `simulate passed with ${result.undecided} of 20 runs undecided and ${result.excusedCrashes} ` +
        'excused crashes:\n',
    ]);
    expect(lines.join('')).toContain(result.mostCommonCause);
  });

  test('needs the situations of sometimes in runs with a verdict', async () => {
    const { message } = await failure({ seeds: 20, programs: { web } }, async ({ sometimes }) => {
      const request = get();
      sometimes('a request fails', (await request.catch(ignore)) === undefined);
      await request;
    });
    expect(message).toMatch(/seeds reached: "a request fails" \(\d+ undecided runs do not count\)/);
  });
});

test('an exit later in a start that a fault has hit is excused, if the next start works', async () => {
  const starting = (name: string, atRestart: string) => {
    const source = `import fs from 'node:fs'; import http from 'node:http';
      const mark = process.env.DSYS_DIR + '/failed';
      if (fs.existsSync(mark)) { ${atRestart} }
      const created = await fetch('http://web/create').catch(() => null);
      while (!(await fetch('http://web/read').catch(() => null)));
      if (!created) { fs.writeFileSync(mark, ''); process.exit(1); }
      http.createServer().listen(80);`;
    const programs = { web, app: { file: fileWith(name, source) } };
    return { out, seeds: 8, faults: ['reset'], programs } as const;
  };
  const { details } = await failure(starting('again.mjs', ''));
  expect(details).toMatchObject({ verdict: 'unknown', excused: [{ program: 'app' }] });
  await simulate({ ...starting('again.mjs', ''), expectedErrors: ['exit code 1'] });
  const { message } = await failure(starting('never.mjs', 'process.exit(0)'));
  expect(message).toContain('app does not start after the faults');
});
