// dsys in the bulk benchmark.

import { readFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { join } from 'node:path';
import { randomBlock } from '../../../src/cluster/ports/port-blocks.ts';
import type { Db } from '../../../src/database/client/api.ts';
import { BenchCluster, type Build } from '../../lib/cluster.ts';
import { Tally } from './data.ts';
import { runInto, type Side } from './side.ts';

export async function startDsys(name: string, build: Build, nodes: number): Promise<Side> {
  const cluster = await BenchCluster.prepare(nodes, undefined, build);
  const port = await randomBlock(1, { owner: cluster.home });
  await cluster.up('--http', `${port}`);
  const run = (file: string, ...words: string[]) =>
    runInto(file, [process.execPath, build.program, ...words], { DSYS_HOME: cluster.home });
  let db: Db = await cluster.connect();
  return {
    name,
    connect: () => cluster.connect(),
    put: (pairs) =>
      pairs.length === 1 && pairs[0]
        ? db.put(...pairs[0])
        : db.batch(pairs.map(([put, value]) => ({ put, value }))),
    get: async (key) => (await db.get(key)).value,
    load: (_, csv) => run(devNull, 'copy', csv, 'lab'),
    async scan(prefix) {
      const tally = new Tally();
      for await (const { key, value } of db.scan({ prefix, timeoutMs: 60_000 }))
        tally.add(key, value);
      return tally;
    },
    scanLast: (prefix, limit) =>
      Array.fromAsync(db.scan({ prefix, limit, reverse: true }), ({ key }) => key),
    count: (prefix) => db.count({ prefix, timeoutMs: 60_000 }),
    async scanByCommand(prefix, file) {
      await run(file, 'scan', '--prefix', prefix, '--timeout', '1m');
      return () => tallyOf(readFileSync(file, 'utf8').trimEnd().split('\n').map(parseRow));
    },
    async scanOverHttp(prefix) {
      const token = readFileSync(join(cluster.home, 'lab.token'), 'utf8').trim();
      const url = `http://127.0.0.1:${port}/v1/scan?prefix=${prefix}&timeout=1m`;
      const response = await fetch(url, { headers: { authorization: `Bearer ${token}` } });
      const body = await response.text();
      return () => tallyOf(JSON.parse(body).entries);
    },
    async exportJson(prefix, file) {
      await run(file, 'copy', 'lab', '-', '--format', 'json', '--prefix', prefix);
      return () => tallyOf(JSON.parse(readFileSync(file, 'utf8')));
    },
    save: (file) => run(devNull, 'snapshot', 'save', file),
    async restore(file) {
      await db.close();
      await run(devNull, 'down');
      await run(devNull, 'snapshot', 'restore', file, '--yes');
      db = await cluster.connect();
    },
    deletePrefix: (prefix) => run(devNull, 'del', '--prefix', prefix, '--timeout', '1m'),
    reset: () => run(devNull, 'reset', '--yes'),
    stop: () => db.close().then(() => cluster.close()),
  };
}

function parseRow(line: string) {
  const [key = '', value = ''] = line.split('\t');
  return { key, value };
}

function tallyOf(entries: readonly { readonly key: string; readonly value: string }[]): Tally {
  const tally = new Tally();
  for (const { key, value } of entries) tally.add(key, value);
  return tally;
}
