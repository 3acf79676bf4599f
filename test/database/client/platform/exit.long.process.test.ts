// The library in a separate process: it loads ZeroMQ only when it connects, lets the process end after
// close(), and does not disturb test runners.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { curveKeyPair } from 'zeromq';
import type { FakeCluster } from '../fake-cluster.ts';
import { startCluster } from '../fake-cluster.ts';
import { testCluster } from '../fake-node.ts';

const library = new URL('../../../../dist/src/database/client/connect.js', import.meta.url).href;
const realTime = new URL('../../../../dist/src/foundation/real-time.js', import.meta.url).href;
/** Ends a program that hangs. */
const limitMs = 120_000;

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await startCluster(['node1']);
});
afterEach(() => cluster.close());

interface Surroundings {
  /** Runs before the library is loaded. */
  readonly before?: string;
  /** How many files the process may open. */
  readonly filesMax?: number;
}

async function runProgram(
  body: string,
  { before = '', filesMax = 4096 }: Surroundings = {},
): Promise<string> {
  const addresses = cluster.nodes.map(({ address }) => address);
  const options = JSON.stringify({ addresses, keys: curveKeyPair(), clusterId: testCluster });
  const program = `
    import { connect, DsysError } from ${JSON.stringify(library)};
    const options = ${options};
    const files = () => process.report.getReport().sharedObjects;
    const usesZeroMq = () => files().some((file) => file.includes('zeromq'));
    ${body}`;
  const preload = `data:text/javascript,${encodeURIComponent(before)}`;
  const args = ['--import', preload, '--input-type=module', '--eval', program];
  const limited = ['-c', `ulimit -n ${filesMax}; exec "$0" "$@"`, process.execPath, ...args];
  const { stdout } = await promisify(execFile)('sh', limited, { timeout: limitMs });
  return stdout.trim();
}

test('importing the library does not load ZeroMQ; connecting does', async () => {
  const output = await runProgram(`
    const before = usesZeroMq();
    const db = await connect(options);
    console.log(before, usesZeroMq());
    await db.close();`);
  expect(output).toBe('false true');
});

test('the process ends after close(), even with open operations', async () => {
  const [node1, node2, node3] = cluster.nodes;
  for (const node of [node1, node2, node3]) {
    const { script } = node;
    node.script = (request, self) =>
      request.operation.kind === 'get' ? null : script(request, self);
  }
  const output = await runProgram(`
    const db = await connect(options);
    await db.put('k', 'v');
    db.get('never answered', { timeoutMs: 60_000 }).catch((error) => console.log(error.code));
    await db.close();
    console.log('closed');`);
  expect(output).toContain('interrupted');
  expect(output).toContain('closed');
});

test('the process ends after close() when no node was reachable', async () => {
  for (const node of cluster.nodes) await node.stop();
  const output = await runProgram(`
    const db = await connect(options);
    await db.get('k').catch((error) => console.log(error.code));
    await db.close();`);
  expect(output).toBe('not-running');
});

test('a worker thread can be ended while it has connections', async () => {
  const output = await runProgram(`
    import { once } from 'node:events';
    import { Worker } from 'node:worker_threads';
    const program = [
      "import { parentPort, workerData } from 'node:worker_threads';",
      'import { connect } from ${JSON.stringify(library)};',
      'const db = await connect(workerData);',
      "parentPort.postMessage((await db.get('k', { timeoutMs: 60_000 })).text);",
      "for (;;) await db.get('k', { timeoutMs: 60_000 });",
    ];
    const url = new URL('data:text/javascript,' + encodeURIComponent(program.join('')));
    for (const _ of [1, 2, 3]) {
      const worker = new Worker(url, { workerData: options });
      console.log(...(await once(worker, 'message')), await worker.terminate());
    }`);
  expect(output.split('\n')).toEqual(Array(3).fill('value 1'));
});

/** As `vi.useFakeTimers()` does. */
const fakes = `
  const still = () => 0;
  for (const name of ['setTimeout', 'setImmediate', 'setInterval']) globalThis[name] = still;
  globalThis.performance = { now: still };
  globalThis.Date = class extends Date { static now = still; };`;

test.each([
  ['before', fakes, ''],
  ['after', '', fakes],
])('answers arrive if timers were replaced %s the library was loaded', async (_, before, after) => {
  const output = await runProgram(
    `${after}
    import { wallMs } from ${JSON.stringify(realTime)};
    const db = await connect(options);
    const { text } = await db.get('k', { timeoutMs: 60_000 });
    console.log(text, wallMs() > Date.parse('2026-01-01'));
    await db.close();`,
    { before },
  );
  expect(output).toBe('value true');
});

test('a process can have hundreds of clients', async () => {
  const output = await runProgram(`
    const all = await Promise.all(Array.from({ length: 400 }, () => connect(options)));
    const answers = all.map((db) => db.get('k', { via: 'node1', timeoutMs: 60_000 }));
    console.log((await Promise.all(answers)).length);
    await Promise.all(all.map((db) => db.close()));`);
  expect(output).toBe('400');
});

test('a client that cannot open a connection fails, and the process goes on', async () => {
  const output = await runProgram(
    `
    const all = await Promise.all(Array.from({ length: 100 }, () => connect(options)));
    const read = (db) => db.get('k', { via: 'node1', timeoutMs: 20_000 });
    const answers = await Promise.allSettled(all.map(read));
    const failed = answers.filter(({ reason }) => reason instanceof DsysError);
    console.log(failed.length > 0, failed.length < 100);
    await Promise.all(all.map((db) => db.close()));`,
    { filesMax: 200 },
  );
  expect(output).toBe('true true');
});
