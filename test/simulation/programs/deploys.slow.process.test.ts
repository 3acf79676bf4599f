// Instances, `restart` and the fault `deploy`. The contract tests send the same SIGTERM to a real process.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import net from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type Program, simulate } from '../../../src/simulation/programs/simulate.ts';
import { failure, out } from './outcomes.ts';

const plain = { out, seeds: 1, faults: [] };
const graceful = "process.on('SIGTERM', () => server.close(() => process.exit()));";

/** It responds at once with its headers, and ends its response 50 ms after the request has ended. */
function serverWith(code: string): string {
  const file = join(mkdtempSync(join(out, 'deploy-')), 'api.cjs');
  writeFileSync(
    file,
    `let state = require('os').hostname();
    const server = require('http').createServer({ keepAliveTimeout: 0 }, (request, response) => {
      response.flushHeaders();
      request.resume().on('end', () => setTimeout(() => response.end(state), 50));
    }).listen(process.env.PORT ?? 80, process.env.HOST, () => console.log(server.address().port));
    ${code}`,
  );
  return file;
}

const get = () => fetch('http://api/').then((response) => response.text());

describe('SIGTERM does the same to a real and a simulated server', () => {
  /** Stops the server while one connection is idle, and another is in the middle of a request. */
  async function observe(host: string, port: number, stop: () => unknown) {
    const open = async (body: string, awaited: string) => {
      const socket = net.connect(port, host).on('error', () => undefined);
      let text = '';
      socket.on('data', (bytes) => (text += bytes));
      socket.write(
        `POST / HTTP/1.1\r\nHost: a\r\nConnection: ${body ? 'keep-alive' : 'close'}\r\n`,
      );
      socket.write(`Content-Length: 1\r\n\r\n${body}`);
      while (!text.includes(awaited)) await once(socket, 'data');
      return {
        socket,
        closed: new Promise<string>((resolve) => socket.on('close', () => resolve(text))),
      };
    };
    const idle = await open('a', '\r\n0\r\n');
    const busy = await open('', '200');
    stop();
    await idle.closed;
    busy.socket.write('a');
    const isCompleted = (await busy.closed).endsWith('\r\n0\r\n\r\n');
    const late = net.connect(port, host).resume();
    return {
      isCompleted,
      acceptsMore: await once(late, 'close').then(
        () => true,
        () => false,
      ),
    };
  }

  it.each([
    ['without a handler', '', false, 143],
    ['that closes', "process.on('SIGTERM', () => server.close());", true, 0],
    [
      'that exits too soon',
      "process.on('SIGTERM', () => server.close() && process.exit(3));",
      false,
      3,
    ],
    [
      'that closes all connections',
      "process.on('SIGTERM', () => server.close().closeAllConnections());",
      false,
      0,
    ],
    [
      'that signals itself',
      "process.once('SIGTERM', (name) => server.close(() => process.kill(process.pid, name)));",
      true,
      143,
    ],
  ])('%s', async (_, code, isCompleted, exitCode) => {
    const file = serverWith(code);
    const expected = { isCompleted, acceptsMore: false };
    const child = spawn(process.execPath, [file], { env: { PORT: '0', HOST: '127.0.0.1' } });
    onTestFinished(() => void child.kill('SIGKILL'));
    const exited = once(child, 'exit');
    const port = Number(await once(child.stdout, 'data'));
    expect(await observe('127.0.0.1', port, () => child.kill())).toEqual(expected);
    expect(await exited).toEqual(exitCode === 143 ? [null, 'SIGTERM'] : [exitCode, null]);
    const { message } = await failure(
      { ...plain, programs: { api: { file } } },
      async ({ restart, sleep }) => {
        const seen = await observe('api', 80, () => restart('api'));
        await sleep(100);
        assert.fail(JSON.stringify(seen));
      },
    );
    expect(message).toContain(JSON.stringify(expected));
    expect(message).toContain(`exits with code ${exitCode}`);
  });
});

describe('restart', () => {
  it('kills each instance that ignores SIGTERM after 30 seconds, one after the other', async () => {
    const api = { file: serverWith("process.on('SIGTERM', () => {});"), instances: 2 };
    await simulate({ ...plain, programs: { api } }, async ({ restart, finished }) => {
      await finished('api');
      await restart('api');
      expect(Math.floor(performance.now() / 1000)).toBe(60);
      expect(await Promise.all([get(), get()])).toEqual(['api-1', 'api-2']);
    });
  });

  it('loses no new connection if another instance listens', async () => {
    const api = { file: serverWith(graceful), instances: 2 };
    await simulate({ ...plain, programs: { api } }, async ({ restart, sleep }) => {
      const connect = (socket = net.connect(80, 'api')) =>
        once(socket, 'connect').then(() => socket.destroy());
      const attempts = Array.from({ length: 400 }, (_, ms) => sleep(ms).then(() => connect()));
      await Promise.all([sleep(20).then(() => restart('api')), ...attempts]);
    });
  });

  it('fails a test whose request it breaks', async () => {
    const test: Program = ({ restart, sleep }) =>
      Promise.all([get(), sleep(30).then(() => restart('api'))]);
    expect(
      (await failure({ ...plain, programs: { api: { file: serverWith('') } } }, test)).details
        .verdict,
    ).toBe('invalid');
    await simulate({ ...plain, programs: { api: { file: serverWith(graceful) } } }, test);
  });

  it.each<[string, Program]>([
    ['a { file }', ({ restart }) => restart('job')],
    ['unknown program', ({ restart }) => restart('apii')],
    ["restart('api') sends SIGTERM", ({ crash }) => Reflect.apply(crash, null, ['api', 'SIGTERM'])],
    ['api has exited', ({ crash, sleep }) => sleep(100).then(() => crash('api'))],
  ])('and crash say: %s', async (text, test) => {
    const programs = { api: { file: serverWith('server.unref();') }, job: () => undefined };
    expect((await failure({ ...plain, programs }, test)).message).toContain(text);
  });
});

it('the fault deploy finds a shutdown that closes a resource too soon, and only if it is named', async () => {
  const hasty = {
    api: { file: serverWith(`${graceful} process.on('SIGTERM', () => (state = 'closed'));`) },
  };
  const test: Program = async ({ heal }) => {
    assert.notEqual(await get().catch(String), 'closed');
    await heal();
    await get().catch(get);
  };
  const options = { out, seeds: 20, faults: ['deploy'] } as const;
  expect((await failure({ ...options, programs: hasty }, test)).message).toContain('gets SIGTERM');
  await simulate(
    { ...options, programs: { api: { file: serverWith(graceful), instances: 2 } } },
    test,
  );
  await simulate({ out, seeds: 20, programs: hasty }, test);
});

it('a nightly job runs on each instance', async () => {
  const file = serverWith(
    "setTimeout(() => fetch('http://reports.test/'), 86_400_000 - (Date.now() % 86_400_000));",
  );
  let reports = 0;
  const hosts = { 'reports.test': () => new Response(String(++reports)) };
  const options = { ...plain, hosts, startDate: '2027-01-31T23:59Z' };
  const test: Program = async ({ sleep }) => {
    reports = 0;
    await sleep(120_000);
    assert.equal(reports, 1);
  };
  await simulate({ ...options, programs: { api: { file } } }, test);
  expect(
    (await failure({ ...options, programs: { api: { file, instances: 2 } } }, test)).message,
  ).toContain('2 !== 1');
});
