// `dsys run --requests` reaches no server that it has not started, leaves nothing behind, and refuses a path
// from which nothing can be learned.

import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { searchDepot } from './depot.ts';
import { office } from './office.ts';
import { createPlace, listWords, posts, run, schema, search, shop, start } from './shop.ts';

/** Counts the connections to a server that dsys has not started, at a port or a Unix socket. */
async function listen(path?: string) {
  const server = createServer((socket) => {
    outside.connections += 1;
    socket.on('error', () => undefined).end();
  }).unref();
  await once(path ? server.listen(path) : server.listen(0, '127.0.0.1'), 'listening');
  const outside = {
    connections: 0,
    address: path ?? String((server.address() as AddressInfo).port),
  };
  return outside;
}

describe.concurrent('a server that dsys has not started', () => {
  it.each(['port', 'socket'])('is refused at a %s, and named', async (kind) => {
    const outside = await listen(kind === 'port' ? undefined : join(createPlace(), 'socket'));
    const { excluded, doubts, code } = await search(posts('pay'), {
      env: { OUTSIDE: outside.address },
    });
    const name = kind === 'port' ? `localhost:${outside.address}` : outside.address;
    expect(excluded).toContain(`connections that dsys has refused: ${name}`);
    expect(doubts).toMatchObject([{ id: `POST /pay: refused-server: ${name}` }]);
    expect([code, outside.connections]).toEqual([2, 0]);
  });

  it('is reached with --allow', async () => {
    const outside = await listen();
    const flags = ['--allow', `127.0.0.1:${outside.address}`];
    const { excluded, warnings } = await search(posts('pay'), {
      env: { OUTSIDE: outside.address },
      flags,
    });
    expect(excluded).toContain(`real servers, whose state is not restored: ${flags.at(-1)}`);
    expect(warnings).toMatchObject([{ id: `POST /pay: allowed-server: ${flags.at(-1)}` }]);
    expect(outside.connections).toBeGreaterThan(0);
  });

  it('keeps a search without a C compiler from starting', async () => {
    const outside = await listen();
    const env = { OUTSIDE: outside.address, CC: '/missing/cc' };
    const { code, stderr } = await run(posts('pay'), { env });
    expect(stderr).toContain('--allow-real-calls');
    expect([code, outside.connections]).toEqual([64, 0]);
  });

  it('is not reached through a mock', async () => {
    const outside = await listen();
    const forward = `http.createServer((_, response) => fetch('http://127.0.0.1:${outside.address}')
      .catch(String).then(() => response.end())).listen(process.argv[1], '127.0.0.1')`;
    const services = { payments: { command: ['node', '-e', forward, '{port}'] } };
    const { doubts } = await searchDepot(posts('pay'), {
      services,
      recipes: [],
      env: { FIXED: '1' },
    });
    expect(outside.connections).toBe(0);
    expect(doubts).toEqual([`POST /pay: refused-server: localhost:${outside.address}`]);
  });

  it('does not get the calls for this machine if it is in http_proxy', async () => {
    const outside = await listen();
    const { stderr } = await run(posts('teams'), {
      env: { http_proxy: `http://127.0.0.1:${outside.address}` },
      setup: 'curl -sS "http://127.0.0.1:$PGPORT"',
      flags: ['--allow', `127.0.0.1:${outside.address}`],
    });
    expect(stderr).toContain('the setup step');
    expect(outside.connections).toBe(0);
  });

  it('is reached without a C compiler, with --allow-real-calls', async () => {
    const outside = await listen();
    const env = { OUTSIDE: outside.address, CC: '/missing/cc' };
    const { verdict, stderr } = await search(posts('pay'), { env, flags: ['--allow-real-calls'] });
    expect(stderr).toContain("the application's outside calls are real");
    expect([verdict, outside.connections > 0]).toEqual(['valid', true]);
  });

  it('is not migrated by the setup', async () => {
    const outside = await listen();
    const { code, stderr } = await run(posts('teams'), {
      setup: `psql -p ${outside.address} -f ${schema}`,
    });
    expect(stderr).toContain('the setup step psql ended with exit code 2');
    expect(stderr).toContain(`--allow localhost:${outside.address}`);
    expect([code, outside.connections]).toEqual([1, 0]);
  });

  it('is named if the application takes it for its database', async () => {
    const outside = await listen();
    const command = [
      'env',
      `DATABASE_URL=postgres://ann@127.0.0.1:${outside.address}/shop`,
      'node',
      shop,
    ];
    const { verdict, why } = await search(posts('teams'), { command });
    expect(why).toContain("has not connected to dsys's database");
    expect(why).toContain(`localhost:${outside.address}`);
    expect([verdict, outside.connections]).toEqual(['unknown', 0]);
  });

  it.each([
    ['DB_URL=postgres://ann:secret@localhost/shop', []],
    ['POSTGRES_SERVER=localhost', []],
    ['DB_HOST=localhost', ['--allow', 'localhost:6379']],
  ])('stops a search without the launcher if .env has %s', async (line, flags) => {
    const place = createPlace();
    writeFileSync(join(place, '.env'), `${line}\n`);
    const { code, stderr } = await run(posts('teams'), {
      place,
      flags: [...flags, '--allow-real-calls'],
      env: { CC: '/missing/cc' },
      setup: 'touch ran',
    });
    expect(stderr).toContain('.env points to a database outside this cluster');
    expect(stderr).not.toContain('secret');
    expect([code, existsSync(join(place, 'ran'))]).toEqual([64, false]);
  });

  it('only gets a notice if .env names it, and the launcher works', async () => {
    const place = createPlace();
    writeFileSync(join(place, '.env'), 'DB_HOST=localhost\n');
    const { stderr } = await run(posts('teams'), { place, setup: 'touch ran; false' });
    expect(stderr).toContain('.env points to a database outside this cluster');
    expect(existsSync(join(place, 'ran'))).toBe(true);
  });
});

describe.concurrent('nothing is left', () => {
  it.each(['SIGINT', 'SIGKILL'] as const)('after %s', async (signal) => {
    const place = createPlace();
    const path = `${posts('teams')} && touch "$TMPDIR/own" began && sleep 600`;
    const { child, ended } = start(listWords(path), { place });
    const limit = { timeout: 120_000, interval: 50 };
    const listProcesses = () =>
      readdirSync('/proc').filter(
        (pid) => /^\d+$/.test(pid) && readEnvironment(pid).includes(place),
      );
    await vi.waitUntil(() => existsSync(join(place, 'began')), limit);
    expect(listProcesses().length).toBeGreaterThan(3);
    child.kill(signal);
    const { stderr } = await ended;
    if (signal === 'SIGINT') expect(stderr).toContain('interrupted after 1 run without a failure');
    await vi.waitFor(() => {
      expect(listProcesses()).toEqual([]);
      expect(readdirSync(join(place, 'tmp'))).toEqual([]);
      expect(readdirSync(join(place, 'home')).filter((name) => name.startsWith('run-'))).toEqual(
        [],
      );
    }, limit);
  });
});

function readEnvironment(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/environ`, 'latin1');
  } catch {
    return '';
  }
}

describe.concurrent('a path from which nothing can be learned', () => {
  it.each([
    ['fails', posts('teams', 'broken'), /exit code 22[\s\S]*POST \/broken gets 500/],
    [
      'ignores an error',
      'curl -sS -X POST "$URL/broken"',
      /fails even without faults[\s\S]*--except/,
    ],
    ['never uses URL', 'true', /no HTTP\/1 request[\s\S]*\$URL/],
    ['changes nothing', posts('read'), /it changes no rows[\s\S]*nothing was tested/],
  ])('is UNKNOWN if it %s', async (_, path, text) => {
    const { code, stdout } = await run(path);
    expect(stdout).toMatch(text);
    expect(code).toBe(2);
  });

  it('is UNKNOWN if it only gets redirects, which the message shows', async () => {
    const { why, hint } = await search(posts('secure'), office);
    expect(why).toContain('POST /secure gets 301 https://office.test/secure');
    expect(hint).toContain('X-Forwarded-Proto');
  });

  it('is UNKNOWN if a response never ends', async () => {
    const { code, stdout } = await run(posts('endless'), { flags: ['--timeout', '15s'] });
    expect(stdout).toMatch(/POST \/endless does not end[\s\S]*--except 'POST \/endless'/);
    expect(code).toBe(2);
  });

  it.each([
    [['--ignore', 'team'], "unknown name in --ignore 'team'"],
    [['--except', 'POST /team'], "unknown request in --except 'POST /team'"],
    [['--accept', 'POST /teams: lots: x'], "unknown kind in --accept 'lots'"],
    [['--recipe', 'redis-cluster'], 'cannot restore the state of'],
    [['--faults', 'kill'], 'takes no --faults'],
  ])('is refused with %s', async (flags, text) => {
    const { code, stderr } = await run(posts('teams'), { flags });
    expect(stderr).toContain(text);
    expect(code).toBe(64);
  });
});

it('takes the path and its options from dsys.yaml', async () => {
  const place = createPlace();
  const file = {
    recipes: ['postgres'],
    setup: `psql -q -f ${schema}`,
    services: { web: { application: true, command: ['node', shop] } },
    requests: {
      command: ['sh', '-c', posts('teams')],
      settle: '200ms',
      accept: ['POST /teams: half-done: members'],
    },
  };
  writeFileSync(join(place, 'dsys.yaml'), JSON.stringify(file));
  const { code, stdout } = await start(['--timeout', '60s'], { place }).ended;
  expect(stdout).toContain('Accepted:\n  POST /teams: half-done: members');
  expect(code).toBe(0);
});
