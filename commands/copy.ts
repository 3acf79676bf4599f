// `dsys copy FROM TO`: copies keys between clusters, snapshots and files.

import type { Copied } from '../src/cluster/data/copy.ts';
import { formats, losses } from '../src/cluster/data/formats.ts';
import { DsysError, dsys, usageError } from '../src/foundation/errors.ts';
import { clusterNames } from '../src/foundation/home/home.ts';
import { count } from '../src/foundation/phrases.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { openForWriting } from '../src/ui/cli/cluster/attached.ts';
import {
  Args,
  type ArgsOf,
  DsysCommand,
  Flags,
  type FlagsOf,
  type Input,
} from '../src/ui/cli/command.ts';
import { allowFlag, yesFlag } from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import { type CommandResult, noOutput } from '../src/ui/cli/output.ts';
import type { Phases } from '../src/ui/terminal/phases.ts';
import { confirmOrRefuse } from '../src/ui/terminal/prompts.ts';

export default class Copy extends DsysCommand<typeof Copy> {
  static override summary = 'copy keys between clusters and files';
  static override description =
    'Keys with the same name are overwritten, others stay. The clusters may have different engines. A file ' +
    'is CSV, TSV, JSON or JSON lines, and the source can also be a snapshot. Every key is checked before ' +
    'the first write, and if any data would be lost or changed, nothing is written.';
  static override group = 'data';
  static override args = {
    from: Args.string({
      required: true,
      ignoreStdin: true,
      description: 'a cluster, or else a snapshot, a file, or - for stdin',
    }),
    to: Args.string({
      required: true,
      ignoreStdin: true,
      description: 'a running cluster, a file, or - for stdout',
    }),
  };
  static override flags = {
    prefix: Flags.string({
      char: 'p',
      description: 'only keys that begin with this text',
      helpValue: 'P',
    }),
    'dry-run': Flags.boolean({ description: 'only check and count the keys' }),
    format: Flags.option({ options: formats, description: 'of the file (default: by its name)' })(),
    key: Flags.string({
      description: 'store each row as JSON, with this column as its key',
      helpValue: 'COLUMN',
    }),
    header: Flags.boolean({
      allowNo: true,
      description: 'CSV: the first row is a header, whatever its names; --no-header: it is data',
    }),
    encoding: Flags.custom<string>({
      parse: async (name) => parseEncoding(name),
      description: 'of a file that is not Unicode, such as windows-1252',
      helpValue: 'NAME',
    })(),
    allow: allowFlag(losses),
    yes: yesFlag('replace a file, or keys of an attached cluster, without asking'),
  };
  static override completions = { from: 'sources', to: 'destinations' } as const;
  static override examples = [
    '<%= config.bin %> copy lab prod --prefix user:',
    '<%= config.bin %> copy lab users.csv --prefix user:',
    '<%= config.bin %> copy people.csv lab --key id --dry-run',
  ];

  async execute({ args, flags, output }: Input<typeof Copy>): Promise<CommandResult> {
    const { from, to } = args;
    const dryRun = flags['dry-run'];
    const usesStdout = to === '-' && !dryRun;
    if (usesStdout && output.json)
      throw usageError(
        '--json and - both need stdout',
        'name a file, or use --format json instead',
      );
    if (!dryRun && clusterNames().includes(to)) await openForWriting(to, output);
    const progress = await output.phases();
    const startedAt = performance.now();
    const { warnings, ...copied } = await copy(args, flags, progress, this.argv);
    const elapsedMs = Math.round(performance.now() - startedAt);
    const json = { from, to, ...copied, dryRun, elapsedMs };
    if (!usesStdout)
      return { json, text: () => [summaryLine(json)], names: [String(copied.keys)], warnings };
    output.note(summaryLine(json));
    return { ...noOutput, warnings };
  }
}

async function copy(
  { from, to }: ArgsOf<typeof Copy>,
  flags: FlagsOf<typeof Copy>,
  progress: Phases,
  argv: readonly string[],
): Promise<Copied> {
  const { copyKeys } = await import('../src/cluster/data/copy.ts');
  const { prefix = '', 'dry-run': dryRun } = flags;
  const confirm = async (question: string) => {
    progress.stop();
    if (!flags.yes) await confirmOrRefuse(question, dsys`copy --yes ${argv}`);
  };
  const options = { ...flags, ...streams(progress), prefix, dryRun, confirm };
  return copyKeys(from, to, { ...options, interruptible, progress }).finally(() => progress.stop());
}

function streams(progress: Phases) {
  return {
    stdin(): AsyncIterable<Uint8Array> {
      if (process.stdin.isTTY) process.stderr.write('type the rows, then press Ctrl-D\n');
      return process.stdin;
    },
    print(piece: string | Uint8Array): Promise<void> {
      progress.stop();
      // After a failed write, the listener for errors of stdout ends the process.
      return new Promise((resolve) => process.stdout.write(piece, (error) => error || resolve()));
    },
  };
}

interface Summary extends Omit<Copied, 'warnings'> {
  readonly from: string;
  readonly to: string;
  readonly dryRun: boolean;
  readonly elapsedMs: number;
}

function summaryLine({ from, to, dryRun, elapsedMs, ...copied }: Summary): string {
  const source = copied.source === 'snapshot' ? `snapshot ${from}` : from;
  const sides = `from ${from === '-' ? 'stdin' : source} to ${to === '-' ? 'stdout' : to}`;
  const what = `${count(copied.keys, 'key')} ${sides}`;
  const line = dryRun ? `would copy ${what}` : `copied ${what} in ${formatDuration(elapsedMs)}`;
  if (copied.destination === 'file') return line;
  return `${line}, and ${dryRun ? 'overwrite' : 'overwrote'} ${copied.overwritten ?? 'an unknown number'}`;
}

function parseEncoding(name: string): string {
  try {
    return new TextDecoder(name).encoding;
  } catch (cause) {
    throw new DsysError({
      code: 'usage',
      message: `${JSON.stringify(name)} is not a known encoding`,
      hint: 'use a name such as windows-1252, windows-1251, macintosh, shift_jis or gbk',
      cause,
    });
  }
}
