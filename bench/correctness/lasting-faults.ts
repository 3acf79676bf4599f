// Checks that a cluster keeps working while a fault lasts. Each row of the table starts a cluster, injects
// one fault, never heals it, and runs every verb. Rows have names like `isolate/leader/3`, and `--only`
// selects them by parts of their names, as in `--only isolate,follower/5`. The word `status` among them
// selects that column. It is the only column of the rows in which a majority has the fault.

import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterReport } from '../../src/cluster/status/report.ts';
import type { Db } from '../../src/database/client/api.ts';
import { groupOfKey } from '../../src/foundation/wire/key-hash.ts';
import { BenchCluster, loadBuild, thisBuild } from '../lib/cluster.ts';
import { runProgram } from '../lib/runner.ts';
import { type LastingFault, lastingFaults } from './lasting-faults/faults.ts';
import { expectTrueHealth } from './lasting-faults/health.ts';
import {
  changesOfMembers,
  operations,
  queries,
  type RowContext,
  storedKeys,
  type Verb,
} from './lasting-faults/verbs.ts';

const partitions = 8;
const operationMsMax = 20_000;
const commandMsMax = 90_000;

interface Row {
  readonly name: string;
  readonly fault: LastingFault;
  readonly target: string;
  readonly nodes: number;
}

interface Cell {
  readonly verb: string;
  readonly outcome: 'ok' | 'refused' | 'unknown' | 'failed';
  readonly ms: number;
  readonly why?: string;
}

const rows = [3, 5].flatMap((nodes) =>
  lastingFaults.flatMap((fault) =>
    ['leader', 'follower', fault.harm === 'none' ? 'all' : 'majority'].map(
      (target): Row => ({ name: `${fault.name}/${target}/${nodes}`, fault, target, nodes }),
    ),
  ),
);

async function prepare(cluster: BenchCluster, db: Db, { fault, target }: Row): Promise<RowContext> {
  const { nodes, consensus } = (await cluster.dsys('status')) as ClusterReport;
  const led = consensus.partitions.find(({ leader }) => leader === consensus.control.leader);
  const partition = led ?? consensus.partitions[0];
  const node = partition?.replicas.find(
    (each) => (each === partition.leader) === (target !== 'follower'),
  );
  const pid = nodes.find(({ name }) => name === node)?.pid;
  assert(partition && node && pid, 'the new cluster has no leader');
  const keyFor = (prefix: string, id = partition.id): string => {
    for (let number = 0; ; number++)
      if (groupOfKey(`${prefix}:${number}`, partitions) === id) return `${prefix}:${number}`;
  };
  const keys = [...storedKeys, keyFor('read'), keyFor('deleted')];
  await Promise.all(
    keys.map((key) => db.put(key, 'stored', { consistency: 'all', timeoutMs: operationMsMax })),
  );
  const changes = db.watch({ prefix: 'watched' });
  await changes.ready;
  const partitionKeys = consensus.partitions.map(({ id }) => keyFor('health', id));
  const peer = partition.replicas.find((each) => each !== node) ?? '';
  return {
    cluster,
    db,
    fault,
    node,
    peer,
    isSlow: fault.name === 'clients-slow' && target === 'all',
    partitionKeys,
    pid,
    key: keyFor('probe'),
    keyFor,
    changes,
  };
}

async function runCell(
  context: RowContext,
  [verb, run]: [string, Verb],
  msMax: number,
): Promise<Cell> {
  const begin = performance.now();
  const late = sleep(msMax, null, { ref: false }).then(() => assert.fail('it did not end'));
  const result = await Promise.race([run(context), late]).then(
    (value) => ({ outcome: value === 'refused' || value === 'unknown' ? value : 'ok' }) as const,
    (error: unknown) => ({ outcome: 'failed', why: String(error) }) as const,
  );
  return { verb, ...result, ms: Math.round(performance.now() - begin) };
}

async function runRow(cluster: BenchCluster, row: Row, isStatusOnly: boolean): Promise<Cell[]> {
  await cluster.up('--partitions', `${partitions}`);
  await using db = await cluster.connect();
  const context = await prepare(cluster, db, row);
  const { node, peer } = context;
  const target = { all: 'all', majority: `${node},${peer}` }[row.target] ?? node;
  const [command = '', ...rest] = row.fault.command.replace('NODE', target).split(' ');
  await cluster.dsys(command, ...rest);
  const runAll = (verbs: Readonly<Record<string, Verb>>, msMax: number) =>
    Promise.all(Object.entries(verbs).map((verb) => runCell(context, verb, msMax)));
  const effect = async () => assert(await row.fault.isInEffect(context), 'the fault has no effect');
  const checkStatus = () => runAll({ status: expectTrueHealth }, commandMsMax);
  if (isStatusOnly || row.target === 'majority') return await checkStatus();
  // A write at `one` is never sent twice, so the client must first notice a node that has gone silent.
  const failover = () => db.put(context.key, 'x', { timeoutMs: operationMsMax });
  const cells = [
    ...(await runAll({ effect }, operationMsMax)),
    ...(await runAll({ failover }, operationMsMax)),
    ...(await runAll(operations, operationMsMax)),
    ...(await checkStatus()),
    ...(await runAll(queries, commandMsMax)),
  ];
  for (const verb of Object.entries(changesOfMembers)) {
    cells.push(await runCell(context, verb, commandMsMax));
    // The later changes assume that this one has ended.
    if (cells.at(-1)?.outcome === 'failed') break;
  }
  return cells;
}

function formatRow(name: string, cells: readonly Cell[]): string {
  const verbs = (outcome: Cell['outcome']) =>
    cells.filter((cell) => cell.outcome === outcome).map(({ verb }) => verb);
  const [slowest] = [...cells].sort((a, b) => b.ms - a.ms);
  const refused = verbs('refused').join(', ') || 'none';
  const unknown = verbs('unknown').map((verb) => `; unknown: ${verb}`);
  const counts = `${verbs('ok').length} ok; refused: ${refused}${unknown.join('')}`;
  return [
    `${name.padEnd(26)} ${counts}; slowest: ${slowest?.verb}, ${slowest?.ms} ms`,
    ...cells.flatMap(({ verb, why }) => (why === undefined ? [] : `  FAILED ${verb}: ${why}`)),
  ].join('\n');
}

await runProgram({
  defaults: { seconds: 1, rounds: 1, seed: 'lasting-faults', nodes: 3 },
  async run({ only = '', jobs, program }, { cleanup, say }) {
    const build = program === undefined ? thisBuild : await loadBuild(program);
    const isStatusOnly = only.split(',').includes('status');
    const queue = rows.filter(
      ({ name }) =>
        only === 'status' || only.split(',').some((word) => `/${name}`.includes(`/${word}`)),
    );
    assert(queue.length > 0, `no row matches ${only}`);
    const results: Record<string, readonly Cell[]> = {};
    const work = async (): Promise<void> => {
      for (let row = queue.shift(); row !== undefined; row = queue.shift()) {
        const cluster = await BenchCluster.prepare(row.nodes, tmpdir(), build);
        cleanup(() => cluster.close());
        const cells = await runRow(cluster, row, isStatusOnly).catch((error: unknown): Cell[] => [
          { verb: 'setup', outcome: 'failed', ms: 0, why: String(error) },
        ]);
        results[row.name] = cells;
        say(formatRow(row.name, cells));
        // A node with a stalled disk would take long to stop.
        await cluster.attempt('kill', 'all');
        await cluster.close();
      }
    };
    await Promise.all(Array.from({ length: jobs }, work));
    const broken = Object.entries(results).flatMap(([name, cells]) =>
      cells.filter(({ outcome }) => outcome === 'failed').map(({ verb }) => `${name}: ${verb}`),
    );
    const all = Object.values(results);
    const text = `${all.length} rows, ${all.flat().length} cells, ${broken.length} failed`;
    return { json: { rows: results }, text, broken, missed: [] };
  },
});
