// `dsys elect NAME --candidate VALUE`: waits until the candidate is elected, and holds the leadership.
// Without a candidate it shows the current leader.

import { openCluster } from '../src/cluster/cluster.ts';
import { withConnection } from '../src/cluster/connection.ts';
import { holdLock } from '../src/ui/cli/cluster/hold-lock.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, timeFlag } from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import { type CommandResult, noOutput, type Output } from '../src/ui/cli/output.ts';
import { printable } from '../src/ui/terminal/text.ts';

export default class Elect extends DsysCommand<typeof Elect> {
  static override summary = 'elect one leader among your own processes, or show who leads';
  static override group = 'data';
  static override args = {
    name: Args.string({
      name: 'NAME',
      required: true,
      ignoreStdin: true,
      description: 'the election',
    }),
  };
  static override flags = {
    ...clusterFlag,
    candidate: Flags.string({
      description: 'stand for election with this value; without it, show the winners',
      helpValue: 'VALUE',
    }),
    ttl: timeFlag({ description: 'resign if this process stops answering (default 10s)' }),
    timeout: timeFlag({ description: 'how long to wait (default: no limit)' }),
  };
  static override examples = ['<%= config.bin %> elect scheduler --candidate "$(hostname)"'];

  async execute({ args: { name }, flags, output }: Input<typeof Elect>): Promise<CommandResult> {
    const { candidate } = flags;
    if (candidate === undefined) return showWinners(name, flags.name, output);
    return holdLock({ lock: name, candidate, command: [], flags, output });
  }
}

async function showWinners(
  election: string,
  cluster: string | undefined,
  output: Output,
): Promise<CommandResult> {
  const opened = await openCluster(cluster);
  await interruptible((signal) =>
    withConnection(opened, async (db) => {
      for await (const holder of db.observe(election, { signal })) {
        const text = holder === null ? '(nobody)' : printable(holder.value);
        const { value = null, token = null } = holder ?? {};
        output.item({ name: election, value, token }, text);
      }
    }),
  );
  return noOutput;
}
