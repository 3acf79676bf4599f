// `dsys locks`: shows who holds which lock.

import { openCluster } from '../src/cluster/cluster.ts';
import { withConnection } from '../src/cluster/connection.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, timeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Locks extends DsysCommand<typeof Locks> {
  static override summary = 'show locks, elections and their holders';
  static override group = 'look';
  static override flags = {
    ...clusterFlag,
    timeout: timeFlag({ description: 'how long to wait (default 1s)' }),
  };
  static override examples = ['<%= config.bin %> locks'];

  async execute({ flags, served }: Input<typeof Locks>): Promise<CommandResult> {
    const cluster = served?.cluster ?? (await openCluster(flags.name));
    const state = await withConnection(cluster, (db) =>
      db.control({ timeoutMs: flags.timeout ?? 1000 }),
    );
    const { locks, leases } = state;
    return {
      json: { locks, ...(leases && { leases }) },
      text: async () => (await import('../src/ui/terminal/lock-view.ts')).holderLines(state),
      names: locks.map(({ name }) => name),
    };
  }
}
