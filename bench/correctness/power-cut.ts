// `npm run torture:power -- --rounds 20`: simulates a power failure at a random moment during or
// after `up` and `join`, under load. Afterwards `up` must work, every node whose `join` had
// succeeded must be a member, and no acknowledged write may be lost. Requires Linux and root
// (bench/correctness/loop-disk.ts).

import { setTimeout as sleep } from 'node:timers/promises';
import { type Random, seededRandom } from '../../src/core/model/random.ts';
import { Workload } from '../lib/checked-load.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { type Cleanup, runProgram } from '../lib/runner.ts';
import { LoopDisk } from './loop-disk.ts';

const moments = ['after up', 'during join', 'after join', 'during up'] as const;
type Moment = (typeof moments)[number];

interface Round {
  readonly cleanup: Cleanup;
  readonly disk: LoopDisk;
  readonly cluster: BenchCluster;
  readonly random: Random;
}

interface Result {
  readonly acknowledged: number;
  readonly violations: readonly string[];
}

const workers = 8;
const nodes = 3;
/** Roughly as long as an `up` or a `join` takes. */
const delayMsMax: Readonly<Record<Moment, number>> = {
  'after up': 1000,
  'during join': 1500,
  'after join': 300,
  'during up': 400,
};

/** Nothing has been acknowledged yet. The next `up` must work despite the files that were left. */
async function cutDuringUp({ disk, cluster, random }: Round): Promise<Result> {
  const up = succeeds(cluster.up());
  await sleep(random.below(delayMsMax['during up']));
  await Promise.all([up, disk.cutPower()]);
  await cluster.up();
  return { acknowledged: 0, violations: [] };
}

async function cutUnderLoad(environment: Round, moment: Moment): Promise<Result> {
  const { disk, cluster, random, cleanup } = environment;
  await cluster.up();
  const db = await cluster.connect();
  cleanup(() => db.close());
  const workload = new Workload({ db, random });
  cleanup(async () => workload.stop());
  const load = workload.run(workers);
  const joining = moment === 'after up' ? null : succeeds(cluster.dsys('join'));
  if (moment === 'after join') await joining;
  await sleep(random.below(delayMsMax[moment]));
  await disk.cutPower();
  workload.stop();
  const joined = (await joining) === true;
  await load;
  await cluster.dsys('up');
  const members = (await cluster.status()).nodes.length;
  await workload.verify();
  await db.close();
  const missing =
    joined && members === nodes ? ['a node is not a member although its join had succeeded'] : [];
  const { acknowledged } = workload.tally.writes;
  return { acknowledged, violations: [...workload.violations, ...missing] };
}

async function succeeds(command: Promise<unknown>): Promise<boolean> {
  return command.then(
    () => true,
    () => false,
  );
}

await runProgram({
  defaults: { seconds: 1, rounds: 20, seed: '1', nodes },
  async run({ rounds, seed }, { cleanup, say }) {
    const results: (Result & { readonly moment: Moment })[] = [];
    const disk = new LoopDisk();
    cleanup(async () => disk.remove());
    for (let round = 0; round < rounds; round++) {
      const moment = moments[round % moments.length] ?? 'after up';
      const cluster = await BenchCluster.prepare(nodes, disk.directory);
      cleanup(() => cluster.close());
      const random = seededRandom(`${seed}/${round}`);
      const environment = { disk, cluster, random, cleanup };
      const during = moment === 'during up';
      const result = await (during ? cutDuringUp(environment) : cutUnderLoad(environment, moment));
      await cluster.close();
      say(`${round + 1}. power cut ${moment}: ${result.acknowledged} writes acknowledged`);
      results.push({ moment, ...result });
    }
    const violations = results.flatMap((result) => result.violations);
    const acknowledged = results.reduce((sum, result) => sum + result.acknowledged, 0);
    return {
      json: { seed, rounds, results },
      text: `${rounds} power cuts, ${acknowledged} acknowledged writes, ${violations.length} violations`,
      broken: violations,
      missed: [],
    };
  },
});
