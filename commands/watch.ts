// `dsys watch [KEY]`: prints every change of a key or prefix, until Ctrl-C.

import { openCluster } from '../src/cluster/cluster.ts';
import { withConnection } from '../src/cluster/connection.ts';
import { jsonValue } from '../src/cluster/data/json-fields.ts';
import type { Change, Changes } from '../src/database/client/api.ts';
import { DsysError } from '../src/foundation/errors.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, numberFlag } from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import { type CommandResult, noOutput, type Output } from '../src/ui/cli/output.ts';
import { oneLine, printable } from '../src/ui/terminal/text.ts';

export default class Watch extends DsysCommand<typeof Watch> {
  static override summary = 'follow changes of keys';
  static override group = 'look';
  static override args = {
    key: Args.string({ name: 'KEY', ignoreStdin: true, description: 'default: all keys' }),
  };
  static override flags = {
    ...clusterFlag,
    prefix: Flags.string({ char: 'p', description: 'only keys with this prefix', helpValue: 'P' }),
    from: Flags.string({
      description: 'continue after the change or scan with this cursor',
      helpValue: 'CURSOR',
    }),
    limit: numberFlag({ description: 'stop after N changes', min: 1, max: 1_000_000_000 })(),
  };
  static override examples = [
    '<%= config.bin %> watch user:1001',
    '<%= config.bin %> watch --prefix user:',
  ];

  async execute(input: Input<typeof Watch>): Promise<CommandResult> {
    const { args, flags } = input;
    const { prefix, from, limit = Number.POSITIVE_INFINITY } = flags;
    const range = { ...(args.key && { key: args.key }), ...(prefix && { prefix }) };
    return follow({ ...range, ...(from && { from }), limit }, input);
  }
}

interface Followed {
  readonly key?: string;
  readonly prefix?: string;
  readonly from?: string;
  readonly limit: number;
}

async function follow(
  { limit, ...range }: Followed,
  { flags, output, served }: Input<typeof Watch>,
): Promise<CommandResult> {
  const cluster = served?.cluster ?? (await openCluster(flags.name));
  const watch = (signal: AbortSignal) =>
    withConnection(cluster, async (db) => {
      const changes = db.watch({ ...range, signal });
      await changes.ready;
      output.note('watching; Ctrl-C stops it');
      served?.stream?.begin({ 'dsys-cursor': changes.cursor });
      let left = limit;
      for await (const change of untilInterrupted(changes, signal)) {
        print(change, output);
        left -= 1;
        if (left === 0) return;
        await served?.stream?.drained();
      }
    });
  await interruptible(watch, served);
  return noOutput;
}

async function* untilInterrupted(changes: Changes, signal: AbortSignal): AsyncGenerator<Change> {
  try {
    yield* changes;
  } catch (cause) {
    if (!signal.aborted) {
      if (!(cause instanceof DsysError) || !cause.retryable) throw cause;
      const { cursor } = changes;
      const message = `${cause.message}; to continue later, pass --from ${cursor}`;
      throw cause.with({ message, details: { ...cause.details, cursor } });
    }
    // The cursor for all partitions is too long to print, so refer to the JSON output instead.
    const from = changes.cursor.includes('.') ? 'the cursor that --json shows' : changes.cursor;
    const hint = `continue after the last change with --from and ${from}`;
    throw new DsysError({ code: 'interrupted', message: 'stopped watching', hint });
  }
}

function print(change: Change, output: Output): void {
  const { key, value, text, version, partition, cursor, txn } = change;
  const json = { key, ...jsonValue(value, text), version, partition, cursor };
  const shown = text === null ? `(${value?.length} bytes)` : oneLine(text);
  const line = `${printable(key)}\t${value === null ? '(deleted)' : shown}`;
  output.item(txn === undefined ? json : { ...json, txn }, output.quiet ? key : line);
}
