// `dsys run --requests` keeps the promises of its reference: roles, limits, and doubts about what it cannot
// test properly.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { simulate } from '../../../src/simulation/programs/simulate.ts';
import { out } from '../../simulation/programs/outcomes.ts';
import { file, office, schema } from '../live/office.ts';
import { posts, search } from '../live/shop.ts';

const timeout = 1_200_000;

function listOfKind(findings: readonly { id: string }[], kind: string): readonly string[] {
  return findings
    .map(({ id }) => id)
    .filter((id) => id.includes(kind))
    .sort();
}

async function listen(keepsConnections = false): Promise<string> {
  const server = createServer((socket) => {
    socket.on('error', () => undefined).resume();
    if (!keepsConnections) socket.end();
  }).unref();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return String((server.address() as AddressInfo).port);
}

describe('within the limits', { timeout }, () => {
  it.each([
    ['50,000 rows without a key', 'import'],
    ['a JSON response of 63 MiB', 'export'],
  ])('a heap of 1 GB is enough for %s', async (_, route) => {
    const env = { NODE_OPTIONS: '--max-old-space-size=1024' };
    const { verdict } = await search(`${posts(route)} -o /dev/null`, { ...office, env });
    expect(verdict).toBe('valid');
  });
});

describe.concurrent('a role', { timeout }, () => {
  it('is compared, and does not outlast a clean start', async () => {
    const { ids } = await search(posts('hire', 'demote'), office);
    expect(ids).toContain('POST /demote: lost: pg_catalog');
    expect(ids.join()).not.toContain('/hire');
  });

  it('leaves a doubt if it skips row-level security, as in the simulator', async () => {
    const routes = ['clerkTickets', 'readTickets', 'link'];
    const simulated = await simulate(
      { out, postgres: { setup: schema }, programs: { api: { file } }, requests: true },
      async () => {
        for (const route of routes) await fetch(`http://api/${route}`, { method: 'POST' });
      },
    ).catch((error) => error.details);
    for (const result of [simulated, await search(posts(...routes), office)])
      expect(listOfKind(result.doubts, 'row-security')).toEqual([
        'POST /readTickets: row-security: tickets',
      ]);
  });
});

describe.concurrent('another server', { timeout }, () => {
  it('leaves a doubt only for the request whose connection is refused', async () => {
    const env = { OUTSIDE: await listen() };
    const result = await search(posts('call', 'link'), { ...office, env });
    expect(listOfKind(result.doubts, '-server')).toEqual([
      `POST /call: refused-server: localhost:${env.OUTSIDE}`,
    ]);
  });

  it('gets a warning if it is allowed, unless it is never contacted', async () => {
    const env = { OUTSIDE: await listen(), POOLED: await listen(true), UNUSED: await listen() };
    const flags = Object.values(env).flatMap((port) => ['--allow', `127.0.0.1:${port}`]);
    const { warnings } = await search(posts('call'), { ...office, env, flags });
    const ids = listOfKind(warnings, 'allowed-server');
    expect(Object.values(env).map((port) => ids.join().includes(port))).toEqual([
      true,
      true,
      false,
    ]);
  });
});

describe.concurrent(`a request to the application's own port`, { timeout }, () => {
  const path = `curl -fsS -X POST "$(${posts('link')})"`;

  it('is tested', async () => {
    const { requests } = await search(path, office);
    expect(requests[1]).toMatchObject({ request: 'POST /tickets', skipped: null });
  });

  it('leaves a doubt if the path fails under the launcher', async () => {
    const isUnderLauncher = 'grep -q launcher /proc/$PPID/comm';
    const result = await search(`! ${isUnderLauncher} && ${path}`, office);
    expect(listOfKind(result.doubts, 'bypass')).toEqual(['POST /link: bypass']);
  });

  it('is not mistaken for background work', async () => {
    const env = { CC: '/missing/cc', WORKER: 'memory', START_MS: '0' };
    const flags = [
      '--accept',
      'POST /jobs: no-effect: notes',
      '--settle',
      '500ms',
      '--allow-real-calls',
    ];
    const result = await search(posts('link', 'jobs'), { ...office, env, flags });
    expect(listOfKind(result.doubts, 'bypass')).toEqual([]);
  });
});
