// `dsys copy FROM TO`: copies keys from one cluster to another.

import { openCluster } from '../src/harness/cluster/cluster.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { durationText } from '../src/ui/terminal/text.ts';

export default class Copy extends DsysCommand<typeof Copy> {
  static override summary = 'copy keys from one cluster to another';
  static override description =
    'Keys with the same name are overwritten, others stay. The clusters may have different engines.';
  static override group = 'data';
  static override args = {
    from: Args.string({ required: true, ignoreStdin: true, description: 'name of a cluster' }),
    to: Args.string({ required: true, ignoreStdin: true, description: 'name of another one' }),
  };
  static override flags = {
    prefix: Flags.string({
      char: 'p',
      description: 'only keys that begin with this text',
      helpValue: 'P',
    }),
  };
  static override completions = { from: 'clusters', to: 'clusters' } as const;
  static override examples = ['<%= config.bin %> copy lab prod --prefix user:'];

  async execute({ args, flags }: Input<typeof Copy>): Promise<CommandResult> {
    const { copyKeys } = await import('../src/harness/cluster/data/copy.ts');
    const from = await openCluster(args.from);
    const to = await openCluster(args.to);
    const startedAt = performance.now();
    const keys = await copyKeys(from, to, flags.prefix ?? '');
    const elapsedMs = Math.round(performance.now() - startedAt);
    const source = from.paths.name;
    const target = to.paths.name;
    return {
      json: { from: source, to: target, keys, elapsedMs },
      text: () => [`copied ${keys} keys from ${source} to ${target} in ${durationText(elapsedMs)}`],
      names: [String(keys)],
    };
  }
}
