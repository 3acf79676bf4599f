// Each simulated process has its own global dispatcher, and the host keeps its own.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { simulate } from '../../../src/simulation/programs/simulate.ts';

const name = Symbol.for('undici.globalDispatcher.1');
const dispatcher = (): unknown => Reflect.get(globalThis, name);
const web = () => http.createServer((_, response) => response.end('ok')).listen(80);
const get = async (url: string) => (await fetch(url)).text();

test('no dispatcher outlives its run', async () => {
  await get('data:,');
  const ofHost = dispatcher();
  const seen = [] as unknown[];
  await simulate({ seeds: 2, faults: [], out: tmpdir(), programs: { web } }, async () => {
    await get('http://web');
    seen.push(dispatcher());
  });
  expect(new Set([ofHost, ...seen]).size).toBe(seen.length + 1);
  expect(dispatcher()).toBe(ofHost);
});

test('the limits that a program sets on the global agent of http are its own', async () => {
  const limited = () => Object.assign(http.globalAgent, { maxSockets: 1 });
  const seen = new Set<number>();
  await simulate(
    { seeds: 1, faults: [], out: tmpdir(), programs: { limited } },
    async ({ finished, sleep }) => {
      await Promise.all([finished(), sleep(1)]);
      seen.add(http.globalAgent.maxSockets);
    },
  );
  expect([...seen.add(http.globalAgent.maxSockets)]).toEqual([Number.POSITIVE_INFINITY]);
});

test('a program can set a global dispatcher, which only its own fetch uses', async () => {
  const out = mkdtempSync(join(tmpdir(), 'dsys-dispatchers-'));
  onTestFinished(() => rmSync(out, { recursive: true }));
  const file = join(out, 'app.cjs');
  writeFileSync(
    file,
    `const names = [1, 2].map((version) => Symbol.for('undici.globalDispatcher.' + version));
    const atStart = names.map((name) => typeof globalThis[name]);
    const value = { dispatch() { throw new Error('mine'); } };
    for (const name of names)
      Object.defineProperty(globalThis, name, { value, writable: true, configurable: false });
    require('node:http').createServer(async (_, response) => {
      response.end(atStart + ',' + (await fetch('http://web').catch(({ cause }) => cause.message)));
    }).listen(80);`,
  );
  const answers = new Set<string>();
  await simulate({ seeds: 2, faults: [], out, programs: { web, app: { file } } }, async () => {
    answers.add(await get('http://app')).add(await get('http://web'));
  });
  expect([...answers]).toEqual(['undefined,undefined,mine', 'ok']);
});
