// Which nodes belong to which service, and in which order they start.

import type { ClusterFile } from '../../foundation/wire/cluster-file.ts';
import type { ServerFacts, Service } from '../../foundation/wire/server-facts.ts';

export function nodesOfService({ name, count }: Pick<Service, 'name' | 'count'>): string[] {
  return Array.from({ length: count }, (_, at) => `${name}${at + 1}`);
}

/** In the order of the services. */
export function serverNodes({
  services,
}: {
  readonly services: readonly Pick<Service, 'name' | 'count'>[];
}): string[] {
  return services.flatMap(nodesOfService);
}

/** undefined: the nodes of the cluster are not servers of the user. */
export function serviceOf(
  { file }: { readonly file: Pick<ClusterFile, 'servers'> },
  node: string,
): Service | undefined {
  return file.servers?.services.find((service) => nodesOfService(service).includes(node));
}

/** Each group of services depends only on earlier groups. Those that wait for a cycle are left out. */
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
