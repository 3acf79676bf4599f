// `dsys get KEY`: prints only the value on stdout, details on stderr. Exit code 4 if the key does
// not exist. A file or pipe receives the exact bytes; on a terminal a line break is added.
// With `--replicas` it prints what each replica holds instead, and exits with 0.

import { consensusOf, openCluster } from '../src/cluster/cluster.ts';
import { jsonValue } from '../src/cluster/data/json-fields.ts';
import type { ReadResult } from '../src/database/client/api.ts';
import { dsys } from '../src/foundation/errors.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import {
  type DataFlags,
  evidence,
  presentRead,
  readKey,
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
    const read = await readKey(key, flags, cluster);
    const shown = presentRead(key, flags, read, cluster);
    const { result, durationMs } = read;
    const { value, text, version, via, siblings } = result;
    if (value === null || output.json) return shown;
    const evident = `${flags.consistency} ${evidence(durationMs, via)}`;
    output.note(`OK ${printable(key)} ${versionText(version ?? { index: 0 })} ${evident}`);
    if (result.expiresAt) output.note(expiryText(result.expiresAt));
    const single = text !== null && process.stdout.isTTY ? [text.replace(/\n$/, '')] : value;
    const data = siblings === undefined ? single : listSiblings(key, result, output);
    return { ...shown, text: () => data, names: data };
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

/** Explains the siblings of a key on stderr, and returns one line for each value. */
function listSiblings(key: string, result: ReadResult, output: Output): string[] {
  const { siblings = [], version } = result;
  const order = result.expiresAt ? 'the one that expires' : 'the latest';
  const context = JSON.stringify(version?.vector ?? {});
  output.note(
    `${siblings.length} values were written concurrently, ${order} first; to replace them:`,
  );
  output.note(`  ${formatAdvice(dsys`put`)} ${printable(key)} VALUE --context '${context}'`);
  return siblings.map(({ value, text }) => text ?? jsonValue(value, null).value ?? '');
}
