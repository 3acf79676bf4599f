// `dsys elect NAME --candidate VALUE`: waits until the candidate is elected, and holds the leadership.
// Without a candidate it shows the current leader.

import { openCluster } from '../src/cluster/cluster.ts';
import { withConnection } from '../src/cluster/connection.ts';
import { advice, DsysError, dsys, usageError } from '../src/foundation/errors.ts';
import { holdLock } from '../src/ui/cli/cluster/hold-lock.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, refuseEmptyProgram, timeFlag } from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import { type CommandResult, noOutput } from '../src/ui/cli/output.ts';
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
    timeout: timeFlag({ description: 'how long the candidate waits (default: no limit)' }),
  };
  static override examples = ['<%= config.bin %> elect scheduler --candidate "$(hostname)"'];

  async execute(input: Input<typeof Elect>): Promise<CommandResult> {
    refuseEmptyProgram(this.argv);
    const { args, flags, output, served } = input;
    const { candidate } = flags;
    if (candidate !== undefined)
      return holdLock({ lock: args.name, candidate, command: [], flags, output, served });
    if ((flags.timeout ?? flags.ttl) === undefined) return showWinners(input);
    throw usageError(
      '--timeout and --ttl need --candidate; without one, elect shows the winners until Ctrl-C',
      advice`add --candidate VALUE, or see the present winner: ${dsys`locks`}`,
    );
  }
}

async function showWinners(input: Input<typeof Elect>): Promise<CommandResult> {
  const { args, flags, output, served } = input;
  const cluster = served?.cluster ?? (await openCluster(flags.name));
  const observe = (signal: AbortSignal) =>
    withConnection(cluster, async (db) => {
      for await (const holder of db.observe(args.name, { signal })) {
        const text = holder === null ? '(nobody)' : printable(holder.value);
        const { value = null, token = null } = holder ?? {};
        output.item({ name: args.name, value, token }, text);
        await served?.stream?.drained();
      }
    });
  await interruptible(observe, served).catch((cause: unknown) => {
    const isStopped = cause instanceof DsysError && cause.code === 'interrupted';
    throw isStopped ? cause.with({ message: 'stopped watching', hint: '' }) : cause;
  });
  return noOutput;
}
