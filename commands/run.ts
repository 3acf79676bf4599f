// `dsys run -- SERVER…`: runs a cluster of any server that uses TCP, until Ctrl-C.

import { advice, dsys, exitCodes } from '../src/foundation/errors.ts';
import { selectedCluster } from '../src/foundation/home/home.ts';
import { ranges } from '../src/foundation/home/settings.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import type { Cluster } from '../src/lab/cluster/cluster.ts';
import { faultWarnings } from '../src/lab/cluster/faults/fault-warnings.ts';
import { clientAddress, describeServers } from '../src/lab/servers/server-program.ts';
import { runServers } from '../src/lab/servers/servers.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { numberFlag, timeFlag } from '../src/ui/cli/flags.ts';
import { withProgress } from '../src/ui/cli/interrupt.ts';
import { type CommandResult, noOutput } from '../src/ui/cli/output.ts';
import { crashLines } from '../src/ui/terminal/status-view.ts';
import { durationText, paletteFor } from '../src/ui/terminal/text.ts';

const defaultTimeoutMs = 30_000;

export default class Run extends DsysCommand<typeof Run> {
  static override summary = 'run your own TCP servers as a cluster, to inject faults';
  static override description =
    'Each node is one process of SERVER behind a proxy, so kill, split, slow and clients work on it. ' +
    'In its arguments, {port} is where it must listen, {peers} the addresses of the other nodes, ' +
    '{node} its name, {index} its number and {dir} its directory. Servers with a second port or a ' +
    'shared list of members use {peer-port}, {address}, {peer-address}, {members} and {member-urls}. ' +
    'All are also in the environment, as DSYS_PORT and so on. Ctrl-C deletes the cluster.';
  static override usage = 'run [FLAGS] -- SERVER...';
  static override group = 'code';
  static override args = {
    server: Args.string({
      name: 'SERVER',
      required: true,
      multiple: true,
      ignoreStdin: true,
      description: 'the program and its arguments, after --',
    }),
  };
  static override flags = {
    name: Flags.string({ description: 'name of the cluster', default: 'servers' }),
    nodes: numberFlag({ description: 'number of nodes', ...ranges.nodes })({
      char: 'n',
      default: 3,
    }),
    ready: Flags.string({
      description: 'a node is up when this request succeeds (default: when it listens)',
      helpValue: "'GET /PATH'",
    }),
    'base-port': numberFlag({ description: 'first port (default: any)', ...ranges.basePort })(),
    timeout: timeFlag({ description: 'how long to wait for the start (default 30s)' }),
  };
  static override completions = { server: 'files', name: [] } as const;
  static override examples = [
    '<%= config.bin %> run -- ./server --port {port} --peers {peers}',
    "<%= config.bin %> run --nodes 5 --name shop --ready 'GET /health' -- node shop.js",
  ];

  async execute({ args, flags, output }: Input<typeof Run>): Promise<CommandResult> {
    const { name, nodes, ready, 'base-port': basePort, timeout = defaultTimeoutMs } = flags;
    const servers = describeServers([args.server].flat(), ready);
    return withProgress(output, timeout, async (limit, progress) => {
      const options = { servers, basePort, limit, progress };
      await runServers(name, nodes, options, {
        onReady: async (cluster, elapsedMs) =>
          output.finish(await presentReady(cluster, elapsedMs)),
        onCrash:
          output.json || output.quiet
            ? null
            : (node) => output.note(crashLines(node, paletteFor(process.stderr)).join('\n')),
      });
      output.note(`cluster ${name} is stopped and deleted`);
      if (limit.signal?.aborted) process.exitCode = exitCodes.interrupted;
      return noOutput;
    });
  }
}

async function presentReady(cluster: Cluster, elapsedMs: number): Promise<CommandResult> {
  const { name } = cluster.paths;
  const nodes = cluster.nodes.map((node) => ({
    name: node,
    address: clientAddress(cluster, node),
  }));
  const here = (await selectedCluster()) === name ? [] : ['--name', name];
  return {
    json: { cluster: { name, nodes: nodes.length }, nodes, elapsedMs: Math.round(elapsedMs) },
    text: () => [
      `Cluster ${name} is ready in ${durationText(elapsedMs)}`,
      ...nodes.map((node) => `  ${node.name.padEnd(8)}  ${node.address}`),
      'Ctrl-C stops and deletes it. In another terminal:',
      formatAdvice(advice`  break it  ${dsys`isolate node1 ${here}`}`),
      formatAdvice(advice`  watch     ${dsys`ui --open ${here}`}`),
    ],
    names: cluster.nodes,
    warnings: faultWarnings(cluster),
  };
}
