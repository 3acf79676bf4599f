// Precautions for commands that write to an attached cluster, which may be in production. `dsys attach`
// selects that cluster, so a later command can reach it without naming it.

import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import { type Cluster, kindOf, openCluster } from '../../../harness/cluster/cluster.ts';
import type { Output } from '../output.ts';

/** Opens the cluster that a command writes to. If it is attached, names it on stderr. */
export async function openForWriting(name: string | undefined, output: Output): Promise<Cluster> {
  const cluster = await openCluster(name);
  if (kindOf(cluster) === 'attached') {
    const server = cluster.file.members[0]?.addresses.client.replace('tcp://', '');
    output.note(`writing to the attached cluster ${cluster.paths.name} (${server})`);
  }
  return cluster;
}

/**
 * Asks before a load is put on an attached cluster. Without a terminal there is no question, because scripts
 * have always been allowed to do this.
 */
export async function confirmLoad(
  cluster: Cluster,
  { prefix, yes }: { readonly prefix: string; readonly yes: boolean },
  output: Output,
): Promise<void> {
  if (kindOf(cluster) !== 'attached') return;
  output.note(`the keys begin with ${prefix} and are deleted afterwards`);
  const { askYes, canAsk } = await import('../../terminal/prompts.ts');
  if (yes || !canAsk() || (await askYes(`put load on cluster ${cluster.paths.name}?`))) return;
  throw new DsysError({ code: 'declined', message: 'nothing was written' });
}

/** Prints in every output format, and also if the command then fails, because the user has to act. */
export function warnOfKeysLeft(cluster: Cluster, prefix: string): void {
  const command = dsys`del --name ${cluster.paths.name} --prefix ${prefix} --yes`;
  process.stderr.write(`warning: keys that begin with ${prefix} may be left\n`);
  process.stderr.write(`${formatAdvice(advice`  → delete them: ${command}`)}\n`);
}
