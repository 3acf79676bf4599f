// What commands, files and variables of servers can refer to, such as `{port.peer}` or `{db1.address}`. A
// value is put into one argument, so a shell never sees it as text.

import { didYouMean } from '../../foundation/did-you-mean.ts';
import type { ServerFacts, Service, Texts } from '../../foundation/wire/server-facts.ts';
import { nodesOfService } from './layout.ts';

/** A named port of a node. */
export interface NodePort {
  readonly name: string;
  /** Where the server listens. */
  readonly own: number;
  /** Where the proxy listens for it. */
  readonly proxied: number;
}

/** The directory and ports of a node. */
export interface Site {
  readonly directory: string;
  readonly ports: readonly NodePort[];
  /** The port for other nodes: the node's second port, or else its first one behind a separate proxy port. */
  readonly peer: Omit<NodePort, 'name'>;
  /** The proxy ports at which this node reaches the other nodes of its service. */
  readonly links: readonly number[];
}

type Facts = Pick<ServerFacts, 'services' | 'settings' | 'recipes' | 'password'>;
type Entries = readonly (readonly [name: string, value: string | number])[];

export const host = '127.0.0.1';
/** Matches `{name}`, but not `${name}`, which belongs to shells and scripts. */
const placeholder = /(?<!\$)\{([a-z][\w.-]*)\}/gi;

export function fill(text: string, values: Texts): string {
  return text.replaceAll(placeholder, (found, name: string) =>
    Object.hasOwn(values, name) ? String(values[name]) : found,
  );
}

export function placeholdersIn(text: string): readonly string[] {
  return [...text.matchAll(placeholder)].map(([, name = '']) => name);
}

/** Does any text in this value have a placeholder of the leader's address? */
export function namesLeader(value: unknown): boolean {
  return placeholdersIn(JSON.stringify(value)).some((name) => name in leaderValues(0));
}

/** Does any text in this value have a placeholder for the address at which others reach a node? */
export function namesAddresses(value: unknown): boolean {
  const ofAddresses = /(^|[.-])(address(es)?|peers|members|member-urls|proxy-port)(\.|$)/;
  return placeholdersIn(JSON.stringify(value)).some((name) => ofAddresses.test(name));
}

export function leaderValues(port: number): Texts {
  return { 'leader.address': addressOf(port), 'leader.proxy-port': String(port) };
}

/**
 * Returns the values of a node's placeholders. Without `node`, returns those for `setup` and the cluster's
 * URL.
 */
export function placeholderValues(
  facts: Facts,
  siteOf: (node: string) => Site,
  node?: string,
): Texts {
  const own = facts.services.find((service) => nodesOfService(service).includes(node ?? ''));
  const { settings } =
    facts.recipes?.find(({ services }) => services.includes(own?.name ?? '')) ?? facts;
  const entries: Entries = [
    ...facts.services.flatMap((service) => [
      ...serviceEntries(service, siteOf),
      ...(node !== undefined && service === own
        ? [...ownEntries(service, node, siteOf), ...realPortEntries(facts, service, siteOf)]
        : []),
    ]),
    ...within('settings', Object.entries(settings)),
    ['password', facts.password ?? ''],
  ];
  return Object.fromEntries(entries.map(([name, value]) => [name, String(value)]));
}

/** Turns placeholders into environment variables: `{db1.address}` becomes `DSYS_DB1_ADDRESS`. */
export function variablesOf(values: Texts): Texts {
  const nameOf = (name: string) => `DSYS_${name.toUpperCase().replaceAll(/[.-]/g, '_')}`;
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [nameOf(name), value]));
}

function serviceEntries(service: Service, siteOf: (node: string) => Site): Entries {
  const nodes = nodesOfService(service);
  const addressesAt = (at: number) =>
    nodes.map((node) => addressOf(siteOf(node).ports[at]?.proxied ?? 0)).join(',');
  return [
    ...nodes.flatMap((node) => within(node, publicEntries(siteOf(node)))),
    ...within(service.name, perPort('addresses', service.ports, addressesAt)),
  ];
}

function publicEntries({ directory, ports }: Site): Entries {
  const names = ports.map(({ name }) => name);
  return [
    ['dir', directory],
    ...perPort('address', names, (at) => addressOf(ports[at]?.proxied ?? 0)),
    ...perPort('proxy-port', names, (at) => ports[at]?.proxied ?? 0),
  ];
}

function ownEntries(service: Service, node: string, siteOf: (node: string) => Site): Entries {
  const site = siteOf(node);
  const nodes = nodesOfService(service);
  const members = (scheme: string) =>
    nodes.map((each) => `${each}=${scheme}${addressOf(siteOf(each).peer.proxied)}`).join(',');
  const ofPeers: Entries = [
    ['peers', site.links.map(addressOf).join(',')],
    ['peer-port', site.peer.own],
    ['peer-address', addressOf(site.peer.proxied)],
    ['members', members('')],
    ['member-urls', members('http://')],
  ];
  return [
    ['node', node],
    ['index', nodes.indexOf(node) + 1],
    ...publicEntries(site),
    ...perPort('port', service.ports, (at) => site.ports[at]?.own ?? 0),
    ...(site.ports.length === 0 ? [] : ofPeers),
  ];
}

/** The ports at which all nodes listen. Only a service whose connections are redirected may know them. */
function realPortEntries(facts: Facts, service: Service, siteOf: (node: string) => Site): Entries {
  const callees = service.redirects ? facts.services.filter(({ upstreams }) => !upstreams) : [];
  return callees.flatMap((callee) =>
    nodesOfService(callee).flatMap((node) =>
      within(
        node,
        perPort('port', callee.ports, (at) => siteOf(node).ports[at]?.own ?? 0),
      ),
    ),
  );
}

/** Creates a `kind.NAME` placeholder for each port, plus a plain `kind` for the first one. */
function perPort(
  kind: string,
  ports: readonly string[],
  valueAt: (at: number) => string | number,
): Entries {
  const named = ports.map((port, at) => [`${kind}.${port}`, valueAt(at)] as const);
  return ports.length === 0 ? [] : [[kind, valueAt(0)], ...named];
}

function within(prefix: string, entries: Entries): Entries {
  return entries.map(([name, value]) => [`${prefix}.${name}`, value]);
}

export function addressOf(port: number): string {
  return `${host}:${port}`;
}

// The functions below find typos in placeholders before any port has been assigned.

/** The placeholders of the nodes of `service`, or without it those of `setup`. */
export function placeholderNames(facts: Facts, service?: Service): readonly string[] {
  const siteOf = (node: string): Site => {
    const names = facts.services.find((each) => nodesOfService(each).includes(node))?.ports ?? [];
    const port = { own: 0, proxied: 0 };
    return {
      directory: '',
      ports: names.map((name) => ({ name, ...port })),
      peer: port,
      links: [],
    };
  };
  const values = placeholderValues(facts, siteOf, service && `${service.name}1`);
  return Object.keys({ ...values, ...leaderValues(0) });
}

/**
 * Finds a misspelled placeholder, and ignores other words in braces. A word without a dot counts if it
 * resembles a placeholder, unless the text has spaces and so may be a script. A word with a dot counts if it
 * resembles a placeholder or begins like one.
 */
export function findTypo(
  text: string,
  known: readonly string[],
): { readonly name: string; readonly similar: string | null } | null {
  const beginnings = new Set(known.map((name) => name.split('.')[0]));
  for (const name of placeholdersIn(text).filter((each) => !known.includes(each))) {
    const similar = didYouMean(name, known);
    const isMeant = name.includes('.')
      ? similar !== null || beginnings.has(name.split('.')[0])
      : similar !== null && !/\s/.test(text);
    if (isMeant) return { name, similar };
  }
  return null;
}
