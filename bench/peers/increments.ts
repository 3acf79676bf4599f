// `npm run bench -- increments`: 200 concurrent increments of one key on both engines, beside 200 puts.
// Every call must succeed within its default timeout.

import type { Db } from '../../src/database/client/api.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { median, runProgram } from '../lib/runner.ts';

const calls = 200;
const clientCounts = [1, 2, 20];
const operations: Readonly<Record<string, (db: Db, key: string) => Promise<unknown>>> = {
  put: (db, key) => db.put(key, '1'),
  incr: (db, key) => db.incr(key),
  transaction: (db, key) => db.transaction((tx) => tx.incr(key)),
};

await runProgram({
  defaults: { seconds: 1, rounds: 5, seed: 'increments', nodes: 3 },
  async run({ rounds, nodes }, { cleanup }) {
    const rows: { readonly name: string; readonly rates: readonly number[] }[] = [];
    const broken: string[] = [];
    for (const engine of ['dsys', 'etcd']) {
      const cluster = await BenchCluster.prepare(nodes);
      cleanup(() => cluster.close());
      await cluster.up('--engine', engine);
      const clients = await Promise.all(
        Array.from({ length: Math.max(...clientCounts) }, () => cluster.connect()),
      );
      const time = async (name: string, count: number, key: string) => {
        const startedAt = performance.now();
        const results = await Promise.allSettled(
          Array.from({ length: calls }, (_, at) =>
            operations[name]?.(clients[at % count] as Db, key),
          ),
        );
        const rate = (1000 * calls) / (performance.now() - startedAt);
        const failed = results.filter(({ status }) => status === 'rejected').length;
        const { text } = await (clients[0] as Db).get(key);
        if (failed > 0 || text !== String(name === 'put' ? 1 : calls))
          broken.push(
            `${engine}, ${name}, ${count} clients: ${failed} failed, and the value is ${text}`,
          );
        return rate;
      };
      for (const name of Object.keys(operations)) {
        const rates: number[] = [];
        for (const count of clientCounts) {
          const all: number[] = [];
          for (let round = 0; round < rounds; round++)
            all.push(await time(name, count, `${name}/${count}/${round}`));
          rates.push(Math.round(median(all)));
        }
        rows.push({ name: `${engine} ${name}`, rates });
      }
      await Promise.all(clients.map((each) => each.close()));
      await cluster.dsys('down');
    }
    const line = (name: string, cells: readonly number[]) =>
      name.padEnd(30) + cells.map((each) => String(each).padStart(8)).join('');
    const text = [
      line('calls per second, by clients', clientCounts),
      ...rows.map(({ name, rates }) => line(name, rates)),
    ];
    return { json: { clientCounts, rows }, text: text.join('\n'), broken, missed: [] };
  },
});
