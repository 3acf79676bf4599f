// `dsys incr KEY [N]`: adds to an integer exactly once and prints the result.

import { advice, type DsysError, dsys } from '../src/foundation/errors.ts';
import { parseWhole } from '../src/foundation/home/settings.ts';
import { presentWrite, tryToRead } from '../src/ui/cli/cluster/data.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { dataFlags, fenceFlag, keyArgument, parseTtl, timeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { oneLine, printable } from '../src/ui/terminal/text.ts';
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
  static override flags = {
    ...dataFlags('incr'),
    ...fenceFlag,
    ttl: timeFlag({
      description: 'if this creates the key, delete it after this time',
      parse: async (text) => parseTtl(text),
    }),
  };
  static override examples = ['<%= config.bin %> incr visits', '<%= config.bin %> incr stock -5'];

  async execute({ args, flags, output, served }: Input<typeof Incr>): Promise<CommandResult> {
    const delta = parseWhole(args.delta, bounds);
    const write = { key: args.key, flags, output, cluster: served?.cluster };
    const expiry = flags.ttl === undefined ? {} : { ttlMs: flags.ttl };
    const shown = await presentWrite(write, (db, options) =>
      db.incr(args.key, delta, { ...options, ...expiry }),
    );
    if (shown.failure?.code === 'not-a-number') {
      const read = await tryToRead(args.key, flags, served?.cluster);
      return { ...shown, failure: withValue(shown.failure, args.key, read?.text ?? null) };
    }
    const { value } = shown.json;
    return value === undefined
      ? shown
      : { ...shown, names: [String(value)], text: sumLines(shown) };
  }
}

const shownMax = 40;

/** Shows the value in quotes. It may look like a number, because `echo 5 | dsys put` stores a newline too. */
function withValue(failure: DsysError, key: string, text: string | null): DsysError {
  if (text === null) return failure;
  const value = oneLine(
    JSON.stringify(text.length > shownMax ? `${text.slice(0, shownMax)}…` : text),
  );
  const [, number, space] = /^\s*(-?\d+)(\s*)$/.exec(text) ?? [];
  const message = `incr: cannot add to ${printable(key)}, which has the value ${value}`;
  if (number === undefined || number === text) return failure.with({ message });
  const what = space?.includes('\n') ? 'the newline' : 'spaces';
  return failure.with({
    message,
    hint: advice`write the number without ${what}: ${dsys`put ${key} ${number}`}`,
  });
}

/** The result on the first line, details on the second. */
function sumLines(shown: CommandResult): CommandResult['text'] {
  return async () => [
    String(shown.json.value),
    ...((await shown.text(brief)) as readonly string[]),
  ];
}
