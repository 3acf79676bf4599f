// `npm run bench -- watching`: what it costs to watch a cluster under load. `dsys ui` runs with one connected
// browser, and is suspended every other second.

import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { packageRoot } from '../../src/foundation/package.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { runFor } from '../lib/load.ts';
import { cpuMs } from '../lib/processes.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';

const value = 'x'.repeat(100);
const inFlight = 64;
const goals = { lostShare: 0.03, serverShare: 0.1 } as const;

interface Viewer {
  readonly process: ChildProcess;
  readonly pid: number;
}

/** Starts `dsys ui`, and reads its events like a browser. */
async function openViewer(home: string): Promise<Viewer> {
  const entry = join(packageRoot(), 'bin', 'dsys.js');
  const child = spawn(process.execPath, [entry, 'ui', '--json'], {
    env: { ...process.env, DSYS_HOME: home },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const lines = createInterface({ input: child.stdout });
  const first = (await lines[Symbol.asyncIterator]().next()) as { value: string };
  const { url } = JSON.parse(first.value) as { url: string };
  const [address = '', token = ''] = url.split('#');
  const events = await fetch(`${address}events?token=${token}`);
  if (!events.ok || events.body === null) throw new Error(`dsys ui answers ${events.status}`);
  // Ends when the process does.
  read(events.body).catch(() => undefined);
  return { process: child, pid: child.pid ?? 0 };
}

async function read(stream: ReadableStream<Uint8Array>): Promise<void> {
  const reader = stream.getReader();
  while (!(await reader.read()).done);
}

await runProgram({
  defaults: { seconds: 30, rounds: 1, seed: '1', nodes: 3 },
  async run({ seconds }, { cleanup }): Promise<Outcome> {
    const cluster = await BenchCluster.prepare();
    cleanup(() => cluster.close());
    await cluster.up();
    const db = await cluster.connect();
    cleanup(() => db.close());
    const viewer = await openViewer(cluster.home);
    cleanup(async () => void viewer.process.kill('SIGKILL'));
    const operation = (number: number) => db.put(`key${number % 10_000}`, value);
    await runFor({ inFlight, seconds: 3, operation });
    const count = { watched: 0, alone: 0 };
    let usedMs = 0;
    for (let turn = 0; turn < seconds; turn++) {
      // The order changes, because each second influences the next one.
      const isWatched = [0, 3].includes(turn % 4);
      viewer.process.kill(isWatched ? 'SIGCONT' : 'SIGSTOP');
      const before = cpuMs(viewer.pid);
      count[isWatched ? 'watched' : 'alone'] += await runFor({ inFlight, seconds: 1, operation });
      if (isWatched) usedMs += cpuMs(viewer.pid) - before;
    }
    const lostShare = 1 - count.watched / count.alone;
    const serverShare = usedMs / (500 * seconds);
    const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;
    const perSecond = Math.round((2 * count.alone) / seconds);
    return {
      json: { perSecond, lostShare, serverShare },
      text:
        `${perSecond} puts/s; watched: ${percent(lostShare)} less; ` +
        `dsys ui uses ${percent(serverShare)} of a core`,
      broken: [],
      missed: [
        ...(lostShare <= goals.lostShare
          ? []
          : [`watching costs ${percent(lostShare)} of the throughput`]),
        ...(serverShare <= goals.serverShare
          ? []
          : [`dsys ui uses ${percent(serverShare)} of a core`]),
      ],
    };
  },
});
