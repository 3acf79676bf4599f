// `dsys logs [NODE…] [-f]`: shows the logs of the nodes, merged by time.

import { openCluster } from '../src/cluster/cluster.ts';
import { expectNodes, nodeSetsOf } from '../src/cluster/faults/target.ts';
import { gatewaysOf } from '../src/cluster/processes/gateways.ts';
import { followLogs, readLogs } from '../src/cluster/processes/logs.ts';
import { nodePaths } from '../src/foundation/home/home.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, numberFlag, quietFlag } from '../src/ui/cli/flags.ts';
import { printLines } from '../src/ui/cli/log-output.ts';
import { type CommandResult, noOutput } from '../src/ui/cli/output.ts';

export default class Logs extends DsysCommand<typeof Logs> {
  static override summary = 'show node logs';
  static override group = 'look';
  static override args = {
    node: Args.string({ multiple: true, ignoreStdin: true, description: 'only these nodes' }),
  };
  static override flags = {
    ...clusterFlag,
    ...quietFlag('print only the names of the nodes (with -f: the lines)'),
    follow: Flags.boolean({ char: 'f', description: 'keep following' }),
    tail: numberFlag({ description: 'show only the last N lines', min: 1, max: 1_000_000 })(),
  };
  static override completions = { node: 'nodes' } as const;
  static override examples = [
    '<%= config.bin %> logs node2 --tail 20',
    '<%= config.bin %> logs -f',
  ];

  async execute({ args, flags, output }: Input<typeof Logs>): Promise<CommandResult> {
    const { paths, nodes, file } = await openCluster(flags.name);
    const all = [...nodes, ...gatewaysOf(paths)];
    const words = args.node === undefined ? [] : [args.node].flat();
    const named = (word: string) => expectNodes(word, all, nodeSetsOf(file));
    const names = words.length === 0 ? all : words.flatMap(named);
    const files = names.map((name) => ({ name, path: nodePaths(paths, name).log }));
    if (flags.follow) {
      const { signal } = new AbortController();
      for await (const lines of followLogs(files, flags.tail, signal))
        await printLines(lines, output.json ? 'json-lines' : 'text', process.stdout);
    } else if (output.quiet && !output.json) return { ...noOutput, names };
    else
      await printLines(readLogs(files, flags.tail), output.json ? 'json' : 'text', process.stdout);
    return noOutput;
  }
}
