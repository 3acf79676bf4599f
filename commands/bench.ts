// `dsys bench`: measures throughput and latency under load from one process.

import { kindOf, openStore } from '../src/cluster/cluster.ts';
import { withConnection } from '../src/cluster/connection.ts';
import { viaOf } from '../src/cluster/faults/target.ts';
import { expectCapability } from '../src/database/client/capabilities.ts';
import { writeFileWhole } from '../src/foundation/atomic-files.ts';
import { exitCodes, usageError } from '../src/foundation/errors.ts';
import { parseDuration } from '../src/foundation/units.ts';
import { confirmLoad, openForWriting, warnOfKeysLeft } from '../src/ui/cli/cluster/attached.ts';
import { DsysCommand, Flags, type FlagsOf, type Input } from '../src/ui/cli/command.ts';
import {
  clusterFlag,
  confirmLoadFlag,
  consistencyFlag,
  numberFlag,
  timeFlag,
  viaFlag,
} from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import type { CommandResult, Output } from '../src/ui/cli/output.ts';
import { benchLines, levelsChart, levelsLines } from '../src/ui/terminal/bench-view.ts';

export default class Bench extends DsysCommand<typeof Bench> {
  static override summary = 'measure the throughput and latency of the running cluster';
  static override group = 'prove';
  static override flags = {
    ...clusterFlag,
    op: Flags.option({ options: ['put', 'get'] as const })({
      default: 'put' as const,
      description: 'operation to measure',
    }),
    clients: numberFlag({
      description: 'operations in flight (default 64; with --levels 32, and with --via too 4)',
      min: 1,
      max: 100_000,
    })(),
    duration: timeFlag({
      description: 'how long it runs (default 10s)',
      parse: async (text) => durationOf(text),
    }),
    consistency: consistencyFlag(),
    via: viaFlag,
    'value-bytes': numberFlag({ description: 'bytes per value', min: 0, max: 1 << 20 })({
      default: 100,
    }),
    keys: numberFlag({ description: 'number of keys', min: 1, max: 10_000_000 })({
      default: 10_000,
    }),
    distribution: Flags.option({ options: ['uniform', 'zipf'] as const })({
      default: 'uniform' as const,
      description: 'how keys are chosen; zipf makes a few keys hot',
    }),
    seed: Flags.string({ default: '1', description: 'seed for the choice of keys' }),
    levels: Flags.boolean({
      default: false,
      description: 'compare one, quorum and all, on a quiet cluster and with faults',
    }),
    svg: Flags.string({ description: 'with --levels: also draw a chart', helpValue: 'FILE' }),
    ...confirmLoadFlag,
  };
  static override examples = [
    '<%= config.bin %> bench --duration 5s',
    '<%= config.bin %> bench --distribution zipf --keys 100',
    '<%= config.bin %> bench --levels --svg levels.svg',
    '<%= config.bin %> bench --levels --via zone=eu',
  ];

  async execute({ flags, output }: Input<typeof Bench>): Promise<CommandResult> {
    const seconds = (flags.duration ?? 10_000) / 1000;
    if (flags.levels && flags.distribution !== 'uniform') {
      const message = `--levels uses its own keys, so it cannot use --distribution ${flags.distribution}`;
      throw usageError(message, 'leave out one of the two flags');
    }
    if (flags.levels) return benchLevels({ ...flags, seconds }, output);
    return benchOperation(flags, seconds, output);
  }
}

async function benchOperation(
  flags: FlagsOf<typeof Bench>,
  seconds: number,
  output: Output,
): Promise<CommandResult> {
  const { op, clients = 64, consistency, keys, distribution, seed } = flags;
  const cluster = await openForWriting(flags.name, output);
  const plan = {
    ...viaOf(flags, cluster),
    op,
    clients,
    seconds,
    consistency,
    valueBytes: flags['value-bytes'],
    keys,
    distribution,
    seed,
  };
  expectCapability(kindOf(cluster), 'store');
  const { runBench, uniquePrefix } = await import('../src/cluster/bench/bench.ts');
  const prefix = uniquePrefix('bench');
  await confirmLoad(cluster, { prefix, yes: flags.yes, reads: op === 'get' }, output);
  const onKeysLeft = () => warnOfKeysLeft(cluster, prefix);
  output.note(`${op} at ${consistency}, ${clients} in flight, ${seconds} s …`);
  const { result, failure } = await interruptible((signal) =>
    withConnection(cluster, (db) => runBench(db, plan, { prefix, signal, onKeysLeft })),
  );
  const text = () => benchLines(plan, result);
  const exitCode = result.interrupted ? exitCodes.interrupted : exitCodes.done;
  const shown = { json: { ...plan, ...result }, text, names: [], exitCode };
  return failure === null ? shown : { ...shown, failure };
}

function durationOf(text: string): number {
  const ms = parseDuration(text);
  if (ms >= 1000 && ms <= 3_600_000) return ms;
  const message = `a benchmark cannot last ${text}`;
  throw usageError(message, 'use a time from 1s to 1h');
}

/**
 * The maximum number of clients when consistency levels are compared. With more, the benchmark would measure
 * the speed of this client process instead of the cluster.
 */
const clientsMax = 32;
/** More clients would wait for each other at their node, which hides what the distance costs. */
const clientsOfOneNode = 4;

async function benchLevels(
  flags: {
    readonly name: string | undefined;
    readonly clients: number | undefined;
    readonly seconds: number;
    readonly via: string | undefined;
    readonly svg: string | undefined;
  },
  output: Output,
): Promise<CommandResult> {
  const cluster = await openStore(flags.name);
  const { compareLevels } = await import('../src/cluster/bench/consistency-levels.ts');
  const { clients = flags.via === undefined ? clientsMax : clientsOfOneNode } = flags;
  const plan = {
    clients: Math.min(clientsMax, clients),
    seconds: flags.seconds,
    ...viaOf(flags, cluster),
  };
  const progress = await output.phases();
  const results = await interruptible((signal) =>
    compareLevels(cluster, plan, { signal, progress }).finally(() => progress.stop()),
  );
  const { svg } = flags;
  if (svg !== undefined) writeFileWhole(svg, levelsChart(results));
  return {
    json: { ...plan, results, svg: svg ?? null },
    text: async () => [
      ...(await levelsLines(results)),
      ...(svg === undefined ? [] : [`chart: ${svg}`]),
    ],
    names: [],
  };
}
