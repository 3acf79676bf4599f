// `dsys put KEY [VALUE]`: writes a value and shows which replicas acknowledged it.

import type { VersionVector } from '../src/core/model/ids.ts';
import { putKey, readValue } from '../src/ui/cli/cluster/data.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import {
  dataFlags,
  fenceFlag,
  ifVersionFlag,
  keyArgument,
  parseContext,
  parseTtl,
  timeFlag,
} from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Put extends DsysCommand<typeof Put> {
  static override summary = 'write a value';
  static override description = "To store an empty value, pass ''. An empty stdin is refused.";
  static override group = 'data';
  static override mayBeEmpty = ['VALUE'];
  static override args = {
    key: keyArgument,
    value: Args.string({
      ignoreStdin: true,
      description: 'at most 1 MiB; - or nothing: all bytes of stdin, including a final newline',
    }),
  };
  static override flags = {
    ...dataFlags('put'),
    ...ifVersionFlag,
    ...fenceFlag,
    ttl: timeFlag({
      description: 'delete the value after this time, at most 365d',
      parse: async (text) => parseTtl(text),
    }),
    context: Flags.custom<VersionVector>({
      parse: async (text) => parseContext(text),
      description: 'replace exactly what a read with this context returned',
      helpValue: 'JSON',
    })(),
  };
  static override examples = [
    '<%= config.bin %> put user:1001 \'{"name":"Alice"}\' --consistency quorum',
    '<%= config.bin %> put logo < logo.png',
  ];

  async execute({ args, flags, output, served }: Input<typeof Put>): Promise<CommandResult> {
    const { key } = args;
    const value = served ? Buffer.from(args.value ?? '') : await readValue(args.value, key);
    return putKey({ key, flags, output, cluster: served?.cluster }, value);
  }
}
