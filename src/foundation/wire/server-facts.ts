// The part of cluster.json that describes the servers of `dsys run`: everything that another command needs
// to start one of them again in the same way. Its texts still have their placeholders.

import type { JsonField } from './json-file.ts';

/** A program and its arguments. */
export type CommandLine = readonly string[];
export type Texts = Readonly<Record<string, string>>;

export interface ServerFacts {
  /** Invariant: at least one; no cycle in `dependsOn`. */
  readonly services: readonly Service[];
  /** Runs once, when all nodes are ready for the first time. */
  readonly setup: readonly CommandLine[];
  readonly settings: Texts;
  /** Where all commands run. */
  readonly directory: string;
  readonly env: Texts;
  /** The URL of the whole cluster. */
  readonly url?: string | undefined;
  /** The variables that tell an application where its servers are. Default: `DATABASE_URL`. */
  readonly appEnv?: Texts | undefined;
  readonly adapter?: AdapterFile | undefined;
  /** The recipes that were combined with each other, or with a file. */
  readonly recipes?: readonly Recipe[] | undefined;
  /** True if the launcher follows the writes of all nodes, so that their power can be cut. */
  readonly hasPowerCuts?: boolean | undefined;
  /** If set, the launcher lets the setup and all nodes connect only to these, and to the cluster. */
  readonly allowed?: readonly string[] | undefined;
  /** The value of `{password}`. A new cluster gets a random one, unless it is empty to let everybody in. */
  readonly password?: string | undefined;
}

/** What a recipe keeps for itself when it is combined. */
export interface Recipe extends Pick<ServerFacts, 'setup' | 'settings'> {
  /** The names of its services. */
  readonly services: readonly string[];
  readonly adapter: AdapterFile;
}

export interface AdapterFile {
  /** The absolute path of the adapter's file. */
  readonly path: string;
  /** Where `dsys run` was started. Its packages are available to the adapter. */
  readonly project: string;
}

/** A group of nodes that run the same program. Each node is named after the service, followed by a number. */
export interface Service {
  readonly name: string;
  /** True if the service is a client of the others. Invariant: it then depends on all that are not. */
  readonly isApplication?: boolean | undefined;
  /** Where its commands run, if not where all others do. */
  readonly directory?: string | undefined;
  readonly count: number;
  /** The names of each node's ports. Clients use the first one. */
  readonly ports: readonly string[];
  /** The Unix sockets on which it listens instead of ports, as paths in the node's directory by port name. */
  readonly sockets?: Texts | undefined;
  /** True if the service gets a port only in case it reads DSYS_PORT, and is not expected to listen on it. */
  readonly isPortOptional?: boolean | undefined;
  /** The contents of files to write before `init`, by their paths in the node's directory. */
  readonly files: Texts;
  /** Runs once for each node, before its first start. */
  readonly init: readonly CommandLine[];
  /** The command of --setup, which runs like a step of `init`. */
  readonly setup?: CommandLine | undefined;
  /** The command that starts a node. Empty if the service has `upstreams`. */
  readonly command: CommandLine;
  /** The `HOST:PORT` of each node, if the servers were started outside of dsys. */
  readonly upstreams?: readonly string[] | undefined;
  readonly env: Texts;
  /** A node is ready when it listens, and a GET of this path or this command succeeds. */
  readonly readyPath?: string | undefined;
  readonly readyCommand?: CommandLine | undefined;
  /** The services that must be ready before this one starts. */
  readonly dependsOn: readonly string[];
  readonly stopSignal?: string | undefined;
  /**
   * True if the service's UDP sockets carry no data, so it does not matter that faults do not affect them.
   */
  readonly ignoresUdp?: boolean | undefined;
  /** True if the launcher sends the service's connections to other nodes through the proxy. */
  readonly redirects?: boolean | undefined;
  /** True if the service refuses root, and root has started the cluster. */
  readonly runsAsNobody?: boolean | undefined;
  /** The URL of each node. */
  readonly url?: string | undefined;
}

/** `dsys run -- SERVER…`: one service, whose nodes are node1, node2, and so on. */
export function singleService(
  given: Pick<Service, 'command' | 'count' | 'readyPath' | 'upstreams'>,
  { directory, env }: Pick<ServerFacts, 'directory' | 'env'>,
): ServerFacts {
  const hasPeerPort = given.command.some((word) => word.includes('{peer-port}'));
  const ports = hasPeerPort ? ['client', 'peer'] : ['client'];
  const services = [{ name: 'node', ...given, ports, files: {}, init: [], env: {}, dependsOn: [] }];
  return { services, setup: [], settings: {}, directory, env };
}

/** `nodes`: the number of members. Earlier releases stored one command instead of services. */
export function readServerFacts(field: JsonField, nodes: number): ServerFacts {
  const place = { directory: readText(field.at('directory')), env: readTexts(field.at('env')) };
  const command = field.at('command').ifPresent(readList);
  if (command !== null)
    return singleService({ command, count: nodes, readyPath: textIn(field, 'readyPath') }, place);
  return {
    ...place,
    services: field.at('services').list().map(readService),
    setup: field.at('setup').list().map(readList),
    settings: readTexts(field.at('settings')),
    url: textIn(field, 'url'),
    appEnv: field.at('appEnv').ifPresent(readTexts) ?? undefined,
    adapter: field.at('adapter').ifPresent(readAdapterFile) ?? undefined,
    recipes: field.at('recipes').ifPresent((all) => all.list().map(readRecipe)) ?? undefined,
    allowed: field.at('allowed').ifPresent(readList) ?? undefined,
    password: textIn(field, 'password'),
    hasPowerCuts: field.at('hasPowerCuts').value === true || undefined,
  };
}

function readService(field: JsonField): Service {
  return {
    name: readText(field.at('name')),
    isApplication: field.at('isApplication').value === true || undefined,
    directory: textIn(field, 'directory'),
    count: field.at('count').whole(1, Number.MAX_SAFE_INTEGER),
    ports: readList(field.at('ports')),
    sockets: field.at('sockets').ifPresent(readTexts) ?? undefined,
    isPortOptional: field.at('isPortOptional').value === true || undefined,
    files: readTexts(field.at('files')),
    init: field.at('init').list().map(readList),
    setup: field.at('setup').ifPresent(readList) ?? undefined,
    command: readList(field.at('command')),
    upstreams: field.at('upstreams').ifPresent(readList) ?? undefined,
    env: readTexts(field.at('env')),
    readyPath: textIn(field, 'readyPath'),
    readyCommand: field.at('readyCommand').ifPresent(readList) ?? undefined,
    dependsOn: readList(field.at('dependsOn')),
    stopSignal: textIn(field, 'stopSignal'),
    ignoresUdp: field.at('ignoresUdp').value === true || undefined,
    runsAsNobody: field.at('runsAsNobody').value === true || undefined,
    redirects: field.at('redirects').value === true || undefined,
    url: textIn(field, 'url'),
  };
}

function readRecipe(field: JsonField): Recipe {
  return {
    services: readList(field.at('services')),
    setup: field.at('setup').list().map(readList),
    settings: readTexts(field.at('settings')),
    adapter: readAdapterFile(field.at('adapter')),
  };
}

function readAdapterFile(field: JsonField): AdapterFile {
  return { path: readText(field.at('path')), project: readText(field.at('project')) };
}

function readText(field: JsonField): string {
  return field.text('text', () => true);
}

function textIn(field: JsonField, name: string): string | undefined {
  return field.at(name).ifPresent(readText) ?? undefined;
}

function readList(field: JsonField): readonly string[] {
  return field.list().map(readText);
}

function readTexts(field: JsonField): Texts {
  return field.record(readText);
}
