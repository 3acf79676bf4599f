// Finds the recipes that come with dsys, and combines several into one cluster. Each keeps its settings, its
// directory and its adapter. One of them also provides the cluster's URL, leader and workloads.

import { delimiter, join } from 'node:path';
import { serverNodes } from '../../cluster/services/layout.ts';
import { fill, namesLeader } from '../../cluster/services/placeholders.ts';
import { assert } from '../../core/model/assert.ts';
import { unknownChoice } from '../../foundation/did-you-mean.ts';
import { usageError } from '../../foundation/errors.ts';
import { ranges } from '../../foundation/home/settings.ts';
import { packageRoot, recipeNames } from '../../foundation/package.ts';
import type { Recipe, ServerFacts, Texts } from '../../foundation/wire/server-facts.ts';
import { urlTemplate } from './application.ts';
import { fillAll } from './endpoints.ts';

export const configName = 'dsys.yaml';

export function recipeDirectory(name: string): string {
  const names = recipeNames();
  if (names.includes(name)) return join(packageRoot(), 'templates/recipes', name);
  throw unknownChoice('recipe', name, names);
}

/** Returns the settings such as `postgres.failover` that belong to this recipe, without its name. */
export function settingsOfRecipe(chosen: Texts, recipe: string): Texts {
  const own = Object.entries(chosen).filter(([key]) => key.startsWith(`${recipe}.`));
  return Object.fromEntries(own.map(([key, value]) => [key.slice(recipe.length + 1), value]));
}

/** Returns the settings that name none of these recipes. */
export function otherSettings(chosen: Texts, recipes: readonly string[]): Texts {
  const isOther = (key: string) => !recipes.some((recipe) => key.startsWith(`${recipe}.`));
  return Object.fromEntries(Object.entries(chosen).filter(([key]) => isOther(key)));
}

/** Combines at least one recipe, by their names. Throws `usage` if they do not fit together. */
export function combineRecipes(named: ReadonlyMap<string, ServerFacts>): ServerFacts {
  assertCompatible(named);
  const all = [...named.values()];
  const main = all.find(followsLeader) ?? all[0];
  assert(main !== undefined, 'there is a recipe');
  const inherited = Object.entries(main.env).filter(([name]) =>
    all.every(({ env }) => name in env),
  );
  return {
    services: all.flatMap(({ services, directory }) =>
      services.map((each) => ({ ...each, directory })),
    ),
    // The main recipe comes first, which identifies it even if a file replaces `adapter`.
    recipes: [main, ...all.filter((each) => each !== main)].map(asRecipe),
    setup: [],
    settings: {},
    directory: process.cwd(),
    env: { ...Object.fromEntries(inherited), PATH: joinPaths(all.map(({ env }) => env.PATH)) },
    url: ownValues(main).url,
    // If two recipes set the same variable, the first one wins.
    appEnv: Object.assign(
      {},
      ...all.toReversed().map((each) => fillAll(each.appEnv ?? {}, ownValues(each))),
    ),
    adapter: main.adapter,
  };
}

/** Adds the recipes of a file to what the file describes itself. */
export function withRecipes(own: ServerFacts, recipes: ServerFacts): ServerFacts {
  // A service that is not marked as an application must not get the shell's DATABASE_URL instead.
  const inherited = Object.entries(own.env).filter(
    ([name]) => name in recipes.env && recipes.appEnv?.[name] === undefined,
  );
  const services = own.services.filter(({ name }) =>
    recipes.services.every((each) => each.name !== name),
  );
  const ownUrl = own.appEnv === undefined ? urlTemplate({ ...own, services }) : '';
  return {
    ...own,
    recipes: recipes.recipes,
    env: { ...Object.fromEntries(inherited), PATH: joinPaths([own.env.PATH, recipes.env.PATH]) },
    url: own.url ?? recipes.url,
    appEnv: { ...(ownUrl && { DATABASE_URL: ownUrl }), ...recipes.appEnv, ...own.appEnv },
    adapter: own.adapter ?? recipes.adapter,
  };
}

function joinPaths(paths: readonly (string | undefined)[]): string {
  return [...new Set(paths.flatMap((path) => path?.split(delimiter) ?? []))].join(delimiter);
}

function followsLeader({ url, appEnv }: ServerFacts): boolean {
  return namesLeader([url, appEnv]);
}

function asRecipe(servers: ServerFacts): Recipe {
  const { services, setup, settings, adapter } = servers;
  assert(adapter !== undefined, 'every recipe has an adapter');
  const steps = setup.map((step) => step.map((word) => fill(word, ownValues(servers))));
  return { services: services.map(({ name }) => name), setup: steps, settings, adapter };
}

/** Returns the placeholders that would have another meaning in the combined cluster. */
function ownValues(servers: ServerFacts): Texts {
  const entries = Object.entries(servers.settings).map(([key, value]) => [
    `settings.${key}`,
    value,
  ]);
  const settings = Object.fromEntries(entries);
  return { ...settings, url: fill(urlTemplate(servers), settings) };
}

function assertCompatible(named: ReadonlyMap<string, ServerFacts>): void {
  const assertOnlyOne = (what: string, test: (recipe: ServerFacts) => boolean): void => {
    const [one, other] = [...named].filter(([, recipe]) => test(recipe)).map(([name]) => name);
    if (other === undefined) return;
    throw usageError(
      `the recipes ${one} and ${other} cannot be combined, because both ${what}`,
      `describe one of them in dsys.yaml, and add the other there: recipes: [${one}]`,
    );
  };
  const services = [...named.values()].flatMap((recipe) => recipe.services);
  for (const { name } of services)
    assertOnlyOne(`have a service ${name}`, (recipe) =>
      recipe.services.some((each) => each.name === name),
    );
  assertOnlyOne('need the address that follows the leader', followsLeader);
  if (serverNodes({ services }).length <= ranges.nodes.max) return;
  const message = `the recipes have more than ${ranges.nodes.max} nodes`;
  throw usageError(message, 'use fewer servers');
}
