// Reads the writes at `one` from the disk of a removed node, and sends them to the cluster.

import type { TentativeWrite } from '../../core/model/operation.ts';
import type { Db } from '../../database/client/api.ts';
import { DsysError } from '../../foundation/errors.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { nodeProgram } from '../../foundation/package.ts';
import { decodeLogRecord } from '../../foundation/wire/entry.ts';
import type { Cluster } from '../cluster.ts';
import { runProgram } from '../processes/child-process.ts';
import { nodeArguments } from '../processes/processes.ts';
import { exitReason } from '../status/failed-operations.ts';

/** Limits for writes that are recovered in parallel. */
const batchWrites = 2048;
const batchBytes = 1 << 20;
const mergeMs = 30_000;
const readMs = 60_000;

export async function readWrites(cluster: Cluster, node: string): Promise<TentativeWrite[]> {
  const args = [nodeProgram(), ...nodeArguments(cluster.paths.root, node), '--unmerged'];
  const read = await runProgram({
    file: process.execPath,
    args,
    timeoutMs: readMs,
    only: 'stdout',
  });
  if (!read.ok) throw unreadable(cluster, node, read.output);
  const records = read.output.split('\n').filter((line) => line !== '');
  return records.flatMap((line) => {
    const record = decodeLogRecord(Buffer.from(line, 'base64'));
    return record.kind === 'tentative' ? [record.write] : [];
  });
}

function unreadable(cluster: Cluster, node: string, output: string): DsysError {
  const reason = exitReason(output.trim().split('\n'), nodePaths(cluster.paths, node).root);
  return new DsysError({
    // `storage-locked` means that another command is reading the disk.
    code: reason?.code === 'storage-locked' ? 'storage-locked' : 'storage-corrupt',
    message: `cannot read the disk of ${node}: ${reason?.message ?? output}`,
    hint: 'keep its directory: it may still contain them',
    details: { node },
  });
}

/** Sends writes in parallel batches, bounded by size so that leaders are not overloaded. */
export async function sendRecovered(
  db: Pick<Db, 'handIn'>,
  writes: readonly TentativeWrite[],
): Promise<void> {
  for (let next = 0; next < writes.length;) {
    const batch: Promise<void>[] = [];
    for (let bytes = 0; batch.length < batchWrites && bytes < batchBytes; next++) {
      const write = writes[next];
      if (write === undefined) break;
      bytes += write.value?.length ?? 0;
      batch.push(db.handIn(write, { timeoutMs: mergeMs }));
    }
    await Promise.all(batch);
  }
}
