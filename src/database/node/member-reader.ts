// Reads the members from cluster.json again while the node runs. A node that hears no leader needs them,
// because the leader may have joined since the node last heard of the members.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ListedMembers } from '../../core/contract.ts';
import { errorMessage } from '../../foundation/errors.ts';
import { type ClusterFile, parseClusterFile } from '../../foundation/wire/cluster-file.ts';

interface MemberReaderOptions {
  /** The directory of the cluster. */
  readonly home: string;
  /** The file as it was when the node started. */
  readonly cluster: ClusterFile;
  readonly log: (line: string) => void;
}

/** The node works without the file, so a missing or damaged one is only logged, once for each cause. */
export function createMemberReader(options: MemberReaderOptions): () => ListedMembers {
  const path = join(options.home, 'cluster.json');
  let { cluster } = options;
  let problem: string | null = null;
  return () => {
    try {
      cluster = readSameCluster(path, cluster);
      problem = null;
    } catch (cause) {
      const message = errorMessage(cause);
      if (message !== problem) options.log(`cannot read the members again: ${message}`);
      problem = message;
    }
    return { members: cluster.members, removed: cluster.removed.map(({ storageId }) => storageId) };
  };
}

function readSameCluster(path: string, { clusterId }: ClusterFile): ClusterFile {
  const file = parseClusterFile(readFileSync(path, 'utf8'), path);
  if (file.clusterId !== clusterId) throw new Error(`${path} now belongs to another cluster`);
  return file;
}
