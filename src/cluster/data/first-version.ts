// Versions and lock tokens are log indexes, so a restored cluster would issue numbers again that clients may
// have kept. It therefore starts at a high index, as if its logs had been compacted there.

import { logIndex } from '../../core/model/ids.ts';
import { initialSnapshots } from '../../core/replicas/factory.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { hashText } from '../../foundation/wire/key-hash.ts';
import { type Cluster, changeCluster, kindOf } from '../cluster.ts';

/**
 * The time in microseconds. The snapshot cannot tell how far the old cluster got after it was saved, or
 * whether it was restored before. But no log grows by a million entries per second, so this is above both.
 */
export function versionAboveAllEarlier(): number {
  return Math.floor(wallMs()) * 1000;
}

/** Call it before the first start. PBFT nodes and `spawnEtcd` take the index from cluster.json. */
export async function startLogsAfter(cluster: Cluster, index: number): Promise<void> {
  const { paths, file } = await changeCluster(cluster.paths, (file) => {
    return { ...file, birth: { ...file.birth, versionsAbove: logIndex(index) } };
  });
  if (kindOf(cluster) !== 'raft') return;
  const { openFileStorage } = await import('../../database/storage/storage.ts');
  for (const { node } of file.members) {
    const snapshots = initialSnapshots(file.birth, {
      node,
      index: logIndex(index),
      hash: hashText,
    });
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
