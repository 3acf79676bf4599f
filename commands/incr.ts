// `dsys incr KEY [N]`: adds to an integer exactly once and prints the result.

import { parseWhole } from '../src/foundation/home/settings.ts';
import { presentWrite } from '../src/ui/cli/cluster/data.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { dataFlags, fenceFlag, keyArgument } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { brief } from '../src/verification/checkers/evidence.ts';

const bounds = { min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER };

export default class Incr extends DsysCommand<typeof Incr> {
  static override summary = 'add to a number';
  static override group = 'data';
  static override args = {
    key: keyArgument,
    delta: Args.string({
      ignoreStdin: true,
      default: '1',
      description: 'amount; may be negative',
    }),
  };
  static override flags = { ...dataFlags, ...fenceFlag };
  static override examples = ['<%= config.bin %> incr visits', '<%= config.bin %> incr stock -5'];

  async execute({ args, flags }: Input<typeof Incr>): Promise<CommandResult> {
    const delta = parseWhole(args.delta, bounds);
    const shown = await presentWrite({ key: args.key, flags }, (db, options) =>
      db.incr(args.key, delta, options),
    );
    const { value } = shown.json;
    return value === undefined
      ? shown
      : { ...shown, names: [String(value)], text: sumLines(shown) };
  }
}

/** The result on the first line, details on the second. */
function sumLines(shown: CommandResult): CommandResult['text'] {
  return async () => [
    String(shown.json.value),
    ...((await shown.text(brief)) as readonly string[]),
  ];
}
