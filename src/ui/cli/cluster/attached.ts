// Precautions for commands that write to an attached cluster, which may be in production. `dsys attach`
// selects that cluster, so a later command can reach it without naming it.

import { type Cluster, kindOf, openCluster } from '../../../cluster/cluster.ts';
import { withConnection } from '../../../cluster/connection.ts';
import type { Db } from '../../../database/client/api.ts';
import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import type { Output } from '../output.ts';

/** Opens the cluster that a command writes to. If it is attached, names it on stderr. */
export async function openForWriting(name: string | undefined, output?: Output): Promise<Cluster> {
  const cluster = await openCluster(name);
  if (kindOf(cluster) === 'attached') {
    const server = cluster.file.members[0]?.addresses.client.replace('tcp://', '');
    output?.note(`writing to the attached cluster ${cluster.paths.name} (${server})`);
  }
  return cluster;
}

interface Load {
  readonly prefix: string;
  readonly reads: boolean;
  readonly locks?: boolean;
}

/**
 * Asks before a load is put on an attached cluster, and checks the user's permissions. Without a terminal
 * there is no question, because scripts have always been allowed to do this.
 */
export async function confirmLoad(
  cluster: Cluster,
  { yes, ...load }: Load & { readonly yes: boolean },
  output: Output,
): Promise<void> {
  if (kindOf(cluster) !== 'attached') return;
  output.note(`the keys begin with ${load.prefix} and are deleted afterwards`);
  const { askYes, canAsk } = await import('../../terminal/prompts.ts');
  if (!yes && canAsk() && !(await askYes(`put load on cluster ${cluster.paths.name}?`)))
    throw new DsysError({ code: 'declined', message: 'nothing was written' });
  await withConnection(cluster, (db) => checkPermissions(db, load));
}

/** A load only counts the operations that fail, so try each kind once before it begins. */
async function checkPermissions(db: Db, { prefix, reads, locks }: Load): Promise<void> {
  const needed = prefix.slice(0, prefix.indexOf('/') + 1);
  const hint = `the user needs readwrite permission for the prefix ${needed}`;
  // The first request includes the login, which is slow on a busy server.
  const options = { timeoutMs: 10_000 };
  let isLocking = false;
  try {
    // No key has this name, so the delete changes nothing.
    await db.del(prefix, options);
    if (reads) await db.get(prefix, options);
    isLocking = true;
    if (locks) await (await db.lock(prefix)).release();
  } catch (cause) {
    if (!(cause instanceof DsysError)) throw cause;
    // Other failures may be temporary, and the load reports them if they are not.
    if (cause.code !== 'unauthorized' && cause.code !== 'not-running') return;
    // The error of a lock already names its prefix.
    if (isLocking || cause.details.reason !== 'permission denied') throw cause;
    throw cause.with({
      message: `cannot use keys that begin with ${needed}: permission denied`,
      hint,
    });
  }
}

/** Prints in every output format, and also if the command then fails, because the user has to act. */
export function warnOfKeysLeft(cluster: Cluster, prefix: string): void {
  const command = dsys`del --name ${cluster.paths.name} --prefix ${prefix} --yes`;
  process.stderr.write(`warning: keys that begin with ${prefix} may be left\n`);
  process.stderr.write(`${formatAdvice(advice`  → delete them: ${command}`)}\n`);
}
