// `{leader.address}`: a port of the proxy that leads to the node that is the leader, like the endpoint of a
// cloud database. The proxy moves it (proxy/leader-tracker.ts), and only if the configuration uses it.

import type { ServerFacts, Service } from '../../foundation/wire/server-facts.ts';
import type { Cluster } from '../cluster.ts';
import { portsOfAddresses } from '../ports/port-blocks.ts';
import { readProxyState } from '../processes/proxy-process.ts';
import { type WaitLimit, waitUntil } from '../wait-until.ts';
import { namesLeader } from './placeholders.ts';

const pollMs = 20;

/** Does the service connect to the leader's address? */
export function usesLeaderAddress({ appEnv, url }: ServerFacts, service: Service): boolean {
  return namesLeader(service) || (service.isApplication === true && namesLeader([appEnv, url]));
}

export function hasLeaderAddress(servers: ServerFacts | undefined): boolean {
  if (servers === undefined) return false;
  const { url, setup, services } = servers;
  return namesLeader([url, setup]) || services.some((each) => usesLeaderAddress(servers, each));
}

/** Every node has a third port in cluster.json, which servers do not use. This is that of the first node. */
export function leaderPort({ file: { members } }: Pick<Cluster, 'file'>): number {
  return members.flatMap(({ addresses }) => portsOfAddresses(addresses))[2] ?? 0;
}

/** Says why the address does not lead to one of these leaders yet. Null if it does, or if there is none. */
export function lagOfLeaderAddress(cluster: Cluster, leaders: readonly string[]): string | null {
  if (!hasLeaderAddress(cluster.file.servers)) return null;
  const node = readProxyState(cluster.paths)?.leader?.node;
  if (node !== undefined && leaders.includes(node)) return null;
  return `{leader.address} leads to ${node ?? 'no node'}`;
}

/** Waits until the address is open, or the time is over. Whoever connects to it reports the failure. */
export async function waitForLeaderAddress({ paths }: Cluster, limit: WaitLimit): Promise<void> {
  await waitUntil({ ...limit, everyMs: pollMs, ask: () => readProxyState(paths)?.leader ?? null });
}
