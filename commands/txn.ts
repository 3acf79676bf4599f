// `dsys txn`: reads and writes several keys at one moment, or none of them.

import { type Cluster, openCluster } from '../src/cluster/cluster.ts';
import { withConnection } from '../src/cluster/connection.ts';
import { jsonValue } from '../src/cluster/data/json-fields.ts';
import { isJsonSteps, parseJsonSteps, refusePatterns } from '../src/cluster/data/json-steps.ts';
import {
  parseLine,
  parsePair,
  parseScript,
  runScript,
  runStep,
  type ScriptRead,
  type TxnStep,
} from '../src/cluster/data/txn.ts';
import type { BatchOperation, Fence, TransactionOptions } from '../src/database/client/api.ts';
import { readGivenFile } from '../src/foundation/atomic-files.ts';
import { advice, DsysError, dsys, exitCodes, usageError } from '../src/foundation/errors.ts';
import { decodeText } from '../src/foundation/input/text-file.ts';
import { openForWriting } from '../src/ui/cli/cluster/attached.ts';
import { hasPipedInput, readStandardInput } from '../src/ui/cli/cluster/data.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, fenceFlag, timeFlag } from '../src/ui/cli/flags.ts';
import { type CommandResult, noOutput, type Output } from '../src/ui/cli/output.ts';
import { hasOwnInput, isStandardInput } from '../src/ui/cli/own-input.ts';
import { asDsysError, failureText } from '../src/ui/terminal/error-text.ts';
import { printable } from '../src/ui/terminal/text.ts';

const pairs = (description: string) =>
  Flags.string({ multiple: true, description, helpValue: 'KEY=VALUE' });

export default class Txn extends DsysCommand<typeof Txn> {
  static override summary = 'change several keys at once, or none';
  static override description =
    'If the key or the value of a flag contains =, put the key in double quotes.';
  static override group = 'data';
  static override args = {
    file: Args.string({
      name: 'FILE',
      ignoreStdin: true,
      description:
        'JSON, or one step on each line (see docs/reference/transaction-files.md); - is stdin',
    }),
  };
  static override flags = {
    ...clusterFlag,
    ...fenceFlag,
    check: pairs('only if the key has this value'),
    get: Flags.string({ multiple: true, description: 'read this key', helpValue: 'KEY' }),
    put: pairs('write this value'),
    del: Flags.string({ multiple: true, description: 'delete this key', helpValue: 'KEY' }),
    timeout: timeFlag({ description: 'timeout for all attempts together (default 5s)' }),
  };
  static override examples = [
    '<%= config.bin %> txn --check stock=5 --put stock=4 --put order:1=Alice',
    `<%= config.bin %> txn --put '"token:YQ=="=Ann'`,
    'echo "incr visits" | <%= config.bin %> txn -',
  ];

  async execute({ args, flags, output, served }: Input<typeof Txn>): Promise<CommandResult> {
    const given = stepsOfFlags(flags);
    refuseUnordered(given, this.argv);
    const steps = served ? servedSteps(args, given) : await readSteps(args.file, given);
    if (steps === null) return askSteps(flags, output);
    if (steps.length > 0) return presentTransaction(flags, steps, output, served?.cluster);
    throw usageError(
      'the transaction has no steps',
      advice`use ${dsys`txn --put KEY=VALUE`}, or see ${dsys`txn --help`}`,
    );
  }
}

interface TransactionFlags {
  readonly name: string | undefined;
  readonly fence: Fence | undefined;
  readonly timeout: number | undefined;
  readonly check?: readonly string[] | undefined;
  readonly get?: readonly string[] | undefined;
  readonly put?: readonly string[] | undefined;
  readonly del?: readonly string[] | undefined;
}

/** The timeout of an interactive transaction, because a person needs more time than a program. */
const conversationMs = 60 * 60 * 1000;

/** Lines and flags run one after the other, and JSON steps as a batch. */
type Steps = readonly TxnStep[] | readonly BatchOperation[];

function servedSteps(fields: object, given: readonly TxnStep[]): Steps {
  if (!('steps' in fields)) return given;
  if (given.length === 0) return parseJsonSteps(String(fields.steps));
  throw usageError(
    'steps cannot be combined with check, get, put or del',
    'give all of them as steps',
  );
}

function parseFile(text: string): Steps {
  return isJsonSteps(text) ? parseJsonSteps(text) : parseScript(text);
}

/** Reads the steps from the flags, a file or stdin. Returns null if they must be asked for interactively. */
async function readSteps(
  file: string | undefined,
  steps: readonly TxnStep[],
): Promise<Steps | null> {
  if (steps.length > 0) {
    if (file !== undefined)
      throw usageError('a file and flags cannot be combined', 'give all steps in one of them');
    refuseOwnInput('flags');
    return steps;
  }
  if (file !== undefined && file !== '-') {
    const text = readGivenFile(file, 'a transaction, or - for stdin');
    if (!isStandardInput(file)) refuseOwnInput('a file');
    return parseFile(text);
  }
  if (file === '-' || hasPipedInput()) {
    return parseFile(decodeText(await readStandardInput(), 'stdin'));
  }
  const { canAsk } = await import('../src/ui/terminal/prompts.ts');
  return canAsk() ? null : [];
}

function refuseOwnInput(source: string): void {
  if (!hasOwnInput()) return;
  throw usageError(
    `stdin and ${source} cannot be combined`,
    'give all steps in one of them; if stdin has no steps, add < /dev/null',
  );
}

/** Flags run by their kinds: check, get, put, del. So `--put a=1 --get a` would return the old value. */
function refuseUnordered(steps: readonly TxnStep[], words: readonly string[]): void {
  const firstWrite = words.findIndex((word) => /^--(put|del)\b/.test(word));
  const readsFirst = words.findLastIndex((word) => /^--get\b/.test(word)) < firstWrite;
  const kinds = new Map<string, TxnStep['kind']>();
  for (const { kind, key } of steps) {
    if (kind === 'check' || (kind === 'get' && readsFirst)) continue;
    const other = kinds.get(key) ?? kind;
    const remedy = other === 'get' ? 'name get first to read the old value' : 'keep one of them';
    if (other !== kind)
      throw usageError(
        `${other} and ${kind} both name ${JSON.stringify(key)}, so it is not clear which comes first`,
        advice`${remedy}, or write the steps in their order in a file: ${dsys`txn FILE`}`,
      );
    kinds.set(key, kind);
  }
}

function stepsOfFlags(flags: TransactionFlags): readonly TxnStep[] {
  return [
    ...(flags.check ?? []).map((pair) => parsePair('check', pair)),
    ...(flags.get ?? []).map((key): TxnStep => ({ kind: 'get', key, value: '' })),
    ...(flags.put ?? []).map((pair) => parsePair('put', pair)),
    ...(flags.del ?? []).map((key): TxnStep => ({ kind: 'del', key, value: '' })),
  ];
}

async function presentTransaction(
  flags: TransactionFlags,
  steps: Steps,
  output: Output,
  opened?: Cluster,
): Promise<CommandResult> {
  try {
    const writes = steps.some((step) =>
      ['put', 'del', 'incr'].some((kind) => ('kind' in step ? step.kind === kind : kind in step)),
    );
    const cluster =
      opened ?? (await (writes ? openForWriting(flags.name, output) : openCluster(flags.name)));
    const { reads, txnId, ...written } = await withConnection(cluster, async (db) => {
      if (isScript(steps)) return runScript(db, steps, optionsOf(flags));
      await refusePatterns(db, steps, optionsOf(flags));
      const { id, values, ...results } = await db.batch(steps, optionsOf(flags));
      return { reads: values, txnId: writes ? id : null, ...results };
    });
    const json = { outcome: 'ok', committed: true, reads: reads.map(readJson), ...written, txnId };
    const done = txnId === null ? 'OK nothing was written' : `OK committed as ${txnId}`;
    return { json, text: () => [...reads.map(readLine), done], names: reads.map(({ key }) => key) };
  } catch (cause) {
    const failure = asDsysError(cause);
    if (failure.code === 'internal' || failure.exitCode === exitCodes.notFound) throw failure;
    const json = { outcome: failure.outcome, committed: false, reads: [], txnId: null };
    return { json, text: () => [], names: [], failure };
  }
}

function isScript(steps: Steps): steps is readonly TxnStep[] {
  return steps.every((step) => 'kind' in step);
}

/** Each step is executed when it is typed, and all of them are committed at the end. */
async function askSteps(flags: TransactionFlags, output: Output): Promise<CommandResult> {
  const { askText } = await import('../src/ui/terminal/prompts.ts');
  output.note(
    'get KEY, put KEY VALUE, del KEY, incr KEY [N], check KEY VALUE\nthen commit or abort',
  );
  const options = { ...optionsOf(flags), timeoutMs: flags.timeout ?? conversationMs, attempts: 1 };
  await withConnection(await openForWriting(flags.name, output), (db) =>
    db.transaction(async (tx) => {
      for (;;) {
        const line = (await askText('txn')).trim();
        if (line === 'commit') return;
        if (line === 'abort') throw aborted();
        try {
          const step = parseLine(line);
          const read = step && (await runStep(tx, step));
          if (read !== null) output.line(readLine(read));
        } catch (cause) {
          const error = asDsysError(cause);
          if (error.code !== 'usage' && error.code !== 'invalid-argument') throw cause;
          output.note(failureText(error).trimEnd());
        }
      }
    }, options),
  );
  output.note('OK committed');
  return noOutput;
}

function optionsOf({ fence, timeout }: TransactionFlags): TransactionOptions {
  return { ...(fence && { fence }), ...(timeout !== undefined && { timeoutMs: timeout }) };
}

function readLine({ key, found, text, value }: ScriptRead): string {
  const shown = text === null ? `(${value?.length ?? 0} bytes)` : printable(text);
  return `${printable(key)}\t${found ? shown : '(no value)'}`;
}

function readJson({ key, value, text, version }: ScriptRead): object {
  return { key, ...jsonValue(value, text), version };
}

function aborted(): DsysError {
  return new DsysError({ code: 'declined', message: 'the transaction was aborted', hint: '' });
}
