// `dsys get KEY`: prints only the value on stdout, details on stderr. Exit code 4 if the key does
// not exist. A file or pipe receives the exact bytes; on a terminal a line break is added.
// With `--replicas` it prints what each replica holds instead, and exits with 0.

import { consensusOf, openCluster } from '../src/cluster/cluster.ts';
import { withMachineTime } from '../src/cluster/data/entry.ts';
import { jsonFields, jsonValue } from '../src/cluster/data/json-fields.ts';
import type { ReadResult } from '../src/database/client/api.ts';
import { dsys } from '../src/foundation/errors.ts';
import { readJump } from '../src/foundation/home/clock-file.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import {
  type DataFlags,
  evidence,
  keyNotFound,
  runOperation,
  versionText,
} from '../src/ui/cli/cluster/data.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { dataFlags, fenceFlag, keyArgument } from '../src/ui/cli/flags.ts';
import type { CommandResult, Output } from '../src/ui/cli/output.ts';
import { expiryText, printable } from '../src/ui/terminal/text.ts';

export default class Get extends DsysCommand<typeof Get> {
  static override summary = 'read a value';
  static override group = 'data';
  static override args = { key: keyArgument };
  static override flags = {
    ...dataFlags('get'),
    ...fenceFlag,
    replicas: Flags.boolean({
      description: 'show what each replica holds: value, unmerged writes, end of its log',
      exclusive: ['consistency', 'via', 'fence'],
    }),
  };
  static override examples = [
    '<%= config.bin %> get user:1001',
    '<%= config.bin %> get user:1001 --consistency one --via node3',
    '<%= config.bin %> get user:1001 --replicas',
  ];

  async execute({
    args: { key },
    flags,
    output,
    served,
  }: Input<typeof Get>): Promise<CommandResult> {
    if (flags.replicas) return presentReplicas(key, flags);
    const cluster = served?.cluster ?? (await openCluster(flags.name));
    const read = await runOperation(flags, (db, options) => db.get(key, options), cluster);
    const { durationMs } = read;
    const aheadMs = read.result.expiresAt ? readJump(cluster.paths.root).aheadMs : 0;
    const result = withMachineTime(read.result, aheadMs);
    const json = jsonOf(result, { key, consistency: flags.consistency, durationMs });
    const { value, text, version, via, siblings } = result;
    if (value === null) return { json, text: () => [], names: [], failure: keyNotFound(key) };
    if (output.json) return { json, text: () => [], names: [] };
    const evident = `${flags.consistency} ${evidence(durationMs, via)}`;
    output.note(`OK ${printable(key)} ${versionText(version ?? { index: 0 })} ${evident}`);
    if (result.expiresAt) output.note(expiryText(result.expiresAt));
    if (siblings !== undefined) return presentSiblings(key, { json, result, output });
    const isLine = text !== null && process.stdout.isTTY;
    const data = isLine ? [text.replace(/\n$/, '')] : value;
    return { json, text: () => data, names: data };
  }
}

async function presentReplicas(key: string, { name, timeout }: DataFlags): Promise<CommandResult> {
  const { readReplicas } = await import('../src/cluster/status/replicas.ts');
  const { replicasLines } = await import('../src/ui/terminal/replicas-view.ts');
  const cluster = await openCluster(name);
  const report = await readReplicas(cluster, key, timeout);
  return {
    json: { ...report },
    text: () => replicasLines(report, consensusOf(cluster)),
    names: report.replicas.map(({ node }) => node),
  };
}

function jsonOf(
  result: ReadResult,
  facts: { readonly key: string; readonly consistency: string; readonly durationMs: number },
): CommandResult['json'] {
  const { key, consistency, durationMs } = facts;
  const { found, version, via } = result;
  return {
    found,
    key,
    ...jsonFields(result),
    context: version?.vector ?? {},
    version,
    consistency,
    via,
    durationMs,
  };
}

/** Formats the siblings of a key, one value per line. */
function presentSiblings(
  key: string,
  options: {
    readonly json: CommandResult['json'];
    readonly result: ReadResult;
    readonly output: Output;
  },
): CommandResult {
  const { json, result, output } = options;
  const { siblings = [], version } = result;
  const order = result.expiresAt ? 'the one that expires' : 'the latest';
  const context = JSON.stringify(version?.vector ?? {});
  output.note(
    `${siblings.length} values were written concurrently, ${order} first; to replace them:`,
  );
  output.note(`  ${formatAdvice(dsys`put`)} ${printable(key)} VALUE --context '${context}'`);
  const lines = siblings.map(({ value, text }) => text ?? jsonValue(value, null).value ?? '');
  return { json, text: () => lines, names: lines };
}
