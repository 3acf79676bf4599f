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
import { unknownChoice } from '../../foundation/did-you-mean.ts';
import { type Advice, DsysError } from '../../foundation/errors.ts';
import { ranges } from '../../foundation/home/settings.ts';
import { packageRoot, recipeNames } from '../../foundation/package.ts';
import { type ServerFacts, singleService, type Texts } from '../../foundation/wire/server-facts.ts';
import { withAdapter } from './adapters/adapter-thread.ts';
import { readServerConfig, readyPathOf, type ServerConfig } from './config-file.ts';
import { parseUpstream } from './layout.ts';
import { findTypo, placeholderNames } from './placeholders.ts';

/** Exactly one of `command`, `upstreams`, `config` and `recipe`. */
export interface ServerSource {
  readonly command?: readonly string[] | undefined;
  readonly upstreams?: readonly string[] | undefined;
  readonly ready?: string | undefined;
  readonly config?: string | undefined;
  readonly recipe?: string | undefined;
  readonly settings?: Texts | undefined;
  /** The number of nodes. In a configuration file, this is the setting `nodes`. */
  readonly nodes?: number | undefined;
  readonly powerCuts?: boolean | undefined;
}

export const configName = 'dsys.yaml';
const schemaName = 'dsys.schema.json';
const nodesDefault = 3;

export async function describeServers(source: ServerSource): Promise<ServerConfig> {
  const { name, servers } = await readSource(source);
  return { name, servers: source.powerCuts ? { ...servers, hasPowerCuts: true } : servers };
}

async function readSource(source: ServerSource): Promise<ServerConfig> {
  const { command, upstreams, ready, config, recipe, settings = {}, nodes } = source;
  if ([command, upstreams, config, recipe].filter((each) => each !== undefined).length > 1)
    throw usage(
      'a command, an upstream, a configuration file and a recipe exclude each other',
      'use one of them',
    );
  const file = recipe === undefined ? config : join(recipeDirectory(recipe), configName);
  if (file === undefined) {
    if (Object.keys(settings).length > 0)
      throw usage('only a recipe or a configuration file has settings', 'leave them out');
    const place = { directory: process.cwd(), env: { ...process.env } as Texts };
    const service = upstreams
      ? upstreamService(upstreams, nodes)
      : commandService(command ?? [], nodes);
    const servers = singleService(
      { ...service, readyPath: ready === undefined ? undefined : parseReady(ready) },
      place,
    );
    assertNoTypo(servers);
    return { name: undefined, servers };
  }
  if (ready !== undefined)
    throw usage('the configuration file says when its nodes are ready', 'set `ready` there');
  const chosen = { ...settings, ...(nodes !== undefined && { nodes: String(nodes) }) };
  const described = await readServerConfig(file, chosen);
  // Load the adapter now, so that a missing driver is reported before any server starts.
  if (described.servers.adapter !== undefined)
    await withAdapter(described.servers, () => undefined);
  return described;
}

function commandService(command: readonly string[], count = nodesDefault) {
  if (!Array.isArray(command) || command.some((word) => typeof word !== 'string'))
    throw usage('command must be an array of strings', "for example ['node', 'server.js']");
  if (!command[0]) throw usage('the command of the server is empty', 'name a program');
  return { command, count };
}

function upstreamService(upstreams: readonly string[], count = upstreams.length) {
  if (count !== upstreams.length || count === 0 || count > ranges.nodes.max)
    throw usage(
      'each upstream is one node',
      `give 1 to ${ranges.nodes.max}, and no number of nodes`,
    );
  for (const each of upstreams) parseUpstream(each);
  return { command: [], upstreams, count };
}

function parseReady(ready: string): string {
  const path = readyPathOf(ready);
  if (path !== undefined) return path;
  throw usage(`ready: expected GET and a path, found "${ready}"`, "for example 'GET /health'");
}

function assertNoTypo(servers: ServerFacts): void {
  const [service] = servers.services;
  const known = placeholderNames(servers, service);
  for (const word of service?.command ?? []) {
    const { name, similar } = findTypo(word, known) ?? {};
    if (similar) throw usage(`unknown placeholder {${name}}`, `did you mean {${similar}}?`);
  }
}

function recipeDirectory(name: string): string {
  const names = recipeNames();
  if (names.includes(name)) return join(packageRoot(), 'templates/recipes', name);
  throw unknownChoice('recipe', name, names);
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

function usage(message: string, hint: Advice): DsysError {
  return new DsysError({ code: 'usage', message, hint });
}
