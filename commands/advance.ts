// `dsys advance TIME`: lets the time of the whole cluster jump forward.

import { openCluster } from '../src/cluster/cluster.ts';
import { advanceTime } from '../src/cluster/faults/advance.ts';
import { exactDuration } from '../src/foundation/units.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, timeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Advance extends DsysCommand<typeof Advance> {
  static override summary = 'move cluster time forward, so that TTLs and locks expire';
  static override group = 'code';
  static override args = {
    time: Args.string({
      name: 'TIME',
      required: true,
      ignoreStdin: true,
      description: 'such as 90s, 1h or 30d',
    }),
  };
  static override flags = {
    ...clusterFlag,
    timeout: timeFlag({ description: 'how long to wait for what expires (default 10s)' }),
  };
  static override examples = ['<%= config.bin %> advance 1h'];

  async execute({ args, flags, output }: Input<typeof Advance>): Promise<CommandResult> {
    const advanced = await advanceTime(await openCluster(flags.name), args.time, flags.timeout);
    const now = advanced.now.toISOString();
    if (!advanced.settled)
      output.note('! not all partitions have caught up; they do when they have a leader');
    return {
      json: { ...advanced, now },
      text: () => [`it is now ${now}, ${exactDuration(advanced.aheadMs)} ahead of this machine`],
      names: [now],
    };
  }
}
