// Ticks, promises and timers have the same order in the simulator as in Node.js, and the same things keep a
// process alive.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { Scheduler } from '../../../src/simulation/guest/scheduler.ts';
import { Network } from '../../../src/simulation/network/network.ts';
import type { NetworkObserver } from '../../../src/simulation/network/observer.ts';
import { ProcessSockets } from '../../../src/simulation/network/process-sockets.ts';
import { ScriptProcess } from '../../../src/simulation/runtime/process/script-process.ts';
import { inRuntime } from '../../../src/simulation/runtime/runtime.ts';

const deafObserver = new Proxy({} as NetworkObserver, { get: () => () => undefined });

/** What the script has printed when it exits in the simulator. */
function outputOf(file: string): Promise<string> {
  const scheduler = new Scheduler();
  const network = new Network(scheduler, seededRandom(1));
  let output = '';
  const onOutput = (text: string) => (output += text);
  const exited = new Promise<string>((resolve, reject) => {
    const { guest } = new ScriptProcess({
      scheduler,
      random: seededRandom(1),
      wallMs: () => scheduler.nowMs,
      argv: [file],
      env: {},
      onStdout: onOutput,
      onStderr: onOutput,
      onExit: () => resolve(output),
      onRefusal: reject,
    });
    new ProcessSockets(guest, network, network.addHost('script'), deafObserver);
  });
  return inRuntime(() => scheduler.run(exited));
}

const prelude = `
  const see = console.log;
  const race = (where) => {
    Promise.resolve().then(() => see(where, 'promise'));
    process.nextTick(see, where, 'tick');
  };
  const { getBuiltinModule: load } = process;
  const [http, net] = [load('http'), load('net')];
`;

const scripts: Readonly<Record<string, string>> = {
  'the start of CommonJS.cjs': `race('main');`,
  'the start of an ES module.mjs': `race('main'); await null; race('later');`,
  'timers.cjs': `
    setTimeout(() => { race('timer'); setImmediate(race, 'first'); setImmediate(race, 'second'); });`,
  'sockets.cjs': `
    const server = net.createServer((socket) => {
      race('connection');
      socket.on('data', () => race('data')).on('close', () => race('close'));
      server.close();
    });
    server.listen(0, '127.0.0.1', () => net.connect(server.address().port, '127.0.0.1').end('a'));`,
  'a socket that has unread bytes lets its process exit.cjs': `
    const server = net.createServer((socket) => { socket.resume().end('ok'); server.close(); });
    server.listen(0, '127.0.0.1', () => net.connect(server.address().port, '127.0.0.1').end('a'));
    process.on('exit', () => see('exit'));`,
  'an unreferenced socket still connects.cjs': `
    const server = net.createServer((socket) => socket.unref()).unref();
    server.listen(0, '127.0.0.1', () => {
      net.connect(server.address().port, '127.0.0.1', () => see('connected')).unref();
    });`,
  'the fields of timers.cjs': `
    const show = (timer) => see(timer._destroyed, timer._idleTimeout, timer._repeat, timer.hasRef());
    const once = setTimeout(() => { show(once); setImmediate(show, once); }, 2.5);
    const cleared = setInterval(see, 7);
    show(cleared);
    clearInterval(cleared);
    show(cleared);
    const soon = setImmediate(() => undefined);
    show(soon);
    process.on('exit', () => show(soon));`,
  'an unreferenced immediate.cjs': `see('main'); setImmediate(see, 'never').unref();`,
  'invalid arguments of timers.mjs': `
    const { setTimeout: sleep, setInterval: every } = load('timers/promises');
    const attempts = [
      () => setTimeout('code'),
      () => AbortSignal.timeout(-1),
      () => sleep('1'),
      () => sleep(1, null, { ref: 1 }),
      () => every(1, null, { signal: 1 }).next(),
      () => sleep(1e6, null, { signal: AbortSignal.timeout(1) }),
    ];
    for (const attempt of attempts)
      await Promise.resolve().then(attempt).catch((error) => see(error.code, error.message));`,
  'the timeout of a socket without the global timers.cjs': `
    const server = net.createServer().listen(0, '127.0.0.1', () => {
      delete globalThis.setTimeout;
      delete globalThis.clearTimeout;
      const socket = net.connect(server.address().port, '127.0.0.1');
      socket.setTimeout(50, () => { see('timeout'); process.exit(); });
    });`,
  'HTTP.cjs': `
    const server = http.createServer((_, response) => { race('request'); response.end(); });
    server.listen(0, '127.0.0.1', () => {
      const options = { host: '127.0.0.1', port: server.address().port, agent: false };
      http.get(options, (response) => { race('response'); response.resume(); server.close(); });
    });`,
};

test.each(Object.entries(scripts))('%s', async (name, script) => {
  const folder = mkdtempSync(join(tmpdir(), 'dsys-event-loop-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, name);
  writeFileSync(file, prelude + script);
  const real = spawnSync(process.execPath, [file], { encoding: 'utf8' });
  expect(real).toMatchObject({ status: 0, stdout: expect.stringMatching(/./) });
  expect(await outputOf(file)).toBe(real.stdout);
});
