// `dsys copy FROM TO`: copies keys from a cluster, a snapshot or a file to a cluster.

import { DsysError } from '../src/foundation/errors.ts';
import { clusterNames } from '../src/foundation/home/home.ts';
import { count } from '../src/foundation/phrases.ts';
import { openForWriting } from '../src/ui/cli/cluster/attached.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { durationText } from '../src/ui/terminal/text.ts';

export default class Copy extends DsysCommand<typeof Copy> {
  static override summary = 'copy keys from a cluster or a file to a cluster';
  static override description =
    'Keys with the same name are overwritten, others stay. The clusters may have different engines. A file ' +
    'is a snapshot, JSON lines with "key" and "value", or CSV or TSV with these two columns. Every key is ' +
    'checked before the first write.';
  static override group = 'data';
  static override args = {
    from: Args.string({
      required: true,
      ignoreStdin: true,
      description: 'a cluster, or else a snapshot or a file',
    }),
    to: Args.string({ required: true, ignoreStdin: true, description: 'a running cluster' }),
  };
  static override flags = {
    prefix: Flags.string({
      char: 'p',
      description: 'only keys that begin with this text',
      helpValue: 'P',
    }),
    'dry-run': Flags.boolean({ description: 'only check and count the keys' }),
    header: Flags.boolean({ description: 'CSV: the first row is a header, whatever its names' }),
    encoding: Flags.custom<string>({
      parse: async (name) => parseEncoding(name),
      description: 'of a file that is not Unicode, such as windows-1252',
      helpValue: 'NAME',
    })(),
  };
  static override completions = { from: 'sources', to: 'clusters' } as const;
  static override examples = [
    '<%= config.bin %> copy lab prod --prefix user:',
    '<%= config.bin %> copy users.csv lab --dry-run',
  ];

  async execute({ args, flags, output }: Input<typeof Copy>): Promise<CommandResult> {
    const { copyKeys } = await import('../src/cluster/data/copy.ts');
    const { from, to } = args;
    const { prefix = '', 'dry-run': dryRun, header, encoding } = flags;
    const options = { prefix, dryRun, header, encoding, interruptible };
    if (!dryRun && clusterNames().includes(to)) await openForWriting(to, output);
    const progress = await output.phases();
    const startedAt = performance.now();
    const { warnings, ...copied } = await copyKeys(from, to, { ...options, progress }).finally(() =>
      progress.stop(),
    );
    const elapsedMs = Math.round(performance.now() - startedAt);
    const source = copied.source === 'snapshot' ? `snapshot ${from}` : from;
    const what = `${count(copied.keys, 'key')} from ${source} to ${to}`;
    return {
      json: { from, to, ...copied, dryRun, elapsedMs },
      text: () => [summaryLine(what, copied.overwritten, dryRun ? null : elapsedMs)],
      names: [String(copied.keys)],
      warnings,
    };
  }
}

/** `elapsedMs` is null for a dry run. */
function summaryLine(what: string, overwritten: number | null, elapsedMs: number | null): string {
  const number = overwritten ?? 'an unknown number';
  return elapsedMs === null
    ? `would copy ${what}, and overwrite ${number}`
    : `copied ${what} in ${durationText(elapsedMs)}, and overwrote ${number}`;
}

/** UTF-8 and UTF-16 are recognized by the first bytes of a file, so naming them changes nothing. */
function parseEncoding(name: string): string {
  try {
    const { encoding } = new TextDecoder(name);
    return encoding.startsWith('utf-') ? 'UTF-8' : encoding;
  } catch (cause) {
    throw new DsysError({
      code: 'usage',
      message: `${JSON.stringify(name)} is not a known encoding`,
      hint: 'use a name such as windows-1252, windows-1251, macintosh, shift_jis or gbk',
      cause,
    });
  }
}
