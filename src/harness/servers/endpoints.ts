// The directories, addresses and URLs of the servers of a cluster whose ports have been chosen.

import { join } from 'node:path';
import type { Cluster } from '../../cluster/cluster.ts';
import type { LaunchOptions } from '../../cluster/processes/child-process.ts';
import { dataDirectory } from '../../cluster/processes/open-directory.ts';
import {
  linkPort,
  namedPorts,
  ownPorts,
  publicPorts,
} from '../../cluster/processes/proxy-process.ts';
import { nodesOfService, serviceOf, upstreamOf } from '../../cluster/services/layout.ts';
import { hasLeaderAddress, leaderPort } from '../../cluster/services/leader-address.ts';
import {
  addressOf,
  fill,
  leaderValues,
  placeholderValues,
  type Site,
  variablesOf,
} from '../../cluster/services/placeholders.ts';
import { assert } from '../../core/model/assert.ts';
import { packageRoot } from '../../foundation/package.ts';
import type { CommandLine, ServerFacts, Texts } from '../../foundation/wire/server-facts.ts';
import { applicationEnv } from './application.ts';
import { placeForNobody } from './nobody-directory.ts';

/** How clients reach a node. */
export interface Endpoint {
  readonly name: string;
  readonly service: string;
  /** The address of the node's first port, as `HOST:PORT`. Empty if it has none. */
  readonly address: string;
  /** The node's addresses, by port name. */
  readonly addresses: Texts;
  readonly url: string | null;
  /** The address of the server, if it was started outside dsys. */
  readonly upstream?: string | undefined;
}

export function serversOf({ file }: Pick<Cluster, 'file'>): ServerFacts {
  assert(file.servers !== undefined, 'the nodes of this cluster are servers of the user');
  return file.servers;
}

/**
 * Returns how to reach a node. With `isDirect`, it uses the server's own ports, which bypass the proxy and
 * its faults.
 */
export function endpointOf(cluster: Cluster, node: string, { isDirect = false } = {}): Endpoint {
  const service = serviceOf(cluster, node);
  assert(service !== undefined, () => `${node} belongs to no service`);
  const values = { ...valuesOf(cluster, node), ...(isDirect && directValues(cluster, node)) };
  const addresses = service.ports.map((port) => [port, values[`address.${port}`]]);
  return {
    name: node,
    service: service.name,
    address: values.address ?? '',
    addresses: Object.fromEntries(addresses),
    url: service.url === undefined ? null : fill(service.url, values),
    upstream: upstreamOf(cluster, node)?.text,
  };
}

/**
 * Returns a node's client address as `HOST:PORT`, for any kind of cluster. Empty for a server without
 * ports.
 */
export function clientAddress(cluster: Cluster, node: string): string {
  const hasPorts = serviceOf(cluster, node)?.ports.length !== 0;
  return hasPorts ? addressOf(publicPorts(cluster, node).client) : '';
}

/** The `url` of the configuration, or else that of the first node that has one. */
export function clusterUrl(cluster: Cluster): string | null {
  const { url, services = [] } = cluster.file.servers ?? {};
  if (url !== undefined) return fill(url, valuesOf(cluster));
  const first = services.find((service) => !service.isApplication && service.url !== undefined);
  return first === undefined ? null : endpointOf(cluster, `${first.name}1`).url;
}

/** Fills in a command's placeholders and environment. Without `node`, the command is a step of `setup`. */
export function launchOf(cluster: Cluster, command: CommandLine, node?: string): LaunchOptions {
  const servers = serversOf(cluster);
  const service = serviceOf(cluster, node ?? '');
  const values = valuesOf(cluster, node);
  // A setup step beside recipes is usually a migration, which must not get the shell's DATABASE_URL.
  const ofSetup = node === undefined && servers.recipes ? servers.appEnv : undefined;
  const variables = service?.isApplication ? applicationEnv(servers, service) : ofSetup;
  const ofApplication =
    variables && fillAll(variables, { ...values, url: clusterUrl(cluster) ?? '' });
  const own = fillAll(service?.env ?? {}, values);
  const usual = { cwd: service?.directory ?? servers.directory, env: servers.env };
  const place = service?.runsAsNobody ? placeForNobody(cluster, service, usual) : usual;
  return {
    ...place,
    command: command.flatMap((word) =>
      word === '{mail-sink}' ? locateMailSink() : fill(word, values),
    ),
    env: { ...place.env, ...variablesOf(values), ...ofApplication, ...own },
  };
}

/** A copy of the recipe `mail` cannot know where dsys and Node.js are installed. */
function locateMailSink(): CommandLine {
  return [process.execPath, join(packageRoot(), 'dist/lib/harness/mail/main.js')];
}

export function fillAll(texts: Texts, values: Texts): Texts {
  return Object.fromEntries(
    Object.entries(texts).map(([name, text]) => [name, fill(text, values)]),
  );
}

export function valuesOf(cluster: Cluster, node?: string): Texts {
  const sites = new Map(cluster.nodes.map((each) => [each, siteOf(cluster, each)]));
  const servers = serversOf(cluster);
  return {
    ...placeholderValues(servers, (each) => sites.get(each) as Site, node),
    ...(hasLeaderAddress(servers) && leaderValues(leaderPort(cluster))),
  };
}

/** The addresses of the node, with the server itself in place of the proxy. */
function directValues(cluster: Cluster, node: string): Texts {
  const upstream = upstreamOf(cluster, node);
  const entries = namedPorts(cluster, node).flatMap(({ name, own }, at) =>
    (at === 0 ? ['', `.${name}`] : [`.${name}`]).flatMap((port) => [
      [`address${port}`, upstream?.text ?? addressOf(own)],
      [`proxy-port${port}`, String(upstream?.port ?? own)],
    ]),
  );
  return Object.fromEntries(entries);
}

function siteOf(cluster: Cluster, node: string): Site {
  const service = serviceOf(cluster, node);
  const peers = service === undefined ? [] : nodesOfService(service).filter((to) => to !== node);
  return {
    directory: dataDirectory(cluster, node),
    ports: namedPorts(cluster, node),
    peer: { own: ownPorts(cluster, node).peer, proxied: publicPorts(cluster, node).peer },
    links: peers.map((to) => linkPort(cluster, node, to)),
  };
}
