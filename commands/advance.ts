// `dsys advance TIME`: lets the time of the whole cluster jump forward.

import { advanceTime } from '../src/cluster/advance.ts';
import { openCluster } from '../src/cluster/cluster.ts';
import { exactDuration } from '../src/home/settings.ts';
import { Args, DsysCommand, type Input } from './cli/command.ts';
import { clusterFlag, durationFlag } from './cli/flags.ts';
import type { Shown } from './cli/output.ts';

export default class Advance extends DsysCommand<typeof Advance> {
  static override summary = 'let time jump forward, so that values and locks expire';
  static override group = 'prove';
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
    timeout: durationFlag({ description: 'how long to wait for what expires (default 10s)' }),
  };
  static override examples = ['<%= config.bin %> advance 1h'];

  async execute({ args, flags, output }: Input<typeof Advance>): Promise<Shown> {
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
