// The HTTP server of a node: its port, its pages, and who may read them.

import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { type AddressInfo, connect, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { startMonitoring } from '../../../../src/database/node/monitoring/http-listener.ts';
import { type Facts, monitoredNode } from './monitored-node.ts';

let directory: string;
let lines: string[];
let servers: Server[];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'dsys-monitoring-'));
  lines = [];
  servers = [];
});

afterEach(() => {
  for (const server of servers) server.close();
  rmSync(directory, { recursive: true });
});

async function start(port: number | null = null, facts: Facts = {}): Promise<number> {
  const { node } = monitoredNode(facts);
  const log = (line: string) => void lines.push(line);
  const server = await startMonitoring({ node, directory, port, log });
  if (server === null) throw new Error(lines.join('\n'));
  servers.push(server);
  return (server.address() as AddressInfo).port;
}

/** Like some health checkers, with HTTP 1.0 and without a host. */
async function askPlainly(port: number): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  socket.write('GET /livez HTTP/1.0\r\n\r\n');
  return text(socket);
}

async function ask(port: number, path: string, options: { method?: string; host?: string } = {}) {
  const { method = 'GET', host = `localhost:${port}` } = options;
  const asked = request({ port, host: '127.0.0.1', path, method, headers: { host }, agent: false });
  const [answer] = await once(asked.end(), 'response');
  return [answer.statusCode, await text(answer)];
}

describe('the port of a node', () => {
  it('is noted in its directory, and used again after a restart', async () => {
    const port = await start();
    expect(readFileSync(join(directory, 'metrics-port'), 'utf8')).toBe(`${port}\n`);
    servers.pop()?.close();
    expect(await start()).toBe(port);
  });

  it('is another one, with a line in the log, if its own is in use', async () => {
    const reserved = await start();
    const port = await start(reserved);
    expect(port).not.toBe(reserved);
    expect(readFileSync(join(directory, 'metrics-port'), 'utf8')).toBe(`${port}\n`);
    expect(lines.join('\n')).toContain(`EADDRINUSE: address already in use 127.0.0.1:${reserved}`);
  });
});

describe('a node', () => {
  it('answers whether it lives, whether it is ready, and why not', async () => {
    const facts = { groups: { 2: { leader: null } } };
    const ready = await start();
    const waiting = await start(0, facts);
    const stopped = await start(0, { phase: 'stopped' });
    expect(await ask(ready, '/livez')).toEqual([200, 'ok\n']);
    expect(await ask(ready, '/readyz')).toEqual([200, 'ok\n']);
    expect(await ask(waiting, '/livez')).toEqual([200, 'ok\n']);
    expect(await ask(waiting, '/readyz')).toEqual([503, 'partition 2 has no leader\n']);
    expect(await ask(stopped, '/livez')).toEqual([503, 'the node has stopped\n']);
  });

  it('refuses unknown paths, other methods, and requests of web pages', async () => {
    const port = await start();
    const [get] = await ask(port, '/metrics?a=1', { host: '[::1]' });
    expect(get).toBe(200);
    expect(await ask(port, '/constructor')).toEqual([404, expect.stringContaining('/readyz')]);
    expect(await ask(port, '/livez', { method: 'POST' })).toEqual([405, expect.anything()]);
    const refused = await fetch(`http://127.0.0.1:${port}/livez`, { method: 'POST' });
    expect(refused.headers.get('allow')).toBe('GET, HEAD');
    expect(await askPlainly(port)).toMatch(/^HTTP\/1.1 200 OK\r\n/);
    for (const host of ['example.com', '127.0.0.1.example.com', `example.com:${port}`])
      expect(await ask(port, '/metrics', { host })).toEqual([403, expect.anything()]);
  });
});
