// `npm run bench -- launcher`: the throughput that Redis keeps under the launcher, at full load. Each round
// runs it alone, with redirection, and with undo logs. Needs Redis and a C compiler.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { isAnswered, randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { waitUntil } from '../../src/cluster/wait-until.ts';
import { buildLauncher } from '../../src/harness/servers/launcher/installation.ts';
import { readProblem, startUndoLogs } from '../../src/harness/servers/launcher/undo-log.ts';
import { type Cleanup, median, type Outcome, runProgram } from '../lib/runner.ts';

/** The share of its throughput that the server must keep. */
const goals = { redirect: 0.95, 'power cuts': 0.5 } as const;
type Mode = 'alone' | keyof typeof goals;

const modes: readonly Mode[] = ['alone', 'redirect', 'power cuts'];
const clients = 8;
const requestsPerSecond = 30_000;

interface Setting {
  readonly launcher: string;
  readonly directory: string;
  readonly appendfsync: string;
  readonly requests: number;
  readonly cleanup: Cleanup;
}

/** Returns the requests per second. */
async function measure(mode: Mode, setting: Setting): Promise<number> {
  const { launcher, directory, appendfsync, requests, cleanup } = setting;
  const root = mkdtempSync(join(directory, 'node-'));
  const place = {
    data: join(root, 'data'),
    logs: join(root, 'undo'),
    problem: join(root, 'problem'),
  };
  mkdirSync(place.data);
  const port = await randomBlock(1);
  const undoOptions = startUndoLogs(place);
  const prefix = {
    alone: [],
    redirect: [launcher, '-r', '1:1', '--'],
    'power cuts': [launcher, ...undoOptions, '--'],
  }[mode];
  const flags = `--bind 127.0.0.1 --port ${port} --appendonly yes --appendfsync ${appendfsync}`;
  const [program = '', ...args] = [...prefix, 'redis-server', ...flags.split(' '), '--save', ''];
  const server = spawn(program, args, { cwd: place.data, stdio: ['ignore', 'pipe', 'inherit'] });
  server.stdout.resume();
  const stop = async () => void (server.kill('SIGKILL') && (await once(server, 'close')));
  cleanup(stop);
  await waitUntil({
    ask: async () => (await isAnswered(port)) || null,
    everyMs: 10,
    timeoutMs: 30_000,
  });
  const load = `-p ${port} -t set -r 100000 -n ${requests} -c ${clients} --csv`;
  const { stdout } = await promisify(execFile)('redis-benchmark', load.split(' '));
  await stop();
  const problem = readProblem(place);
  if (problem !== null) throw new Error(`the launcher ${problem}`);
  return Number(/"SET","([\d.]+)"/.exec(stdout)?.[1]);
}

await runProgram({
  defaults: { seconds: 2, rounds: 9, seed: '1', nodes: 1 },
  async run({ seconds, rounds }, { say, cleanup }): Promise<Outcome> {
    const directory = mkdtempSync(join(tmpdir(), 'dsys-launcher-'));
    cleanup(() => rm(directory, { recursive: true, force: true }));
    const launcher = join(directory, 'launcher');
    await buildLauncher(launcher, { redirects: true });
    const shares: { appendfsync: string; mode: keyof typeof goals; share: number }[] = [];
    for (const appendfsync of ['everysec', 'always']) {
      const requests = Math.ceil(
        (seconds * requestsPerSecond) / (appendfsync === 'always' ? 3 : 1),
      );
      const setting = { launcher, directory, appendfsync, requests, cleanup };
      const rates: Record<Mode, number>[] = [];
      for (let round = 0; round < rounds; round++) {
        const rate = { alone: 0, redirect: 0, 'power cuts': 0 };
        // Alternate the order, so that a machine that becomes faster or slower favors no mode.
        for (const mode of round % 2 === 0 ? modes : modes.toReversed())
          rate[mode] = await measure(mode, setting);
        say(
          `${appendfsync}: ${modes.map((mode) => `${mode} ${Math.round(rate[mode])}/s`).join(', ')}`,
        );
        rates.push(rate);
      }
      for (const mode of ['redirect', 'power cuts'] as const)
        shares.push({
          appendfsync,
          mode,
          share: median(rates.map((rate) => rate[mode] / rate.alone)),
        });
    }
    const describe = ({ appendfsync, mode, share }: (typeof shares)[number]) =>
      `Redis with ${appendfsync} and ${mode}: ${Math.round(100 * share)} % of its throughput`;
    return {
      json: { shares },
      text: shares.map(describe).join('\n'),
      broken: [],
      missed: shares.filter(({ mode, share }) => !(share >= goals[mode])).map(describe),
    };
  },
});
