// What differs between the kinds of nodes: dsys's own and etcd (store-nodes.ts), and a user's servers
// (servers/server-nodes.ts). Locks, ports, the proxy, signals and cleaning up are the same for all of them.

import type { Cluster } from '../cluster.ts';
import type { PidRecord } from '../processes/processes.ts';
import type { Tail } from '../processes/tail.ts';
import type { ClusterReport } from '../status/report.ts';
import type { WaitLimit, WaitProgress } from '../wait-until.ts';

export interface NodeManager {
  readonly cluster: Cluster;
  /** Yields the nodes in groups that start together, each as soon as what it depends on is ready. */
  groupsToStart(
    nodes: readonly string[],
    occasion: Occasion,
    limit: WaitLimit,
  ): AsyncIterable<readonly string[]>;
  /** Prepares the node's directory, starts its process and records its pid. The node may still fail. */
  spawn(node: string, limit: WaitLimit): Promise<PidRecord>;
  /** Waits until clients can use the whole cluster. Rejects if a node exits, or if time runs out. */
  waitUntilReady(started: readonly StartedNode[], options: ReadyOptions): Promise<Reached>;
  /** Waits only for these nodes, and only for what they can reach while others are down or cut off. */
  waitUntilBack(started: readonly StartedNode[], limit: WaitLimit): Promise<void>;
  /** Kills these running nodes at once. They lose what they have not synced. */
  cutPower(nodes: readonly string[]): Promise<PowerCuts>;
  /** Rejects with `unsupported` if the nodes cannot be asked. */
  roles(): Promise<NodeRoles>;
}

/** `create` and `resume` start a whole cluster, and `restart` starts some of its nodes. */
export type Occasion = 'create' | 'resume' | 'restart';

export interface StartedNode {
  readonly name: string;
  readonly record: PidRecord;
  /** Log lines written since the start. */
  readonly tail: Tail;
  /** True if a fault has filled the node's disk, so it is expected to exit. */
  readonly hasFullDisk: boolean;
}

export interface ReadyOptions {
  readonly occasion: Occasion;
  /** With `listening`, the cluster need not have leaders yet. */
  readonly wait: 'ready' | 'listening';
  readonly limit: WaitLimit;
  readonly progress: Pick<WaitProgress, 'begin' | 'done' | 'warn'>;
}

export interface Reached {
  /** The cluster's status, or null if the command did not wait for it to become ready. */
  readonly report: ClusterReport | null;
  /** False if the command did not wait, or if faults keep the cluster from becoming ready. */
  readonly isReady: boolean;
}

export interface NodeRoles {
  /** The nodes that consider themselves leaders, the likeliest first. */
  readonly leaders: readonly string[];
  /** The nodes that can have a role. Default: all. */
  readonly nodes?: readonly string[];
}

export interface PowerCuts {
  readonly pids: ReadonlyMap<string, number>;
  /** Has only the nodes whose loss is known. */
  readonly losses: ReadonlyMap<string, Loss>;
}

/** What a power cut has taken from a node. Paths are relative to its directory. */
export interface Loss {
  /** The bytes that were cut off or have changed back. */
  readonly droppedBytes: number;
  /** The same for each file that has lost any. */
  readonly droppedByFile: Readonly<Record<string, number>>;
  /** The files that were kept because the server can write to them through memory. */
  readonly mappedFiles: readonly string[];
  /** The files that were kept without a sync, because they were renamed, copied or truncated. */
  readonly renamedFiles: readonly string[];
  /** The files that were kept because they have a name outside the directory. */
  readonly outsideFiles: readonly string[];
  /** False if the server has written no file of its directory since it started. */
  readonly hasWritten: boolean;
  /** False if it has synced none of them since it became ready. */
  readonly hasSynced: boolean;
  /** How often it has synced them in that time. A synchronous write counts as a sync. */
  readonly syncCount: number;
}
