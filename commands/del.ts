// `dsys del KEY`: deletes a key; succeeds even if the key does not exist.

import { presentWrite } from '../src/ui/cli/cluster/data.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { dataFlags, fenceFlag, ifVersionFlag, keyArgument } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Del extends DsysCommand<typeof Del> {
  static override summary = 'delete a key';
  static override group = 'data';
  static override args = { key: keyArgument };
  static override flags = { ...dataFlags, ...ifVersionFlag, ...fenceFlag };
  static override examples = ['<%= config.bin %> del user:1001'];

  async execute({ args, flags }: Input<typeof Del>): Promise<CommandResult> {
    const condition = flags['if-version'] === undefined ? {} : { ifVersion: flags['if-version'] };
    return presentWrite({ key: args.key, flags }, (db, options) =>
      db.del(args.key, { ...options, ...condition }),
    );
  }
}
