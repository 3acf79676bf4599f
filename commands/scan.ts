// `dsys scan`: lists keys and values in key order. Pages are read one after another, not from one
// snapshot. Text is printed entry by entry, so memory use does not grow; JSON is collected into one value.

import type { Entry } from '../src/database/client/api.ts';
import { scanVisible } from '../src/redis/storage/effect-log.ts';
import { type DataFlags, jsonValue, runOperation } from '../src/ui/cli/cluster/data.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { dataFlags, numberFlag, timeFlag } from '../src/ui/cli/flags.ts';
import { type CommandResult, noOutput, type Output } from '../src/ui/cli/output.ts';
import { oneLine, printable } from '../src/ui/terminal/text.ts';

export default class Scan extends DsysCommand<typeof Scan> {
  static override summary = 'list keys and values';
  static override group = 'data';
  static override flags = {
    ...dataFlags,
    timeout: timeFlag({ description: 'timeout of a page (default: 1s, or 10s at level one)' }),
    prefix: Flags.string({ char: 'p', description: 'only keys with this prefix', helpValue: 'P' }),
    limit: numberFlag({ description: 'maximum number of entries', min: 1, max: 1_000_000_000 })(),
  };
  static override examples = ['<%= config.bin %> scan --prefix user: --limit 10'];

  async execute({ flags, output }: Input<typeof Scan>): Promise<CommandResult> {
    return runScan(flags, output);
  }
}

interface ScanFlags extends DataFlags {
  readonly prefix: string | undefined;
  readonly limit: number | undefined;
}

async function runScan(flags: ScanFlags, output: Output): Promise<CommandResult> {
  const entries: object[] = [];
  const collect = ({ key, value, text, version }: Entry): void => {
    entries.push({ key, ...jsonValue(value, text), version });
  };
  const print = (entry: Entry): void => output.line(output.quiet ? entry.key : entryLine(entry));
  const { durationMs, undecided } = await scanAll(flags, output.json ? collect : print);
  if (undecided.length > 0) output.note(describeUndecided(undecided.length));
  if (!output.json) return noOutput;
  const { consistency } = flags;
  const warning = undecided.length === 0 ? {} : { undecidedPartitions: undecided };
  const json = { entries, count: entries.length, consistency, durationMs, ...warning };
  return { json, text: () => [], names: [] };
}

async function scanAll(flags: ScanFlags, onEntry: (entry: Entry) => void) {
  const prefix = flags.prefix === undefined ? {} : { prefix: flags.prefix };
  const limit = flags.limit === undefined ? {} : { limit: flags.limit };
  const undecided = new Set<number>();
  const range = {
    ...prefix,
    ...limit,
    onUndecided: (partition: number) => undecided.add(partition),
  };
  const { durationMs } = await runOperation(flags, async (db, options) => {
    for await (const entry of scanVisible(db, { ...options, ...range })) onEntry(entry);
  });
  return { durationMs, undecided: [...undecided].sort((a, b) => a - b) };
}

function describeUndecided(count: number): string {
  const partitions = count === 1 ? '1 partition' : `${count} partitions`;
  return (
    `warning: the last writes before a restart may be missing in ${partitions}; ` +
    'scan again when a majority of the replicas is back'
  );
}

function entryLine({ key, text, value }: Entry): string {
  const shown = text === null ? `(${value.length} bytes)` : oneLine(text);
  return `${printable(key)}\t${shown}`;
}
