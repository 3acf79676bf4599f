// `dsys scan`: lists keys and values in key order, or counts them.
// Text is printed page by page, so memory use does not grow; JSON is collected into one value.

import { type Cluster, openCluster } from '../src/cluster/cluster.ts';
import { nameOf, withMachineTime } from '../src/cluster/data/entry.ts';
import { jsonFields } from '../src/cluster/data/json-fields.ts';
import { limitHeap } from '../src/cluster/data/streaming-heap.ts';
import { countUserEntries, scanUserEntries } from '../src/cluster/data/user-entries.ts';
import type { Db, ReadResult, ScanOptions } from '../src/database/client/api.ts';
import { type PagedEntry, pagesOf } from '../src/database/client/scan-pages.ts';
import { advice, dsys } from '../src/foundation/errors.ts';
import { readJump } from '../src/foundation/home/clock-file.ts';
import { ifPossible } from '../src/foundation/if-possible.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { runOperation } from '../src/ui/cli/cluster/data.ts';
import { DsysCommand, Flags, type FlagsOf, type Input } from '../src/ui/cli/command.ts';
import { boundFlags, dataFlags, numberFlag, rangeOf, timeFlag } from '../src/ui/cli/flags.ts';
import { type CommandResult, noOutput } from '../src/ui/cli/output.ts';
import { expiryText, oneLine, printable } from '../src/ui/terminal/text.ts';

export default class Scan extends DsysCommand<typeof Scan> {
  static override summary = 'list keys and values';
  static override group = 'data';
  static override flags = {
    ...dataFlags('scan'),
    timeout: timeFlag({ description: 'timeout of a page (default: 1s, or 10s at level one)' }),
    prefix: Flags.string({ char: 'p', description: 'only keys with this prefix', helpValue: 'P' }),
    ...boundFlags,
    reverse: Flags.boolean({ description: 'begin with the highest key' }),
    count: Flags.boolean({ description: 'print only the number of keys', exclusive: ['limit'] }),
    limit: numberFlag({ description: 'maximum number of entries', min: 1, max: 1_000_000_000 })(),
  };
  static override examples = [
    '<%= config.bin %> scan --prefix user: --limit 10',
    '<%= config.bin %> scan --prefix order: --reverse --limit 10',
    '<%= config.bin %> scan --after a --before n --count',
  ];

  async execute(input: Input<typeof Scan>): Promise<CommandResult> {
    return runScan(input);
  }
}

type ScanFlags = FlagsOf<typeof Scan>;

/** What the table does not show exactly, with the first key that it concerns and the number of others. */
type Losses = Map<string, { readonly key: string; more: number }>;

/** About what the version of an entry takes in memory. */
const versionBytes = 400;

async function runScan({ flags, output, served }: Input<typeof Scan>): Promise<CommandResult> {
  const cluster = served?.cluster ?? (await openCluster(flags.name));
  let bytes = 0;
  const entries: object[] = [];
  const losses: Losses = new Map();
  const toLine = (entry: PagedEntry): string => {
    if (output.quiet) return entry.key;
    if (process.stdout.isTTY) return terminalLines(entry);
    // Scripts rely on one line with two columns for each key.
    countLosses(entry, losses);
    return entryLine(entry);
  };
  const { durationMs, undecided, count, cursor } = await scanAll(cluster, flags, (page) => {
    for (const { key, value } of page) bytes += key.length + value.length + versionBytes;
    served?.checkSize(bytes);
    if (output.json)
      for (const entry of page)
        entries.push({ key: entry.key, ...jsonFields(entry), version: entry.version });
    else if (page.length > 0) output.line(page.map(toLine).join('\n'));
  });
  if (undecided.length > 0) output.note(describeUndecided(undecided.length));
  if (losses.size > 0) output.note(describeLosses(losses, cluster, flags));
  const { consistency } = flags;
  const warning = undecided.length === 0 ? {} : { undecidedPartitions: undecided };
  if (count !== null)
    return { json: { count, ...warning }, text: () => [String(count)], names: [String(count)] };
  if (!output.json) return noOutput;
  const json = { entries, count: entries.length, cursor, consistency, durationMs, ...warning };
  return { json, text: () => [], names: [] };
}

async function scanAll(cluster: Cluster, flags: ScanFlags, onPage: (page: PagedEntry[]) => void) {
  const limit = flags.limit === undefined ? {} : { limit: flags.limit };
  const undecided = new Set<number>();
  const range = {
    ...rangeOf(flags),
    ...limit,
    ...(flags.reverse && !flags.count && { reverse: true }),
    onUndecided: (partition: number) => undecided.add(partition),
  };
  const { aheadMs } = readJump(cluster.paths.root);
  const scan = async (db: Db, options: ScanOptions) => {
    if (flags.count)
      return { count: await countUserEntries(db, { ...options, ...range }), cursor: null };
    const entries = scanUserEntries(db, { ...options, ...range });
    for await (const page of pagesOf(entries)) {
      limitHeap(page);
      onPage(page.map((entry) => withMachineTime(entry, aheadMs)));
    }
    return { count: null, cursor: ifPossible(() => entries.cursor) };
  };
  const { result, durationMs } = await runOperation(flags, scan, cluster);
  return { ...result, durationMs, undecided: [...undecided].sort((a, b) => a - b) };
}

function describeUndecided(count: number): string {
  const partitions = count === 1 ? '1 partition' : `${count} partitions`;
  return (
    `warning: the last writes before a restart may be missing in ${partitions}; ` +
    'scan again when a majority of the replicas is back'
  );
}

function entryLine(entry: PagedEntry): string {
  return `${printable(entry.key)}\t${valueText(entry)}`;
}

function valueText({ text, value }: Pick<ReadResult, 'text' | 'value'>): string {
  if (value === null) return '(deleted)';
  return text === null ? `(${value.length} bytes)` : oneLine(text);
}

function terminalLines(entry: PagedEntry): string {
  const { key, expiresAt, siblings = [] } = entry;
  const first = entryLine(entry) + (expiresAt ? `\t(${expiryText(expiresAt)})` : '');
  const others = siblings
    .slice(1)
    .map((each) => `${printable(key)}\t${valueText(each)}\t(concurrent value)`);
  return [first, ...others].join('\n');
}

function countLosses(entry: PagedEntry, losses: Losses): void {
  const { key, text, expiresAt, siblings } = entry;
  const add = (what: string): void => {
    const known = losses.get(what);
    if (known) known.more += 1;
    else losses.set(what, { key, more: 0 });
  };
  if (text === null) add('leaves out binary values');
  else if (oneLine(text) !== text || printable(key) !== key)
    add('escapes line breaks and control characters');
  if (expiresAt) add('leaves out expiry times');
  if (siblings) add('leaves out concurrent values');
}

function describeLosses(losses: Losses, { paths }: Cluster, { prefix }: ScanFlags): string {
  const lines = [...losses].map(
    ([what, { key, more }]) =>
      `warning: this table ${what} (${nameOf({ key })}${more > 0 ? ` and ${more} more` : ''})`,
  );
  const copy = dsys`copy ${paths.name} keys.jsonl ${prefix ? [`--prefix=${prefix}`] : []}`;
  return [...lines, formatAdvice(advice`for exact data, add --json, or export it: ${copy}`)].join(
    '\n',
  );
}
