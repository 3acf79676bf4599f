// `npm run bench -- snapshots`: saves snapshots while clients transfer money between 100 accounts. Each must
// have the right sum, without faults, with kills and a join, and with `--keys` further keys. The hold of the
// writers and the command's memory must not grow with the keys.

import { createReadStream, rmSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import type { Db } from '../../src/database/client/api.ts';
import { openUnrecorded } from '../../src/database/client/open-client.ts';
import { ignoreFailure } from '../../src/foundation/errors.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { dsysProgram } from '../lib/processes.ts';
import { median, runProgram } from '../lib/runner.ts';

const accounts = 100;
const balance = 100;
const withPeakMemory = `--import=${new URL('../lib/peak-memory.js', import.meta.url)}`;

class Transfers {
  #isOver = false;
  #lastAt = performance.now();
  #pauseMs = 0;
  #count = 0;

  async run(db: Db, first: number): Promise<void> {
    for (let n = first; !this.#isOver; n += 7) {
      const transfer = db.transaction(async (tx) => {
        await tx.incr(`account:${n % accounts}`, -1 - (n % 9));
        await tx.incr(`account:${(3 * n + 1) % accounts}`, 1 + (n % 9));
      });
      if ((await transfer.catch(ignoreFailure)) === null) continue;
      this.#count += 1;
      this.#endPause();
    }
  }

  /** The number of transfers since the last call, and the longest time without one. */
  take(): { transfers: number; pauseMs: number } {
    this.#endPause();
    const taken = { transfers: this.#count, pauseMs: this.#pauseMs };
    this.#count = 0;
    this.#pauseMs = 0;
    return taken;
  }

  stop(): void {
    this.#isOver = true;
  }

  #endPause(): void {
    this.#pauseMs = Math.max(this.#pauseMs, performance.now() - this.#lastAt);
    this.#lastAt = performance.now();
  }
}

async function save({ home }: BenchCluster) {
  const path = join(home, 'saved.jsonl');
  const words = [withPeakMemory, dsysProgram, 'snapshot', 'save', path, '--json'];
  const { stdout, stderr, durationMs, exitCode } = await execa(process.execPath, words, {
    env: { DSYS_HOME: home },
    reject: false,
  });
  const peakMiB = Number(stderr.split('\n').at(-1)) / 1024;
  // During faults, the command may find no instant to save, or a node whose unmerged writes are unknown.
  if (exitCode === 3 || stdout.includes('"refused":["unmerged"]'))
    return { sum: null, durationMs, peakMiB };
  if (exitCode !== 0) throw new Error(stdout + stderr);
  const input = createReadStream(path);
  let sum = 0;
  for await (const line of createInterface({ input })) {
    const { key = 'account:', text = 0 } = JSON.parse(line);
    // The accounts sort before the other keys.
    if (!key.startsWith('account:')) break;
    sum += Number(text);
  }
  input.destroy();
  rmSync(path);
  return { sum, durationMs, peakMiB };
}

async function measure(name: string, rounds: number, cluster: BenchCluster, transfers: Transfers) {
  const saves = [];
  for (let round = 0; round < rounds; round++) {
    transfers.take();
    saves.push({ ...(await save(cluster)), ...transfers.take() });
  }
  return {
    name,
    snapshots: rounds,
    wrong: saves.filter(({ sum }) => sum !== null && sum !== accounts * balance).length,
    refused: saves.filter(({ sum }) => sum === null).length,
    transfers: median(saves.map((each) => each.transfers)),
    durationMs: Math.round(median(saves.map((each) => each.durationMs))),
    pauseMs: Math.round(median(saves.map((each) => each.pauseMs))),
    peakMiB: Math.round(median(saves.map((each) => each.peakMiB))),
  };
}

/** The median time from the first request until the hold has ended. No writer is held back for longer. */
async function measureHold({ home }: BenchCluster): Promise<number> {
  await using db = await openUnrecorded({ home });
  const times: number[] = [];
  for (let round = 0; round < 21; round++) {
    await sleep(200);
    const begin = performance.now();
    await db.snapshot({ prefix: '', timeoutMs: 30_000 }, async () => {
      times.push(performance.now() - begin);
    });
  }
  return Math.round(median(times));
}

/** Kills and restarts the nodes in turn until the signal is aborted. Returns the number of kills. */
async function disturb(cluster: BenchCluster, nodes: number, signal: AbortSignal): Promise<number> {
  let kills = 0;
  for (; !signal.aborted; kills++) {
    const node = `node${1 + (kills % nodes)}`;
    await cluster.dsys('kill', node);
    await sleep(1000);
    await cluster.start(node);
    if (kills === 1) await cluster.dsys('join');
    await sleep(1000);
  }
  return kills;
}

await runProgram({
  defaults: { seconds: 1, rounds: 100, seed: 'snapshots', nodes: 5 },
  async run({ rounds, nodes, keys }, { cleanup }) {
    const cluster = await BenchCluster.prepare(nodes);
    cleanup(() => cluster.close());
    await cluster.up();
    const db = await cluster.connect();
    cleanup(() => db.close());
    const opening = Array.from({ length: accounts }, (_, n) => ({
      put: `account:${n}`,
      value: `${balance}`,
    }));
    await db.batch(opening, { timeoutMs: 60_000 });
    const transfers = new Transfers();
    const running = Promise.all([0, 1, 2, 3].map((first) => transfers.run(db, first)));
    cleanup(async () => {
      transfers.stop();
      await running;
    });
    const calm = await measure('no faults', rounds, cluster, transfers);
    const ended = new AbortController();
    const [faulty, kills] = await Promise.all([
      measure('kills and a join', rounds, cluster, transfers).finally(() => ended.abort()),
      disturb(cluster, nodes, ended.signal),
    ]);
    const small = await measure(`${accounts} keys`, 5, cluster, transfers);
    const smallHoldMs = await measureHold(cluster);
    await cluster.fill(keys);
    const large = await measure(`${keys} more keys`, 5, cluster, transfers);
    const largeHoldMs = await measureHold(cluster);
    const phases = [calm, faulty, small, large];
    const lines = phases.map(
      ({ name, ...figures }) => `${name}: ${Object.entries(figures).flat().join(' ')}`,
    );
    return {
      json: { phases, kills, smallHoldMs, largeHoldMs },
      text: [
        ...lines,
        `hold: ${smallHoldMs} ms with ${small.name}, ${largeHoldMs} ms with ${large.name}`,
        `kills: ${kills}; transfers, times and memory are medians`,
      ].join('\n'),
      broken: phases.flatMap((phase) => [
        ...(phase.wrong > 0 ? [`${phase.name}: a sum was wrong`] : []),
        ...(phase.transfers === 0 ? [`${phase.name}: no transfers succeeded`] : []),
        ...(phase.refused > 0 && phase !== faulty ? [`${phase.name}: a snapshot was refused`] : []),
      ]),
      missed: [
        ...(large.pauseMs > 2 * small.pauseMs ? ['writers pause longer with many keys'] : []),
        ...(largeHoldMs > 1.5 * smallHoldMs ? ['writers are held back longer with many keys'] : []),
        ...(large.peakMiB > 256 ? ['the command needs more than 256 MiB'] : []),
      ],
    };
  },
});
