// What `status` says about servers of the user besides their processes: services, addresses, URLs and roles.

import type { Cluster } from '../../cluster/cluster.ts';
import { reportOfProcesses } from '../../cluster/status/probe.ts';
import type { ClusterReport, NodeReport } from '../../cluster/status/report.ts';
import { DsysError } from '../../foundation/errors.ts';
import { askRoles, type Roles } from './adapters/roles.ts';
import { clusterUrl, endpointOf, serversOf } from './endpoints.ts';
import { readyServers } from './readiness.ts';

export async function probeServers(cluster: Cluster): Promise<ClusterReport> {
  // Ask for the roles first, so that the adapter's connections are closed before bypassing connections are
  // listed.
  const roles = await askRoles(cluster).catch(noRoles);
  const report = reportOfProcesses(cluster, await readyServers(cluster));
  const nodes = report.nodes.map((node): NodeReport => {
    const { service, address, addresses, url, upstream } = endpointOf(cluster, node.name);
    const role = roles === null ? {} : { role: roleOf(node.name, roles) };
    return {
      ...node,
      address: address && node.address,
      service,
      addresses,
      url,
      upstream,
      ...role,
    };
  });
  const control = {
    ...report.consensus.control,
    leader: roles?.leaders[0] ?? null,
    nodes: report.consensus.control.nodes.map((node) => ({
      ...node,
      role: roles && roleOf(node.name, roles),
    })),
  };
  const services = serversOf(cluster).services.map(({ name }) => name);
  const facts = { services, url: clusterUrl(cluster), rolesProblem: roles?.problem ?? null };
  const consensus = { ...report.consensus, control };
  return { ...report, cluster: { ...report.cluster, ...facts }, nodes, consensus };
}

function roleOf(node: string, { leaders, followers }: Roles): 'leader' | 'follower' | null {
  if (leaders.includes(node)) return 'leader';
  return followers.includes(node) ? 'follower' : null;
}

/**
 * Turns an adapter error into a reported problem, because the adapter may have been edited since the start.
 */
function noRoles(cause: unknown): Roles {
  if (cause instanceof DsysError)
    return { nodes: [], leaders: [], followers: [], problem: cause.message };
  throw cause;
}
