// The server of the page: who may use it, and what each browser receives.

import { afterEach, describe, expect, it, vi } from 'vitest';
import type { TimelineEvent } from '../../../src/timeline/event.ts';
import { openViewer, type Viewer } from '../../../src/ui/viewer/server.ts';
import { FakeCluster, refusal } from '../../browser/fake-cluster.ts';
import { call, readEvents } from './browser.ts';

const note = (t: number): TimelineEvent => ({ t, kind: 'note', node: null, text: `note ${t}` });
const viewers: Viewer[] = [];

async function view(cluster: FakeCluster): Promise<string> {
  const viewer = await openViewer({ source: cluster, port: null });
  viewers.push(viewer);
  return viewer.address;
}

afterEach(async () => {
  await Promise.all(viewers.splice(0).map((viewer) => viewer.close()));
});

describe('access', () => {
  it('needs the token of the address', async () => {
    const address = await view(new FakeCluster([]));
    const foreign = address.replace(/#.*/, '#0123');
    expect(await call(foreign, '/events')).toMatchObject({ status: 403 });
    expect(await call(foreign, '/run', { method: 'POST' })).toMatchObject({ status: 403 });
  });

  it('refuses requests under another name, also for the page', async () => {
    const address = await view(new FakeCluster([]));
    const headers = { host: 'example.com' };
    expect(await call(address, '/', { headers })).toMatchObject({ status: 403 });
  });

  it('refuses requests of other web pages', async () => {
    const cluster = new FakeCluster([]);
    const headers = { origin: 'http://example.com' };
    const body = '["kill","node1"]';
    const answer = await call(await view(cluster), '/run', { method: 'POST', headers, body });
    expect(answer.status).toBe(403);
    expect(cluster.commands).toEqual([]);
  });

  it('serves a page that loads nothing from elsewhere', async () => {
    const { status, body } = await call(await view(new FakeCluster([])), '/');
    expect(status).toBe(200);
    expect(body).toContain("default-src 'none'");
    expect(body).not.toMatch(/(src|href)="/);
  });

  it('reports a busy port', async () => {
    const port = Number(new URL(await view(new FakeCluster([]))).port);
    await expect(openViewer({ source: new FakeCluster([]), port })).rejects.toMatchObject({
      code: 'port-busy',
      message: `port ${port} is in use`,
    });
  });
});

describe('events', () => {
  it('sends every browser everything so far, and then what happens', async () => {
    const cluster = new FakeCluster([note(1)]);
    const address = await view(cluster);
    const first = await readEvents(address);
    expect(first).toMatchObject({ isRestart: true, events: [note(1)], isComplete: false });
    cluster.push(note(2));
    expect(await readEvents(address, first.last)).toMatchObject({
      isRestart: false,
      events: [note(2)],
    });
    expect(await readEvents(address)).toMatchObject({ events: [note(1), note(2)] });
  });

  it('responds even if nothing happens', async () => {
    const address = await view(new FakeCluster([note(1)]));
    const { last } = await readEvents(address);
    expect(await readEvents(address, last)).toMatchObject({ last, isRestart: false, events: [] });
  });

  it('makes a browser start over when it shows another source', async () => {
    const address = await view(new FakeCluster([note(1)]));
    const { last } = await readEvents(address);
    viewers[0]?.replace(new FakeCluster([note(2)]));
    expect(await readEvents(address, last)).toMatchObject({ isRestart: true, events: [note(2)] });
  });
});

describe('commands', () => {
  const post = async (address: string, words: unknown) => {
    const body = JSON.stringify(words);
    const answer = await call(address, '/run', { method: 'POST', body });
    return { status: answer.status, result: JSON.parse(answer.body) as unknown };
  };

  it('runs the commands of the buttons, and returns errors with their hints', async () => {
    const cluster = new FakeCluster([]);
    const address = await view(cluster);
    expect(await post(address, ['kill', 'node2'])).toEqual({
      status: 200,
      result: { exitCode: 0, json: {} },
    });
    const result = { json: { error: refusal } };
    expect(await post(address, ['get', 'x'])).toMatchObject({ result });
    expect(cluster.commands).toEqual(['kill node2', 'get x']);
  });

  it('runs the commands of the HTTP API, with their flags', async () => {
    const cluster = new FakeCluster([]);
    const address = await view(cluster);
    const commands = [
      'put x 1 --consistency one --via node2',
      'put balance -5',
      'del x',
      'join',
      'leave node4 --force',
      'slow node1 200ms',
      'put x 1 --consistency all',
      'get x --via node3',
    ];
    for (const command of commands) await post(address, command.split(' '));
    await post(address, ['put', '--', '--via', '--']);
    expect(cluster.commands).toEqual([...commands, 'put --via --']);
  });

  it('passes on the key that a page shows, if it is a valid key', async () => {
    const cluster = new FakeCluster([]);
    const address = await view(cluster);
    const select = async (key: unknown, at = address) =>
      (await call(at, '/select', { method: 'POST', body: JSON.stringify(key) })).status;
    for (const key of ['', 7, ['x'], 'x'.repeat(5000), '\ud800'])
      expect(await select(key)).toBe(400);
    expect(await select('x', address.replace(/#.*/, '#0123'))).toBe(403);
    expect(await select('<b>')).toBe(200);
    expect(cluster.selected).toEqual(['<b>']);
  });

  it('reads one key, or a page of a limited size', async () => {
    const keys = vi.fn(async () => ({ rows: [] }));
    const address = await view(Object.assign(new FakeCluster([]), { keys }));
    const ask = async (query: unknown) =>
      (await call(address, '/keys', { method: 'POST', body: JSON.stringify(query) })).status;
    const page = { prefix: 'a', after: 'ab', limit: 25 };
    const one = { key: 'a', via: 'node1', level: 'one' };
    for (const query of [
      { ...one, level: 'two' },
      null,
      'a',
      { prefix: '' },
      { ...page, limit: 26 },
      { ...page, after: 7 },
    ])
      expect(await ask(query)).toBe(400);
    for (const query of [page, one]) expect(await ask(query)).toBe(200);
    expect(keys.mock.calls).toEqual([[page], [one]]);
  });

  it('runs nothing else', async () => {
    const cluster = new FakeCluster([]);
    const refused = [
      ['rm', 'lab'],
      ['run', 'true'],
      ['lock', 'a', '--', 'true'],
      ['txn', 'package.json'],
      ['check', 'package.json'],
      ['check', '--html', 'a.html'],
      ['check', '--artifacts', 'a'],
      ['workload', 'set', '--artifacts=a'],
      ['up', '--config', 'a.yaml'],
      ['up', '--http', '8080'],
      ['logs'],
      ['events', '--follow'],
      ['put', 'key'],
      ['get', 'x', '--via'],
      ['get', 'x', '--via', 'node1', '--via', 'node2'],
      ['get', 'x', '--name', 'other'],
      ['put', 'x', '--via', 'node1'],
      ['kill', 'node1', '--via', 'node1'],
      ['constructor'],
      ['kill', 7],
      'kill node1',
    ];
    const address = await view(cluster);
    for (const words of refused) expect(await post(address, words)).toMatchObject({ status: 400 });
    expect(cluster.commands).toEqual([]);
  });
});
