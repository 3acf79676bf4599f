// `dsys copy FROM TO`: copies keys from a cluster or a snapshot to a cluster.

import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { count, durationText } from '../src/ui/terminal/text.ts';

export default class Copy extends DsysCommand<typeof Copy> {
  static override summary = 'copy keys from a cluster or a snapshot to a cluster';
  static override description =
    'Keys with the same name are overwritten, others stay. The clusters may have different engines.';
  static override group = 'data';
  static override args = {
    from: Args.string({
      required: true,
      ignoreStdin: true,
      description: 'a cluster, or else a snapshot or its file',
    }),
    to: Args.string({ required: true, ignoreStdin: true, description: 'a running cluster' }),
  };
  static override flags = {
    prefix: Flags.string({
      char: 'p',
      description: 'only keys that begin with this text',
      helpValue: 'P',
    }),
    'dry-run': Flags.boolean({ description: 'only count the keys to copy and to overwrite' }),
  };
  static override completions = { from: 'clusters', to: 'clusters' } as const;
  static override examples = [
    '<%= config.bin %> copy lab prod --prefix user:',
    '<%= config.bin %> copy exercise.jsonl lab --dry-run',
  ];

  async execute({ args, flags }: Input<typeof Copy>): Promise<CommandResult> {
    const { copyKeys } = await import('../src/harness/cluster/data/copy.ts');
    const { from, to } = args;
    const { prefix = '', 'dry-run': dryRun } = flags;
    const startedAt = performance.now();
    const copied = await copyKeys(from, to, { prefix, dryRun });
    const elapsedMs = Math.round(performance.now() - startedAt);
    const overwritten = copied.overwritten ?? 'an unknown number';
    const { keys } = copied;
    const source = copied.source === 'snapshot' ? `snapshot ${from}` : from;
    const what = `${count(keys, 'key')} from ${source} to ${to}`;
    return {
      json: { from, to, ...copied, dryRun, elapsedMs },
      text: () => [
        dryRun
          ? `would copy ${what}, and overwrite ${overwritten}`
          : `copied ${what} in ${durationText(elapsedMs)}, and overwrote ${overwritten}`,
      ],
      names: [String(keys)],
    };
  }
}
