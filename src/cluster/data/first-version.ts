// Versions and lock tokens are log indexes, so a restored cluster would issue numbers again that clients may
// have kept. It therefore starts at a high index, as if its logs had been compacted there.

import { type LogIndex, logIndex } from '../../core/model/ids.ts';
import { initialSnapshots } from '../../core/replicas/factory.ts';
import type { Db } from '../../database/client/api.ts';
import { DsysError } from '../../foundation/errors.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { hashText } from '../../foundation/wire/key-hash.ts';
import { type Cluster, kindOf } from '../cluster.ts';

/**
 * The time in microseconds. The snapshot cannot tell how far the old cluster got after it was saved, or
 * whether it was restored before. But no log grows by a million entries per second, so this is above both.
 */
export function versionAboveAllEarlier(): LogIndex {
  return logIndex(Math.floor(wallMs()) * 1000);
}

/** Gives each Raft replica an empty snapshot. PBFT nodes and `spawnEtcd` read the index from cluster.json. */
export async function startLogs({ paths, file }: Cluster): Promise<void> {
  const index = file.birth.versionsAbove;
  if (index === undefined || kindOf({ file }) !== 'raft') return;
  const { openFileStorage } = await import('../../database/storage/storage.ts');
  for (const { node } of file.members) {
    const snapshots = initialSnapshots(file.birth, { node, index, hash: hashText });
    const directory = nodePaths(paths, node).root;
    const storage = await openFileStorage({ directory, onWarning: () => undefined });
    try {
      await storage.recover();
      await storage.persist({ number: 1, snapshots, drops: [], records: [] });
    } finally {
      await storage.close();
    }
  }
}

/** The prepared database relies on how etcd stores its revision, which a later etcd may change. */
export async function assertHigherVersions({ file }: Cluster, db: Db): Promise<void> {
  const { versionsAbove } = file.birth;
  if (versionsAbove === undefined || file.etcd === undefined) return;
  for await (const { version } of db.scan({ limit: 1, timeoutMs: 60_000 }))
    if (version.index <= versionsAbove)
      throw new DsysError({
        code: 'unsupported',
        message: 'this version of etcd does not continue above the old revisions',
        hint: 'if no client has kept a version or lock token, restore with --no-bump-versions',
      });
}
