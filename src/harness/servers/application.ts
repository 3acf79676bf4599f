// The application of the user among the servers that it uses. It starts after their setup, is told where they
// are, and by default is left alone by adapters and random faults.
// `dsys run --recipe NAME -- APP…` adds one.

import { nodesOfService, serverNodes, startOrder } from '../../cluster/services/layout.ts';
import { fill, placeholdersIn } from '../../cluster/services/placeholders.ts';
import { usageError } from '../../foundation/errors.ts';
import { ranges } from '../../foundation/home/settings.ts';
import type {
  CommandLine,
  ServerFacts,
  Service,
  Texts,
} from '../../foundation/wire/server-facts.ts';

type Services = Pick<ServerFacts, 'services'>;

const name = 'app';

export function applicationNodes({ services }: Services): readonly string[] {
  return serverNodes({ services: services.filter(({ isApplication }) => isApplication) });
}

/** Returns all nodes that do not belong to an application. */
export function backendNodes({ services }: Services): readonly string[] {
  return serverNodes({ services: services.filter(({ isApplication }) => !isApplication) });
}

/** Makes each application depend on all other servers, so that it starts last and stops first. */
export function withApplicationsLast(services: readonly Service[]): readonly Service[] {
  const backends = services.filter(({ isApplication }) => !isApplication).map((each) => each.name);
  return services.map((service) =>
    service.isApplication
      ? { ...service, dependsOn: [...new Set([...service.dependsOn, ...backends])] }
      : service,
  );
}

/** Adds the service `app`, which runs the command in the current directory. */
export function withApplication(
  servers: ServerFacts,
  given: Pick<Service, 'command' | 'readyPath'>,
): ServerFacts {
  const names = [...serverNodes(servers), ...servers.services.map((each) => each.name)];
  const taken = [name, `${name}1`].find((each) => names.includes(each));
  if (taken !== undefined)
    throw usageError(
      `the command would become the service ${name}, but the file already has ${taken}`,
      'leave out the command, or rename that service',
    );
  if (serverNodes(servers).length >= ranges.nodes.max)
    throw usageError(
      `with the application, there would be more than ${ranges.nodes.max} nodes`,
      'use fewer servers',
    );
  const application: Service = {
    ...given,
    name,
    isApplication: true,
    directory: process.cwd(),
    count: 1,
    ports: ['client'],
    url: 'http://{address}',
    files: {},
    init: [],
    env: {},
    dependsOn: [],
  };
  return { ...servers, services: withApplicationsLast([...servers.services, application]) };
}

/** The setup runs once, as the first application that starts, so it has its variables and its directory. */
export function withSetup(servers: ServerFacts, setup: CommandLine): ServerFacts {
  const first = startOrder(servers)
    .flat()
    .find(({ isApplication }) => isApplication);
  if (first?.count !== 1)
    throw usageError(
      '--setup needs a recipe or a file, and beside it an application with one node',
      "for example: --recipe postgres --setup 'npm run migrate' -- npm start",
    );
  return {
    ...servers,
    services: servers.services.map((each) => (each === first ? { ...each, setup } : each)),
  };
}

/** Returns the variables that an application gets besides its own, still with their placeholders. */
export function applicationEnv({ appEnv, url, services }: ServerFacts, { ports }: Service): Texts {
  const hasUrl = url !== undefined || services.some((each) => !each.isApplication && each.url);
  return {
    ...(ports.length > 0 && { PORT: '{port}' }),
    ...(appEnv ?? (hasUrl && { DATABASE_URL: '{url}' })),
  };
}

/** Returns the URL of the cluster with placeholders that name their node, or '' if there is none. */
export function urlTemplate({ url, services }: ServerFacts): string {
  const first = services.find((each) => !each.isApplication && each.url !== undefined);
  return url ?? first?.url?.replaceAll(/\{(?=address|proxy-port)/g, `{${first.name}1.`) ?? '';
}

/** For each service whose address an application gets, returns the nodes to which that address leads. */
export function usedNodes(servers: ServerFacts): readonly (readonly string[])[] {
  const applications = servers.services.filter(({ isApplication }) => isApplication);
  const given = JSON.stringify(applications.map((each) => [each, applicationEnv(servers, each)]));
  const named = placeholdersIn(fill(given, { url: urlTemplate(servers) })).map(
    (each) => each.split('.')[0],
  );
  return servers.services
    .filter(({ isApplication }) => !isApplication)
    .map((each) =>
      nodesOfService(each).filter((node) => named.includes(node) || named.includes(each.name)),
    )
    .filter((nodes) => nodes.length > 0);
}
