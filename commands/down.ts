// `dsys down [NODE…]`: stops nodes and keeps their data. Active faults remain, so it names them.

import { allClusters, kindOf } from '../src/cluster/cluster.ts';
import { unmatchedRules } from '../src/cluster/faults/faults.ts';
import { advice, dsys, usageError } from '../src/foundation/errors.ts';
import { permanentNames } from '../src/foundation/home/home.ts';
import { adviceForCluster } from '../src/foundation/invocation.ts';
import { faultNotice } from '../src/ui/cli/cluster/active-faults.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, timeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult, Output } from '../src/ui/cli/output.ts';
import { asDsysError } from '../src/ui/terminal/error-text.ts';

const defaultTimeoutMs = 10_000;

const leftAlone = 'is an upstream, which dsys does not stop';

export default class Down extends DsysCommand<typeof Down> {
  static override summary = 'stop a cluster and keep its data';
  static override group = 'cluster';
  static override args = {
    node: Args.string({ multiple: true, ignoreStdin: true, description: 'only these nodes' }),
  };
  static override flags = {
    ...clusterFlag,
    all: Flags.boolean({
      description: 'stop every cluster, except attached and temporary ones',
      exclusive: ['name'],
    }),
    timeout: timeFlag({ description: 'how long to wait (default 10s)' }),
  };
  static override completions = { node: 'nodes' } as const;
  static override examples = ['<%= config.bin %> down', '<%= config.bin %> down --all'];

  async execute({ args, flags, output }: Input<typeof Down>): Promise<CommandResult> {
    const words = args.node === undefined ? [] : [args.node].flat();
    const timeoutMs = flags.timeout ?? defaultTimeoutMs;
    if (!flags.all) return stop(flags.name, words, timeoutMs, output);
    if (words.length === 0) return stopAll(timeoutMs, output);
    throw usageError(
      '--all stops whole clusters, so it takes no nodes',
      advice`use ${dsys`down ${words}`}`,
    );
  }
}

async function stop(
  name: string | undefined,
  words: readonly string[],
  timeoutMs: number,
  output: Output,
): Promise<CommandResult & { readonly names: readonly string[] }> {
  const { openStoppable, stopExclusively } = await import('../src/cluster/lifecycle/down.ts');
  const cluster = await openStoppable(name);
  const { damage, upstreams } = cluster;
  if (damage !== null)
    output.note(`cluster.json cannot be used, so nodes are found by their processes: ${damage}`);
  const result = await stopExclusively(cluster, words, timeoutMs);
  if (words.length === 0)
    for (const warning of unmatchedRules(cluster)) output.note(`warning: ${warning}`);
  const { stopped, already } = result;
  const { faults, lines } = faultNotice(cluster);
  return {
    json: { cluster: { name: cluster.paths.name }, ...result, damage, faults },
    text: () => [
      ...stopped.map((node) => `stopped ${node}`),
      ...already.map(
        (node) => `${node} ${upstreams.includes(node) ? leftAlone : 'was not running'}`,
      ),
      ...lines,
    ],
    names: stopped,
  };
}

/** A cluster that does not stop fails the command, but only after the others were stopped. */
async function stopAll(timeoutMs: number, output: Output): Promise<CommandResult> {
  const attached = allClusters().filter((cluster) => kindOf(cluster) === 'attached');
  const names = permanentNames().filter(
    (name) => !attached.some(({ paths }) => paths.name === name),
  );
  const stops = names.map(async (name) => {
    const { json, names: nodes } = await stop(name, [], timeoutMs, output).catch((cause) => {
      const error = asDsysError(cause);
      const hint = adviceForCluster(error.advice, name);
      throw error.with({ message: `cluster ${name}: ${error.message}`, hint });
    });
    return { name, json, nodes };
  });
  await Promise.allSettled(stops);
  const all = await Promise.all(stops);
  const stopped = all.filter(({ nodes }) => nodes.length > 0);
  const lines = stopped.map(({ name }) => `stopped cluster ${name}`);
  return {
    json: { clusters: all.map(({ json }) => json) },
    text: () => (lines.length > 0 ? lines : ['no cluster was running']),
    names: stopped.map(({ name }) => name),
  };
}
