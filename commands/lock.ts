// `dsys lock NAME [-- COMMAND…]`: runs a command that no other holder of the lock runs at the same time.

import { holdLock } from '../src/ui/cli/cluster/hold-lock.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, refuseEmptyProgram, timeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Lock extends DsysCommand<typeof Lock> {
  static override summary = 'hold a lock, for a command or until Ctrl-C';
  static override description =
    'The command gets DSYS_LOCK_NAME and DSYS_LOCK_TOKEN. If the lock is lost or dsys is killed, it ' +
    'is stopped with its descendants, but not with a daemon or other process whose parent has exited. ' +
    'Without a terminal, as under nohup, both ignore SIGHUP. ' +
    'Pass --fence "$DSYS_LOCK_NAME:$DSYS_LOCK_TOKEN" to all reads and writes: they are refused ' +
    'once a later holder has used the key.';
  static override group = 'data';
  static override mayBeEmpty = ['COMMAND'];
  static override args = {
    name: Args.string({ name: 'NAME', required: true, ignoreStdin: true, description: 'the lock' }),
    command: Args.string({
      name: 'COMMAND',
      multiple: true,
      ignoreStdin: true,
      description: 'after --; default: hold the lock until Ctrl-C',
    }),
  };
  static override flags = {
    ...clusterFlag,
    ttl: timeFlag({
      description:
        'end the lock if this process is silent for this long; the next holder waits 5s more (default 10s)',
    }),
    timeout: timeFlag({ description: 'how long to wait for the lock (default: no limit)' }),
  };
  static override examples = ['<%= config.bin %> lock backup --timeout 10s -- ./backup.sh'];

  async execute({ args, flags, output, served }: Input<typeof Lock>): Promise<CommandResult> {
    refuseEmptyProgram(this.argv, args.command);
    const command = (args.command ?? []) as unknown as readonly string[];
    return holdLock({ lock: args.name, candidate: null, command, flags, output, served });
  }
}
