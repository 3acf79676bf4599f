// `npm run bench -- transactions`: what transactions cost compared with a put, in the same run: one caller
// at a time, and 64 at once. All kinds take turns, so that a busy moment affects them equally.

import type { Db } from '../../src/database/client/api.ts';
import { groupOfKey } from '../../src/foundation/wire/key-hash.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { median, type Outcome, runProgram } from '../lib/runner.ts';

const value = 'x'.repeat(100);
const partitions = 64;
const turnMs = 1000;
/** A transaction over one partition, and over two, compared with a put. */
const goals = { one: 1.3, two: 3 } as const;

/** Keys of a partition that only this caller uses. */
function keysIn(partition: number, caller: number): readonly [string, string] {
  const found: string[] = [];
  for (let number = 0; found.length < 2; number++) {
    const key = `t${caller}:${number}`;
    if (groupOfKey(key, partitions) === partition) found.push(key);
  }
  return [found[0] ?? '', found[1] ?? ''];
}

type Work = (db: Db, caller: number) => () => Promise<unknown>;

const kinds: Readonly<Record<string, Work>> = {
  put: (db, caller) => {
    const [key] = keysIn(1 + (caller % partitions), caller);
    return () => db.put(key, value);
  },
  one: (db, caller) => {
    const [a, b] = keysIn(1 + (caller % partitions), caller);
    return () => db.batch([a, b].map((key) => ({ put: key, value })));
  },
  two: (db, caller) => {
    const [a] = keysIn(1 + (caller % partitions), caller);
    const [b] = keysIn(1 + ((caller + 1) % partitions), caller);
    return () => db.batch([a, b].map((key) => ({ put: key, value })));
  },
};

/** Operations per second of this many callers. */
async function rateOf(db: Db, work: Work, callers: number): Promise<number> {
  const end = performance.now() + turnMs;
  let count = 0;
  const call = async (caller: number): Promise<void> => {
    const operation = work(db, caller);
    while (performance.now() < end) {
      await operation();
      count += 1;
    }
  };
  const startedAt = performance.now();
  await Promise.all(Array.from({ length: callers }, (_, caller) => call(caller)));
  return (1000 * count) / (performance.now() - startedAt);
}

await runProgram({
  defaults: { seconds: 1, rounds: 7, seed: '1', nodes: 3 },
  async run({ rounds }, { cleanup }): Promise<Outcome> {
    const cluster = await BenchCluster.prepare();
    cleanup(() => cluster.close());
    await cluster.up();
    const db = await cluster.connect();
    cleanup(() => db.close());
    const rows: { callers: number; kind: string; perSecond: number; cost: number }[] = [];
    for (const callers of [1, 64]) {
      const rates = new Map<string, number[]>();
      for (let round = 0; round <= rounds; round++) {
        for (const [kind, work] of Object.entries(kinds)) {
          const rate = await rateOf(db, work, callers);
          // The first round warms up.
          if (round > 0) rates.set(kind, [...(rates.get(kind) ?? []), rate]);
        }
      }
      const put = median(rates.get('put') ?? []);
      for (const [kind, all] of rates) {
        const perSecond = Math.round(median(all));
        rows.push({ callers, kind, perSecond, cost: Math.round((100 * put) / perSecond) / 100 });
      }
    }
    const missed = rows.flatMap(({ callers, kind, cost }) => {
      const goal = kind === 'one' || kind === 'two' ? goals[kind] : Number.POSITIVE_INFINITY;
      return cost <= goal
        ? []
        : [`${kind} with ${callers} callers costs ${cost} puts, not ${goal}`];
    });
    const text = rows.map(
      ({ callers, kind, perSecond, cost }) =>
        `${String(callers).padStart(3)} callers  ${kind.padEnd(4)} ${perSecond}/s  ${cost} × a put`,
    );
    return { json: { rows }, text: text.join('\n'), broken: [], missed };
  },
});
