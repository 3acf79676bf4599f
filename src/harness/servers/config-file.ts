// Reads a configuration file with services (docs/reference/configuration.md). Everything that can be wrong
// with it is found here, before a process starts, and reported with its line.

import { existsSync } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { isTargetWord } from '../../cluster/faults/target.ts';
import { effectOf, signalNames } from '../../cluster/processes/node-process.ts';
import { parseUpstream, serverNodes, startOrder } from '../../cluster/services/layout.ts';
import {
  fill,
  findTypo,
  placeholderNames,
  placeholdersIn,
} from '../../cluster/services/placeholders.ts';
import { readGivenFile } from '../../foundation/atomic-files.ts';
import { unknownChoice } from '../../foundation/did-you-mean.ts';
import { DsysError } from '../../foundation/errors.ts';
import { parseWhole, ranges } from '../../foundation/home/settings.ts';
import { isExtension, readBoolean, readYaml, type YamlValue } from '../../foundation/home/yaml.ts';
import { isRoot } from '../../foundation/nobody.ts';
import { recipeNames } from '../../foundation/package.ts';
import { extendedPath } from '../../foundation/search-path.ts';
import type {
  AdapterFile,
  ServerFacts,
  Service,
  Texts,
} from '../../foundation/wire/server-facts.ts';
import { withApplicationsLast } from './application.ts';
import { readArgument, readCommand, readSteps } from './command-line.ts';
import { assertInstalled } from './installation.ts';
import { refuseComposeFile, refuseProcfile } from './other-formats.ts';
import { type PathConfig, readPathConfig } from './path-config.ts';
import {
  combineRecipes,
  configName,
  otherSettings,
  recipeDirectory,
  settingsOfRecipe,
  withRecipes,
} from './recipes.ts';
import { selectVariant, type Variant } from './variants.ts';

export interface ServerConfig {
  /** The name of the cluster. */
  readonly name: string | undefined;
  readonly servers: ServerFacts;
  readonly requests?: PathConfig | undefined;
}

/** The allowed keys. A test checks that this list and the next match the JSON Schema. */
export const fileKeys = [
  'name',
  'settings',
  'path',
  'unsetEnv',
  'recipes',
  'services',
  'setup',
  'url',
  'appEnv',
  'adapter',
  'requests',
  'when',
];
export const serviceKeys = [
  ...['count', 'ports', 'files', 'init', 'command', 'env', 'ready', 'application'],
  ...['dependsOn', 'stopSignal', 'url', 'install', 'allowRoot', 'ignoreUdp', 'upstream'],
  ...['redirect', 'sockets'],
];

const portsMax = 16;
const redirectionsMax = 1000;
const namePattern = /^[a-z][a-z0-9_-]{0,23}$/i;
const hint = 'docs/reference/configuration.md describes the file';

/**
 * Reads the file, with the `chosen` values for its settings. Throws `config-invalid`, or `start-failed` if
 * a program is missing.
 */
export async function readServerConfig(file: string, chosen: Texts): Promise<ServerConfig> {
  const text = readGivenFile(file, 'a configuration file');
  refuseProcfile(file, text);
  const whole = await readYaml(text, file, { hint, proseKeys: ['install'] });
  refuseComposeFile(file, whole);
  const included = readIncluded(whole.maybe('recipes'));
  if (included.size === 0 && whole.maybe('services') === null)
    whole.at('services').keys('services');
  whole.expectKeys(fileKeys, 'a mapping with `services`');
  const settings = readSettings(
    whole.maybe('settings'),
    otherSettings(chosen, [...included.keys()]),
  );
  const recipes = included.size === 0 ? null : await readRecipes(included, chosen);
  const root = selectVariant(whole, settings);
  const directory = dirname(resolve(file));
  const searched = (root.maybe('path')?.oneOrMore() ?? []).map((each) => each.text());
  const own = {
    services: readServices(root.at('services'), settings, recipes?.services ?? []),
    setup: readSteps(root.maybe('setup')),
    settings,
    directory,
    env: { ...inheritedVariables(root.maybe('unsetEnv')), PATH: extendedPath(searched, directory) },
    url: optional(root.maybe('url'), readArgument),
    appEnv: optional(root.maybe('appEnv'), (found) => readTexts(found, assertVariable)),
    adapter: optional(root.maybe('adapter'), (found) => readAdapter(found, directory)),
  };
  const servers = recipes === null ? own : withRecipes(own, recipes);
  assertNoTypos(root, servers);
  assertInstalled(root, servers);
  const requests = optional(root.maybe('requests'), readPathConfig);
  return { name: root.maybe('name')?.text(), servers, requests };
}

export function readRecipe(name: string, chosen: Texts): Promise<ServerConfig> {
  return readServerConfig(join(recipeDirectory(name), configName), chosen);
}

/** Reads and combines recipes. `included` has the settings of each, which those in `chosen` override. */
export async function readRecipes(
  included: ReadonlyMap<string, Texts>,
  chosen: Texts,
): Promise<ServerFacts> {
  const recipes = new Map<string, ServerFacts>();
  for (const [name, given] of included) {
    const settings = { ...given, ...settingsOfRecipe(chosen, name) };
    const { servers } = await readRecipe(name, settings);
    recipes.set(name, servers);
  }
  return combineRecipes(recipes);
}

/** `recipes` is a list of names, or a mapping of names to their settings. */
function readIncluded(found: YamlValue | null): ReadonlyMap<string, Texts> {
  if (found === null) return new Map();
  if (Array.isArray(found.value))
    return new Map(found.oneOrMore().map((each) => [each.oneOf(recipeNames()), {}]));
  return new Map(
    found
      .keys('a list of recipes, or recipes with their settings')
      .map((name) => [
        found.at(name).oneOf(recipeNames(), name),
        readTexts(found.maybe(name), assertName),
      ]),
  );
}

/** Returns the variables of this process without those in `unset`, where a name may end with `*`. */
function inheritedVariables(unset: YamlValue | null): Texts {
  const patterns = (unset?.oneOrMore() ?? []).map((each) => each.text());
  const isUnset = (name: string) =>
    patterns.some((each) =>
      each.endsWith('*') ? name.startsWith(each.slice(0, -1)) : name === each,
    );
  return Object.fromEntries(
    Object.entries(process.env as Texts).filter(([name]) => !isUnset(name)),
  );
}

function optional<Value>(found: YamlValue | null, read: (found: YamlValue) => Value) {
  return found === null ? undefined : read(found);
}

/** A setting has a default, or a list of choices of which the first is the default. */
function readSettings(found: YamlValue | null, chosen: Texts): Texts {
  const names = found?.keys('settings with their defaults') ?? [];
  for (const name of Object.keys(chosen)) assertChoice('setting', name, names);
  const entries = names.map((name) => {
    const setting = (found as YamlValue).at(name);
    assertName(setting, name);
    const choices = setting.oneOrMore().map((each) => each.text());
    const value = chosen[name] ?? choices[0] ?? setting.fail('a setting needs a default');
    if (Array.isArray(setting.value)) assertChoice(`value of ${name}`, value, choices);
    return [name, value];
  });
  return Object.fromEntries(entries);
}

function assertChoice(what: string, word: string, choices: readonly string[]): void {
  if (choices.includes(word)) return;
  const error = unknownChoice(what, word, choices);
  throw choices.length > 0 ? error : error.with({ hint: 'this configuration has no settings' });
}

function assertName(found: YamlValue, name: string): void {
  if (namePattern.test(name)) return;
  found.fail(`"${name}" is not a valid name`, 'use up to 24 letters, digits, - and _');
}

function readServices(
  found: YamlValue,
  settings: Texts,
  ofRecipes: readonly Service[],
): readonly Service[] {
  const isLeftOut = ofRecipes.length > 0 && (found.value ?? null) === null;
  const own = isLeftOut ? [] : found.keys('services by their names');
  const names = [...ofRecipes.map(({ name }) => name), ...own];
  if (names.length === 0) found.fail('there is no service');
  const services = withApplicationsLast([
    ...ofRecipes,
    ...own.map((name) => readService(found.at(name), name, { names, settings })),
  ]);
  if (services.every(({ isApplication }) => isApplication))
    found.fail('every service is an application', 'remove `application`, or add its servers');
  const nodes = serverNodes({ services });
  const twice = [...nodes, ...names].find((name, at, all) => all.indexOf(name) !== at);
  if (twice !== undefined) found.fail(`the name ${twice} is used twice`, 'rename a service');
  if (nodes.length > ranges.nodes.max)
    found.fail(`there are ${nodes.length} nodes`, `at most ${ranges.nodes.max} are possible`);
  assertFewRedirections(found, services);
  const cycle = findCycle(services);
  if (cycle !== null)
    found
      .at(cycle[0] ?? '')
      .at('dependsOn')
      .fail(
        `the services wait for each other: ${cycle.join(' → ')}`,
        'remove one of these dependencies',
      );
  return services;
}

/** The proxy needs a port for each node with `redirect` and each port of another node. */
function assertFewRedirections(found: YamlValue, services: readonly Service[]): void {
  const callers = serverNodes({ services: services.filter(({ redirects }) => redirects) }).length;
  const needed = services
    .map(({ count, ports, redirects }) => count * ports.length * (callers - (redirects ? 1 : 0)))
    .reduce((sum, each) => sum + each);
  if (needed > redirectionsMax)
    found.fail(
      `\`redirect\` needs ${needed} ports of the proxy, and at most ${redirectionsMax} are possible`,
      'use fewer nodes, or fewer ports',
    );
}

function findCycle(services: readonly Service[]): readonly string[] | null {
  const started = startOrder({ services }).flat();
  const waiting = services.filter((service) => !started.includes(service));
  const path: string[] = [];
  for (let next = waiting[0]; next !== undefined;) {
    const { name, dependsOn } = next;
    if (path.includes(name)) return [...path.slice(path.indexOf(name)), name];
    path.push(name);
    next = waiting.find((service) => dependsOn.includes(service.name));
  }
  return null;
}

function readService(
  found: YamlValue,
  name: string,
  { names, settings }: { readonly names: readonly string[]; readonly settings: Texts },
): Service {
  assertName(found, name);
  if ((isTargetWord(name) && name !== 'primary') || name === 'settings')
    found.fail(`"${name}" has another meaning in dsys`, 'rename the service');
  found.expectKeys(serviceKeys, 'a service with a `command`');
  if (found.maybe('upstream') !== null) return readUpstreamService(found, name);
  if (found.maybe('command') === null) found.fail(`the service ${name} has no \`command\``);
  const count = optional(found.maybe('count'), (each) => readCount(each, settings));
  const ready = readReady(found.maybe('ready'));
  const ports = readPorts(found, ready.readyPath !== undefined);
  return {
    name,
    isApplication: readBoolean(found.maybe('application')) || undefined,
    count: count ?? 1,
    ...ports,
    sockets: readSockets(found, ports.ports),
    files: readTexts(found.maybe('files'), assertFileName),
    init: readSteps(found.maybe('init')),
    command: readCommand(found.at('command')),
    env: readTexts(found.maybe('env'), assertVariable),
    ...ready,
    dependsOn: (found.maybe('dependsOn')?.oneOrMore() ?? []).map((each) => each.oneOf(names)),
    stopSignal: found
      .maybe('stopSignal')
      ?.oneOf(signalNames.filter((each) => effectOf(each) === 'kill')),
    ignoresUdp: readBoolean(found.maybe('ignoreUdp')) || undefined,
    runsAsNobody: (readBoolean(found.maybe('allowRoot')) === false && isRoot()) || undefined,
    redirects: readBoolean(found.maybe('redirect')) || undefined,
    url: optional(found.maybe('url'), readArgument),
  };
}

function readCount(found: YamlValue, settings: Texts): number {
  const template = readArgument(found);
  const values = Object.entries(settings).map(([key, value]) => [`settings.${key}`, value]);
  const text = fill(template, Object.fromEntries(values));
  const setting = Object.keys(settings).find((key) => template === `{settings.${key}}`);
  try {
    return found.parsed(() => parseWhole(text, ranges.nodes));
  } catch (cause) {
    if (!(cause instanceof DsysError) || setting === undefined) throw cause;
    const { min, max } = ranges.nodes;
    // The value has usually come from the command line, so the line of the file would mislead.
    throw cause.with({
      message: `the setting ${setting} is a number of nodes from ${min} to ${max}, not "${text}"`,
    });
  }
}

/** Servers that others started. dsys only puts its proxy in front of them. */
function readUpstreamService(found: YamlValue, name: string): Service {
  const other = found
    .keys('a service')
    .find((key) => !['upstream', 'url'].includes(key) && !isExtension(key));
  if (other !== undefined)
    found
      .at(other)
      .fail(`a service with \`upstream\` cannot have \`${other}\``, 'dsys does not start it');
  const addresses = found.at('upstream').oneOrMore();
  if (addresses.length === 0) found.at('upstream').items('HOST:PORT');
  for (const each of addresses) each.parsed(parseUpstream);
  const upstreams = addresses.map((each) => each.text());
  const url = optional(found.maybe('url'), readArgument);
  const nothing = { command: [], files: {}, init: [], env: {}, dependsOn: [] };
  return { name, count: upstreams.length, ports: ['client'], upstreams, url, ...nothing };
}

function readPorts(service: YamlValue, isHttp: boolean): Pick<Service, 'ports' | 'isPortOptional'> {
  const found = service.maybe('ports');
  if (found === null) {
    const names = placeholdersIn(JSON.stringify(service.value));
    const getsPort = isHttp || readBoolean(service.maybe('application'));
    const isUsed = getsPort || names.some((name) => /^(port|address|proxy-port)(\.|$)/.test(name));
    return { ports: ['client'], isPortOptional: !isUsed || undefined };
  }
  const ports = found.oneOrMore().map((each) => {
    const name = each.text();
    if (/^\d/.test(name))
      each.fail(`dsys chooses the port, so ${name} cannot be used`, 'name it: ports: [client]');
    assertName(each, name);
    return name;
  });
  if (new Set(ports).size < ports.length) found.fail('two ports have the same name', 'rename one');
  if (ports.length > portsMax) found.fail(`a service can have ${portsMax} ports`);
  if (isHttp && ports.length === 0) found.fail('`ready` with GET needs a port');
  return { ports };
}

function readSockets(service: YamlValue, ports: readonly string[]): Texts | undefined {
  const found = service.maybe('sockets');
  if (found === null) return undefined;
  // Any process of nobody could replace the socket with a link, which the proxy would follow as root.
  if (readBoolean(service.maybe('allowRoot')) === false)
    found.fail('a service with `allowRoot: false` cannot have `sockets`', 'give it {password}');
  return readTexts(found, (at, port) => {
    at.oneOf(ports, port);
    assertFileName(at, readArgument(at));
  });
}

function readReady(found: YamlValue | null): Pick<Service, 'readyPath' | 'readyCommand'> {
  if (found === null) return {};
  if (typeof found.value !== 'string' || !/^GET\s/.test(found.value))
    return { readyCommand: readCommand(found) };
  const path = readyPathOf(found.value.trim());
  return { readyPath: path ?? found.fail('expected GET and a path', 'for example: GET /health') };
}

/** Extracts the path from `GET /health` or `/health`. */
export function readyPathOf(ready: string): string | undefined {
  return /^(?:GET +)?(\/[!-~]*)$/.exec(ready)?.[1];
}

function readTexts(
  found: YamlValue | null,
  assertKey: (at: YamlValue, key: string) => void,
): Texts {
  const entries = (found?.keys('a mapping of names to texts') ?? []).map((key) => {
    const at = (found as YamlValue).at(key);
    assertKey(at, key);
    return [key, readArgument(at)];
  });
  return Object.fromEntries(entries);
}

function assertFileName(found: YamlValue, name: string): void {
  if (isAbsolute(name) || name.split('/').some((part) => ['', '.', '..'].includes(part)))
    found.fail(
      `${name} is not a file in the directory of the node`,
      'use a name such as server.conf',
    );
}

function assertVariable(found: YamlValue, name: string): void {
  if (!/^[^=\0]+$/.test(name))
    found.fail(`"${name}" is not the name of a variable`, 'write NAME: value');
}

function readAdapter(found: YamlValue, directory: string): AdapterFile {
  const path = resolve(directory, found.text());
  if (!existsSync(path))
    found.fail(`the adapter ${path} does not exist`, 'paths are relative to this file');
  return { path, project: process.cwd() };
}

function assertNoTypos(root: Variant, servers: ServerFacts): void {
  const shared = placeholderNames(servers);
  const ofNodes = servers.services.flatMap((service) => placeholderNames(servers, service));
  const check = (
    found: YamlValue,
    texts: readonly (string | undefined)[],
    known: readonly string[],
  ) => {
    for (const text of texts) assertKnown(found, text ?? '', known, ofNodes);
  };
  check(root.at('setup'), servers.setup.flat(), shared);
  check(root.at('url'), [servers.url], shared);
  for (const [name, text] of Object.entries(servers.appEnv ?? {}))
    check(root.at('appEnv').at(name), [text], [...shared, 'url']);
  for (const service of servers.services) {
    const found = root.at('services').at(service.name);
    const known = placeholderNames(servers, service);
    check(found.at('init'), service.init.flat(), known);
    check(found.at('command'), service.command, known);
    check(found.at('ready'), service.readyCommand ?? [], known);
    check(found.at('url'), [service.url], known);
    for (const key of ['env', 'files'] as const)
      for (const [name, text] of Object.entries(service[key]))
        check(found.at(key).at(name), [text], known);
  }
}

/** Rejects unknown placeholders. `elsewhere` lists those that are valid only in other parts of the file. */
function assertKnown(
  found: YamlValue,
  text: string,
  known: readonly string[],
  elsewhere: readonly string[],
): void {
  for (const name of placeholdersIn(text).filter((each) => !known.includes(each))) {
    const proxied = name.replace(/(?<=\.)port\b/, 'proxy-port');
    if (known.includes(proxied))
      found.fail(
        `connections to {${name}} would bypass the proxy`,
        `use {${proxied}}, or give the service \`redirect: true\``,
      );
    const qualified = known.find((each) =>
      each.endsWith(`.${name.replace(/^port/, 'proxy-port')}`),
    );
    if (elsewhere.includes(name) && qualified !== undefined)
      found.fail(`{${name}} has no value here`, `name the node, as in {${qualified}}`);
  }
  const typo = findTypo(text, known);
  if (typo === null) return;
  const { name, similar } = typo;
  found.fail(
    `unknown placeholder {${name}}`,
    similar === null ? hint : `did you mean {${similar}}?`,
  );
}
