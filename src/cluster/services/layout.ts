// Which nodes belong to which service, in which order they start, and which of them run elsewhere.

import { usageError, withoutPassword } from '../../foundation/errors.ts';
import type { ClusterFile } from '../../foundation/wire/cluster-file.ts';
import type { ServerFacts, Service } from '../../foundation/wire/server-facts.ts';

export function nodesOfService({ name, count }: Pick<Service, 'name' | 'count'>): string[] {
  return Array.from({ length: count }, (_, at) => `${name}${at + 1}`);
}

/** Returns the names of all nodes, in the order of their services. */
export function serverNodes({
  services,
}: {
  readonly services: readonly Pick<Service, 'name' | 'count'>[];
}): string[] {
  return services.flatMap(nodesOfService);
}

/**
 * Returns the nodes of each service. The implicit service of `dsys run -- SERVER` is left out, because
 * `node` is not a valid target.
 */
export function nodesByService(
  servers: ServerFacts | undefined,
): ReadonlyMap<string, readonly string[]> {
  const named = servers?.services.filter(({ name }) => name !== 'node') ?? [];
  return new Map(named.map((service) => [service.name, nodesOfService(service)]));
}

/** Returns the node's service, or undefined if the cluster does not consist of a user's servers. */
export function serviceOf(
  { file }: { readonly file: Pick<ClusterFile, 'servers'> },
  node: string,
): Service | undefined {
  return file.servers?.services.find((service) => nodesOfService(service).includes(node));
}

export function listens({ ports, isPortOptional }: Service): boolean {
  return ports.length > 0 && !isPortOptional;
}

/**
 * Groups the services so that each group depends only on earlier groups. Services that are in a dependency
 * cycle, or depend on one, are left out.
 */
export function startOrder({
  services,
}: Pick<ServerFacts, 'services'>): readonly (readonly Service[])[] {
  const groups: Service[][] = [];
  const started = new Set<string>();
  for (;;) {
    const next = services.filter(
      ({ name, dependsOn }) => !started.has(name) && dependsOn.every((each) => started.has(each)),
    );
    if (next.length === 0) return groups;
    groups.push(next);
    for (const { name } of next) started.add(name);
  }
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

interface Upstream extends Address {
  /** The address as the user wrote it. */
  readonly text: string;
}

/** Returns the address of the node's server if it was started outside dsys, or else null. */
export function upstreamOf(
  cluster: Parameters<typeof serviceOf>[0],
  node: string,
): Upstream | null {
  const service = serviceOf(cluster, node);
  const address = service?.upstreams?.[nodesOfService(service).indexOf(node)];
  return address === undefined ? null : parseUpstream(address);
}

/** Parses `HOST:PORT`, with an IPv6 address in brackets. Throws `usage` if it is invalid. */
export function parseUpstream(text: string): Upstream {
  const [, name, bracketed, port] = /^(?:([\w.-]+)|\[([\da-f:.]+)\]):(\d{1,5})$/i.exec(text) ?? [];
  const host = name ?? bracketed;
  if (host !== undefined && Number(port) >= 1 && Number(port) <= 65_535)
    return { host, port: Number(port), text };
  throw usageError(
    `expected HOST:PORT, found ${JSON.stringify(withoutPassword(text))}`,
    'for example 127.0.0.1:5432',
  );
}
