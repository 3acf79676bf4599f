// `dsys put KEY [VALUE]`: writes a value and shows which replicas acknowledged it.

import type { VersionVector } from '../src/core/model/ids.ts';
import { limits } from '../src/core/model/limits.ts';
import { advice, dsys, usageError } from '../src/foundation/errors.ts';
import { parseDurationUpTo } from '../src/foundation/home/settings.ts';
import { isObject } from '../src/foundation/input/arguments.ts';
import { presentWrite, readValue } from '../src/ui/cli/cluster/data.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { dataFlags, fenceFlag, ifVersionFlag, keyArgument, timeFlag } from '../src/ui/cli/flags.ts';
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
      parse: async (text) => parseDurationUpTo(text, limits.ttlMsMax),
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
    const value = served?.value ?? (await readValue(args.value, args.key));
    const condition = flags['if-version'] === undefined ? {} : { ifVersion: flags['if-version'] };
    const expiry = flags.ttl === undefined ? {} : { ttlMs: flags.ttl };
    const context = flags.context === undefined ? {} : { context: flags.context };
    return presentWrite({ key: args.key, flags, output, served }, (db, options) =>
      db.put(args.key, value, { ...options, ...condition, ...expiry, ...context }),
    );
  }
}

/** Parses --context as JSON. The client library validates its entries. */
function parseContext(text: string): VersionVector {
  const refusal = () =>
    usageError(
      `--context must be a JSON object, not ${text}`,
      advice`copy it from the output of ${dsys`get KEY --json`}`,
    );
  let context: unknown;
  try {
    context = JSON.parse(text);
  } catch {
    throw refusal();
  }
  if (!isObject(context)) throw refusal();
  return context as VersionVector;
}
