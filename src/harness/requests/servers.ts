// Chooses the servers of a search on real processes, and keeps its applications away from all others. Each
// request is repeated many times, so it must reach neither the user's database nor a real payment service.

import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { listens, parseUpstream } from '../../cluster/services/layout.ts';
import { fill } from '../../cluster/services/placeholders.ts';
import { DsysError, usageError } from '../../foundation/errors.ts';
import type { ServerFacts, Service, Texts } from '../../foundation/wire/server-facts.ts';
import { readRecipe } from '../servers/config-file.ts';
import { buildLauncher } from '../servers/launcher/installation.ts';
import { findOtherDatabases } from '../servers/other-databases.ts';

export const databaseNode = 'primary1';
export const redisNode = 'redis1';
/** The log must have rows. The data need not survive a power cut, and a long log would fill the disk. */
const serverSettings = [
  'wal_level=logical',
  'fsync=off',
  'full_page_writes=off',
  'max_wal_size=256MB',
];
/** The C library looks up users and hosts at these sockets. */
export const nameServices = ['/run/nscd/*', '/var/run/nscd/*', '/run/systemd/*', '/var/lib/sss/*'];

/** Returns one PostgreSQL, Redis, the mocks and the applications. */
export async function selectServers(given: ServerFacts): Promise<ServerFacts> {
  const applications = given.services.filter(({ isApplication }) => isApplication);
  const ofRecipe = given.recipes?.find(({ services }) => services.includes('primary')) ?? given;
  if (!ofRecipe.adapter?.path.endsWith(join('recipes', 'postgres', 'adapter.mjs')))
    throw refusal(
      '--requests needs the recipe postgres',
      'add --recipe postgres, or `recipes: [postgres]`',
    );
  if (!applications.some(listens))
    throw refusal(
      '--requests needs an application',
      'add its command after --, such as: -- npm start',
    );
  const { servers } = await readRecipe('postgres', { ...ofRecipe.settings, replicas: '0' });
  const [primary] = servers.services as [Service];
  const settings = Object.entries(servers.settings).map(([key, value]) => [
    `settings.${key}`,
    value,
  ]);
  const complete = (command: readonly string[]) =>
    command.map((word) => fill(word, Object.fromEntries(settings)));
  // The hold of a commit changes this setting with ALTER SYSTEM, which the command line would override.
  const words = primary.command.filter(
    (word, at, all) => ![word, all[at + 1]].some((each) => each?.startsWith('synchronous_commit=')),
  );
  const database = {
    ...primary,
    directory: servers.directory,
    init: primary.init.map(complete),
    command: [...complete(words), ...serverSettings.flatMap((each) => ['-c', each])],
  };
  const services = [
    database,
    ...[...selectOthers(given), ...applications].map((each) => ({
      ...each,
      dependsOn: each.dependsOn.filter((name) => name !== 'replica'),
    })),
  ];
  // Without recipes, no adapter adds its tables. With an empty list, the setup still gets DATABASE_URL.
  return {
    ...given,
    services,
    env: { ...given.env, ...bypassProxy(given.env) },
    recipes: [],
    adapter: undefined,
    directory: given.recipes ? given.directory : process.cwd(),
  };
}

/** With `http_proxy` in the shell, an application would send the calls for its mocks to that proxy. */
function bypassProxy({ no_proxy, NO_PROXY }: Texts): Texts {
  const given = no_proxy || NO_PROXY;
  // An asterisk stands for all hosts only if it is the whole list.
  const hosts = given === '*' ? given : [given || [], '127.0.0.1', 'localhost'].flat().join();
  return { no_proxy: hosts, NO_PROXY: hosts };
}

/** Throws for a server whose state dsys can neither restore nor reset by a restart. */
function selectOthers({ services, recipes = [] }: ServerFacts): readonly Service[] {
  return services
    .filter(({ name, isApplication }) => !isApplication && !/^(primary|replica)$/.test(name))
    .map((service) => {
      const { name, upstreams, count, command } = service;
      const isOfRecipe = recipes.some((each) => each.services.includes(name));
      if (upstreams || (name === 'redis' ? count > 1 : isOfRecipe && name !== 'mail'))
        throw refusal(
          `--requests cannot restore the state of ${name} between runs`,
          'use the recipes postgres, redis and mail, and your own mocks; any other server needs --allow',
        );
      // A mock that does not listen would fail every call, and the application would get the blame.
      if (name !== 'redis' || !isOfRecipe) return { ...service, isPortOptional: undefined };
      const words = command.map((word) => fill(word, { 'settings.appendfsync': 'no' }));
      return { ...service, command: [...words, '--appendonly', 'no'] };
    });
}

/** Returns notices about variables that point to other databases. Throws if one of these can be reached. */
export function checkVariables(
  servers: ServerFacts,
  allowed: readonly string[],
  isConfined: boolean,
): readonly string[] {
  const found = findOtherDatabases(servers, allowed);
  if (isConfined)
    return [
      ...new Set(found.map(({ problem }) => `${problem}; the launcher refuses connections to it`)),
    ];
  const { problem } = found.find(({ isOverridden }) => !isOverridden) ?? {};
  if (problem === undefined) return found.map((each) => `${each.problem}, ${each.risk}`);
  throw refusal(
    problem,
    "set each to an empty text in the environment, or to dsys's database under appEnv in dsys.yaml;\n" +
      'a server that may get repeated calls needs --allow HOST:PORT',
  );
}

/** The entries of --allow, by their addresses as the launcher writes them. */
export type AllowedServers = ReadonlyMap<string, string>;

export async function resolveAllowed(allowed: readonly string[]): Promise<AllowedServers> {
  const own = Object.values(networkInterfaces()).flatMap((all = []) =>
    all.map(({ address }) => address),
  );
  const resolved = allowed.map(async (text) => {
    if (text.startsWith('/')) return [text];
    const { host, port } = parseUpstream(text);
    const addresses = await lookup(host, { all: true }).catch(() => {
      throw refusal(`the host in --allow ${text} is unknown`, 'correct its name');
    });
    const isOwn = (address: string) => address.startsWith('127.') || own.includes(address);
    return addresses.map(({ address }) => `${isOwn(address) ? 'localhost' : address}:${port}`);
  });
  const all = await Promise.all(resolved);
  return new Map(allowed.flatMap((text, at) => (all[at] ?? []).map((address) => [address, text])));
}

/** Returns null if connections can be refused on this machine. If not, the user must allow real calls. */
export async function probeLauncher(
  directory: string,
  allowsRealCalls: boolean,
): Promise<string | null> {
  try {
    await buildLauncher(join(directory, 'launcher'), { redirects: true }, 'refused connections');
    return null;
  } catch (error) {
    if (!(error instanceof DsysError && error.code === 'unsupported')) throw error;
    if (allowsRealCalls) return error.message;
    throw refusal(
      `the search would repeat the application's outside calls many times: ${error.message}`,
      `${error.hint};\nif those calls may be real, pass --allow-real-calls`,
    );
  }
}

function refusal(message: string, hint: string): DsysError {
  return usageError(message, hint);
}
