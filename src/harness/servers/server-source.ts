// Where the description of the servers comes from: a command, a configuration file, or a recipe, which is a
// configuration file that comes with dsys.

import {
  constants,
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { join, resolve } from 'node:path';
import { parseUpstream } from '../../cluster/services/layout.ts';
import { hasLeaderAddress } from '../../cluster/services/leader-address.ts';
import { findTypo, placeholderNames } from '../../cluster/services/placeholders.ts';
import { DsysError, usageError } from '../../foundation/errors.ts';
import { ranges } from '../../foundation/home/settings.ts';
import {
  type CommandLine,
  type ServerFacts,
  singleService,
  type Texts,
} from '../../foundation/wire/server-facts.ts';
import { type LoadedAdapter, withAdapter, withRoleAdapter } from './adapters/adapter-thread.ts';
import { withApplication, withSetup } from './application.ts';
import {
  readRecipe,
  readRecipes,
  readServerConfig,
  readyPathOf,
  type ServerConfig,
} from './config-file.ts';
import { configName, otherSettings, recipeDirectory, settingsOfRecipe } from './recipes.ts';

/** One of `command`, `upstreams`, `config` and `recipe`. Beside the last two, `command` is an application. */
export interface ServerSource {
  readonly command?: readonly string[] | undefined;
  readonly upstreams?: readonly string[] | undefined;
  readonly ready?: string | undefined;
  /** Runs once before the application. */
  readonly setup?: CommandLine | undefined;
  readonly config?: string | undefined;
  readonly recipe?: string | readonly string[] | undefined;
  readonly settings?: Texts | undefined;
  /** The number of nodes. In a configuration file, this is the setting `nodes`. */
  readonly nodes?: number | undefined;
  readonly powerCuts?: boolean | undefined;
  readonly allowsOtherUsers?: boolean | undefined;
}

const schemaName = 'dsys.schema.json';
const nodesDefault = 3;

export async function describeServers(source: ServerSource): Promise<ServerConfig> {
  const config = await readSource(source);
  const servers = source.setup ? withSetup(config.servers, source.setup) : config.servers;
  const chosen = {
    ...(source.powerCuts && { hasPowerCuts: true }),
    ...(source.allowsOtherUsers && { password: '' }),
  };
  return { ...config, servers: { ...servers, ...chosen } };
}

async function readSource(source: ServerSource): Promise<ServerConfig> {
  const { command, upstreams, ready, config, recipe, settings = {}, nodes } = source;
  if ([upstreams, config, recipe].filter((each) => each !== undefined).length > 1)
    throw usageError(
      'an upstream, a configuration file and a recipe exclude each other',
      'use one of them; a file can add recipes, as in `recipes: [redis]`',
    );
  if (command !== undefined && upstreams !== undefined)
    throw usageError(
      'a command and an upstream exclude each other',
      'describe both as services in a configuration file',
    );
  const readyPath = ready === undefined ? undefined : parseReady(ready);
  if (config === undefined && recipe === undefined) {
    if (Object.keys(settings).length > 0)
      throw usageError('only a recipe or a configuration file has settings', 'leave them out');
    const place = { directory: process.cwd(), env: { ...process.env } as Texts };
    const service = upstreams
      ? upstreamService(upstreams, nodes)
      : { command: checkedCommand(command ?? []), count: nodes ?? nodesDefault };
    const servers = singleService({ ...service, readyPath }, place);
    assertNoTypo(servers);
    assertLeaderAddress(null, servers);
    return { name: undefined, servers };
  }
  if (ready !== undefined && command === undefined)
    throw usageError(
      '`ready` is a request to your application, but its command is missing',
      `add the command after --${config === undefined ? '' : ', or set `ready` in the file'}`,
    );
  const chosen = { ...settings, ...(nodes !== undefined && { nodes: String(nodes) }) };
  const { servers: described, ...others } = await (config === undefined
    ? readNamedRecipes([recipe ?? []].flat(), chosen)
    : readServerConfig(config, chosen));
  const servers = command
    ? withApplication(described, { command: checkedCommand(command), readyPath })
    : described;
  if (command) assertNoTypo(servers);
  // Load the adapter now, so that a missing driver is reported before any server starts.
  if (servers.adapter === undefined) assertLeaderAddress(null, servers);
  else await withRoleAdapter(servers, (adapter) => assertLeaderAddress(adapter, servers));
  for (const { adapter } of servers.recipes ?? [])
    await withAdapter({ ...servers, adapter }, () => null);
  return { ...others, servers };
}

async function readNamedRecipes(names: readonly string[], chosen: Texts): Promise<ServerConfig> {
  const [first = ''] = names;
  const plain = otherSettings(chosen, names);
  if (new Set(names).size <= 1)
    return readRecipe(first, { ...plain, ...settingsOfRecipe(chosen, first) });
  const [key] = Object.keys(plain);
  if (key !== undefined) throw await unqualifiedSetting(key, names);
  const servers = await readRecipes(new Map(names.map((name) => [name, {}])), chosen);
  return { name: undefined, servers };
}

async function unqualifiedSetting(key: string, recipes: readonly string[]): Promise<DsysError> {
  const known: string[] = [];
  for (const recipe of recipes) {
    const { settings } = (await readRecipe(recipe, {})).servers;
    known.push(...Object.keys(settings).map((setting) => `${recipe}.${setting}`));
  }
  const similar = known.filter((each) =>
    key.split('.').some((part) => each.split('.').includes(part)),
  );
  return usageError(
    `with several recipes, a setting is named RECIPE.SETTING, not "${key}"`,
    `use ${(similar.length > 0 ? similar : known).join(', ')}`,
  );
}

function assertLeaderAddress(adapter: LoadedAdapter | null, servers: ServerFacts): void {
  if (!hasLeaderAddress(servers)) return;
  if (adapter?.functions.includes('isLeader') && adapter.leaders === 1) return;
  throw new DsysError({
    code: 'config-invalid',
    message: '{leader.address} needs an adapter with isLeader, and a cluster with one leader',
    hint: 'see docs/guide/adapters.md, or use the address of a node',
  });
}

function checkedCommand(command: readonly string[]): readonly string[] {
  if (!Array.isArray(command) || command.some((word) => typeof word !== 'string'))
    throw usageError('command must be an array of strings', "for example ['node', 'server.js']");
  if (!command[0]) throw usageError('the command of the server is empty', 'name a program');
  return command;
}

function upstreamService(upstreams: readonly string[], count = upstreams.length) {
  if (count !== upstreams.length || count === 0 || count > ranges.nodes.max)
    throw usageError(
      'each upstream is one node',
      `give 1 to ${ranges.nodes.max}, and no number of nodes`,
    );
  for (const each of upstreams) parseUpstream(each);
  return { command: [], upstreams, count };
}

function parseReady(ready: string): string {
  const path = readyPathOf(ready);
  if (path !== undefined) return path;
  throw usageError(`ready: expected GET and a path, found "${ready}"`, "for example 'GET /health'");
}

/** Checks the command of the last service, which is the one from the command line. */
function assertNoTypo(servers: ServerFacts): void {
  const service = servers.services.at(-1);
  const known = placeholderNames(servers, service);
  for (const word of service?.command ?? []) {
    const { name, similar } = findTypo(word, known) ?? {};
    if (similar) throw usageError(`unknown placeholder {${name}}`, `did you mean {${similar}}?`);
  }
}

/** Copies its files and the JSON Schema into the current directory, and never overwrites a file. */
export function copyRecipe(name: string): readonly string[] {
  const directory = recipeDirectory(name);
  const others = readdirSync(directory).filter((file) => file !== configName);
  const taken = [configName, ...others].find((file) => existsSync(file));
  if (taken !== undefined)
    throw new DsysError({
      code: 'already-exists',
      message: `${resolve(taken)} already exists`,
      hint: 'delete it first, or use another directory',
    });
  const text = readFileSync(join(directory, configName), 'utf8');
  writeFileSync(configName, text.replace(`../../${schemaName}`, `./${schemaName}`), { flag: 'wx' });
  for (const file of others) copyFileSync(join(directory, file), file, constants.COPYFILE_EXCL);
  if (!existsSync(schemaName)) copyFileSync(join(directory, '../..', schemaName), schemaName);
  return [configName, ...others, schemaName].map((file) => resolve(file));
}
