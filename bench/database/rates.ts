// `npm run bench -- rates --program DIR/bin/dsys.js`: measures puts and gets per second, in turn with
// another build. Goal: at least 0.95 of its rates. Without `--program`, this build is compared with itself,
// which shows how much the figures vary.

import { tmpdir } from 'node:os';
import type { Db } from '../../src/database/client/api.ts';
import { BenchCluster, loadBuild } from '../lib/cluster.ts';
import { compareInTurn } from '../lib/load.ts';
import { dsysProgram } from '../lib/processes.ts';
import { runProgram } from '../lib/runner.ts';
import { smallValue } from '../lib/store.ts';

const ratioMin = 0.95;
const keyOf = (number: number) => `key:${number % 10_000}`;
const operations = {
  put: (db: Db) => (number: number) => db.put(keyOf(number), smallValue, { timeoutMs: 30_000 }),
  get: (db: Db) => (number: number) => db.get(keyOf(number), { timeoutMs: 30_000 }),
};

await runProgram({
  defaults: { seconds: 12, rounds: 1, seed: 'rates', nodes: 3 },
  async run({ seconds, nodes, program = dsysProgram }, { cleanup }) {
    const clients: Db[] = [];
    // Both clients are loaded from their bundles, so that they differ only in their version.
    for (const each of [dsysProgram, program]) {
      const cluster = await BenchCluster.prepare(nodes, tmpdir(), await loadBuild(each));
      cleanup(() => cluster.close());
      await cluster.up();
      const db = await cluster.connect();
      cleanup(() => db.close());
      clients.push(db);
    }
    const rows = [];
    for (const [verb, operation] of Object.entries(operations)) {
      for (const inFlight of [256, 1]) {
        const [own = 0, other = 0] = await compareInTurn(
          clients.map((db) => operation(db)),
          { inFlight, seconds },
        );
        rows.push({ name: `${verb}, ${inFlight} in flight`, own, other, ratio: own / other });
      }
    }
    const lines = rows.map(
      ({ name, own, other, ratio }) =>
        `${name.padEnd(19)} ${own.toFixed(0)}/s, other build ${other.toFixed(0)}/s: ${ratio.toFixed(2)}`,
    );
    const missed = rows
      .filter(({ ratio }) => ratio < ratioMin)
      .map(({ name }) => `${name}: less than ${ratioMin} of the other build's rate`);
    return { json: { rows }, text: lines.join('\n'), broken: [], missed };
  },
});
