// `dsys snapshot restore --bump-versions`. Versions and lock tokens are log indexes, so a restored cluster
// would issue numbers again that clients may have kept. Before its first start, each replica therefore gets
// an empty snapshot at a high index, as if its log had been compacted there.

import { logIndex } from '../../core/model/ids.ts';
import { initialSnapshots } from '../../core/replicas/factory.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { hashText } from '../../foundation/wire/key-hash.ts';
import type { Cluster } from '../cluster.ts';

/**
 * The time in microseconds. The snapshot cannot tell how far the old cluster got after it was saved, or
 * whether it was restored before. But no log grows by a million entries per second, so this is above both.
 */
export function versionAboveAllEarlier(): number {
  return Math.floor(wallMs()) * 1000;
}

export async function startLogsAfter({ paths, file }: Cluster, index: number): Promise<void> {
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
