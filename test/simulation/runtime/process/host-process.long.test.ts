// Nothing that a run changes in the real process outlives it.

import assert from 'node:assert';
import cluster from 'node:cluster';
import channels from 'node:diagnostics_channel';
import http from 'node:http';
import net from 'node:net';
import { dirname } from 'node:path';
import imported, { env } from 'node:process';
import { expect, test, vi } from 'vitest';
import { simulate } from '../../../../src/simulation/programs/simulate.ts';
import type { Program } from '../../../../src/simulation/programs/types.ts';
import { save } from '../scripts.ts';

const originalNextTick = process.nextTick;

function stateNow(): unknown {
  return {
    env: { ...process.env },
    listeners: ['exit', 'SIGTERM', 'warning'].map((event) => process.listenerCount(event)),
    clusterListeners: cluster.listenerCount('message'),
    facts: [process.exitCode, process.title, process.umask(), process.cwd(), process.argv],
    others: [channels.hasSubscribers('orders'), net.getDefaultAutoSelectFamilyAttemptTimeout()],
    http: [http.request, http.Server.prototype.emit, Error.prepareStackTrace],
  };
}

const change: Program = ({ dir, name }) => {
  process.on('exit', () => undefined);
  imported.once('SIGTERM', () => undefined);
  process.removeAllListeners('warning');
  process.env.SHOP_OWNER = name;
  env.SHOP_IMPORTED = name;
  delete imported.env.PATH;
  process.env = { ...process.env, SHOP_REPLACED: name };
  Object.assign(process, { exitCode: 3, title: name, argv: [] });
  process.umask(0o077);
  process.chdir(dir);
  channels.subscribe('orders', () => undefined);
  net.setDefaultAutoSelectFamilyAttemptTimeout(1234);
};

test('what functions change in the process ends with their run', async () => {
  const before = stateNow();
  const realEnv = process.env;
  const seen: unknown[] = [];
  const setup = () => void seen.push([process.env.SHOP_OWNER, process.exitCode]);
  await simulate({ seeds: 2, faults: [], setup, programs: { change } }, async (world) => {
    change(world);
    await world.crash('change');
    await world.sleep(1000);
  });
  expect(stateNow()).toEqual(before);
  expect(process.env).toBe(realEnv);
  expect(seen).toEqual(seen.map(() => [undefined, undefined]));
});

test('a variable that the setup has set reaches all programs of its run', async () => {
  const file = save({ 'main.js': `if (process.env.SHOP_MODE !== 'strict') throw new Error();` });
  const setup = () => void Object.assign(process.env, { SHOP_MODE: 'strict' });
  await simulate(
    { seeds: 1, faults: [], setup, programs: { app: { file } } },
    async ({ sleep }) => {
      await sleep(1);
      expect(structuredClone(process.env).SHOP_MODE).toBe('strict');
    },
  );
});

test('what a file changes in built-in modules ends with its run', async () => {
  const before = stateNow();
  const file = save({
    'main.js': `const http = require('node:http');
      if (http.request.isWrapped) throw new Error('wrapped twice');
      http.request = Object.assign(() => {}, { isWrapped: true });
      http.Server.prototype.emit = Error.prepareStackTrace = () => {};
      require('node:cluster').on('message', () => {});
      require('node:diagnostics_channel').subscribe('orders', () => {});`,
  });
  await simulate({ seeds: 2, faults: [], programs: { app: { file } } }, ({ sleep }) => sleep(1));
  expect(stateNow()).toEqual(before);
});

test("an exception in a tick is the program's, even if the test runner has restored nextTick", async () => {
  const result = simulate({ seeds: 1, out: dirname(save({ 'a.js': '' })) }, async ({ sleep }) => {
    await sleep(1);
    process.nextTick(() => assert.fail('in a tick'));
    await sleep(1);
  });
  process.nextTick = originalNextTick;
  await expect(result).rejects.toThrow('in a tick');
});

test('the polling of Vitest is refused with a remedy', async () => {
  await expect(simulate({ seeds: 1 }, () => vi.waitUntil(() => false))).rejects.toThrow(
    /a real timer is not simulated.*wait in a loop/s,
  );
});
