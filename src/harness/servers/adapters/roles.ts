// Asks the servers of the user, through their adapter, which of them lead and whether they have formed a
// cluster. Nothing is cached.

import type { Cluster } from '../../../cluster/cluster.ts';
import { faultsIfReadable } from '../../../cluster/faults/faults.ts';
import { isServing } from '../../../cluster/processes/proxy-process.ts';
import { lagOfLeaderAddress } from '../../../cluster/services/leader-address.ts';
import { type WaitLimit, waitUntil } from '../../../cluster/wait-until.ts';
import { areCut } from '../../../database/status/reachability.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { serversOf } from '../endpoints.ts';
import { type LoadedAdapter, withAdapter, withRoleAdapter } from './adapter-thread.ts';
import { AdapterConnection, adaptedNodes } from './connection.ts';

export interface Roles {
  /** The nodes that can have a role. */
  readonly nodes: readonly string[];
  /**
   * The nodes that consider themselves leaders. Those that reach more nodes come first, because the others
   * may be deposed.
   */
  readonly leaders: readonly string[];
  readonly followers: readonly string[];
  /** Why a running node has no role, or null. */
  readonly problem: string | null;
}

const pollMs = 100;

export function hasAdapter({ file }: Pick<Cluster, 'file'>): boolean {
  return file.servers?.adapter !== undefined;
}

/**
 * Asks the nodes for their roles. Returns null if the cluster has no adapter, or one without `isLeader`. Of
 * leaders that reach as many nodes, `preferred` comes first.
 */
export async function askRoles(cluster: Cluster, preferred?: string): Promise<Roles | null> {
  if (!hasAdapter(cluster)) return null;
  return withRoleAdapter(serversOf(cluster), (adapter) =>
    adapter.functions.includes('isLeader') ? rolesOf(cluster, adapter, preferred) : null,
  );
}

async function rolesOf(
  cluster: Cluster,
  adapter: LoadedAdapter,
  preferred?: string,
): Promise<Roles> {
  const { yes, no, problem } = await askEach(cluster, adapter, 'isLeader');
  const effects = faultsIfReadable(cluster).map(({ effect }) => effect);
  const cuts = (node: string) =>
    cluster.nodes.filter((other) => areCut(effects, node, other)).length;
  const rank = (node: string) => 2 * cuts(node) + (node === preferred ? 0 : 1);
  const leaders = [...yes].sort((a, b) => rank(a) - rank(b));
  return { nodes: adaptedNodes(cluster, adapter), leaders, followers: no, problem };
}

async function askEach(cluster: Cluster, adapter: LoadedAdapter, name: 'isLeader' | 'isReady') {
  const nodes = adaptedNodes(cluster, adapter).filter((node) => isServing(cluster, node));
  const ask = async (node: string): Promise<boolean | string> => {
    const connection = new AdapterConnection(adapter, cluster, node, { isDirect: true });
    try {
      return await connection.call<boolean>(name);
    } catch (cause) {
      if (cause instanceof DsysError) return `${name} fails at ${node}: ${cause.message}`;
      throw cause;
    } finally {
      await connection.close();
    }
  };
  const responses = await Promise.all(nodes.map(ask));
  return {
    yes: nodes.filter((_, at) => responses[at] === true),
    no: nodes.filter((_, at) => responses[at] === false),
    problem: responses.find((each) => typeof each === 'string') ?? null,
  };
}

/**
 * Waits until every running node is ready, and as many lead as the adapter expects. Returns what is missing
 * when the time is over or the adapter has a bug; otherwise null.
 */
export async function waitUntilFormed(
  cluster: Cluster,
  adapter: LoadedAdapter,
  limit: WaitLimit,
): Promise<string | null> {
  let missing: string | null = null;
  const ask = async (): Promise<true | null> => {
    missing = await missingIn(cluster, adapter);
    return missing === null || adapter.thread.bug !== null || null;
  };
  await waitUntil({ ...limit, everyMs: pollMs, ask });
  return missing;
}

/** Like `missingIn`, for the cluster's adapter and those of all its recipes. */
export async function missingInAny(cluster: Cluster): Promise<string | null> {
  const servers = serversOf(cluster);
  const others = servers.recipes?.filter(({ adapter }) => adapter.path !== servers.adapter?.path);
  for (const { adapter } of [servers, ...(others ?? [])]) {
    const missing =
      adapter &&
      (await withAdapter({ ...servers, adapter }, (loaded) => missingIn(cluster, loaded)));
    if (missing) return missing;
  }
  return null;
}

async function missingIn(cluster: Cluster, adapter: LoadedAdapter): Promise<string | null> {
  if (adapter.functions.includes('isReady')) {
    const { no, problem } = await askEach(cluster, adapter, 'isReady');
    if (problem !== null || no.length > 0) return problem ?? `isReady is false at ${no.join(', ')}`;
  }
  if (adapter.roleAdapter) return missingIn(cluster, adapter.roleAdapter);
  if (!adapter.functions.includes('isLeader')) return null;
  const { leaders, problem } = await rolesOf(cluster, adapter);
  if (problem !== null) return problem;
  const isMain = await withRoleAdapter(
    serversOf(cluster),
    ({ thread }) => thread === adapter.thread,
  );
  if (leaders.length === adapter.leaders)
    return isMain ? lagOfLeaderAddress(cluster, leaders) : null;
  const found = leaders.length === 0 ? 'none' : leaders.join(', ');
  return `expected ${adapter.leaders} ${adapter.leaders === 1 ? 'leader' : 'leaders'}, found ${found}`;
}
