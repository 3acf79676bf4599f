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
  parseLease,
  parseTtlOrKeep,
} from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Put extends DsysCommand<typeof Put> {
  static override summary = 'write a value';
  static override description =
    "To store an empty value, pass ''. An empty stdin is refused. " +
    'A put removes the TTL or lease of the key, unless it has --ttl keep.';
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
    ttl: Flags.custom<number | 'keep'>({
      description:
        'delete the value after this time, at most 365d; keep: when the old one would end',
      helpValue: 'TIME',
      parse: async (text) => parseTtlOrKeep(text),
    })(),
    hold: Flags.boolean({
      description: 'keep the key while this command runs, and for --ttl (10s) if it is killed',
    }),
    lease: Flags.custom<number>({
      description: 'delete the value when this lease of put --hold ends',
      helpValue: 'ID',
      exclusive: ['ttl', 'hold'],
      parse: async (text) => parseLease(text),
    })(),
    context: Flags.custom<VersionVector>({
      parse: async (text) => parseContext(text),
      description: 'replace exactly what a read with this context returned',
      helpValue: 'JSON',
    })(),
  };
  static override examples = [
    '<%= config.bin %> put user:1001 \'{"name":"Alice"}\' --consistency quorum',
    '<%= config.bin %> put logo < logo.png',
    '<%= config.bin %> put services/api/1 10.0.0.7:8080 --hold',
  ];

  async execute({ args, flags, output, served }: Input<typeof Put>): Promise<CommandResult> {
    const { key } = args;
    const value = served ? Buffer.from(args.value ?? '') : await readValue(args.value, key);
    if (flags.hold) {
      const { holdKey } = await import('../src/ui/cli/cluster/hold-key.ts');
      return holdKey({ key, flags, output }, value, served);
    }
    return putKey({ key, flags, output, cluster: served?.cluster }, value);
  }
}
