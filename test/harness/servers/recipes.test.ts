// Recipes that are combined, and the variables of their applications. No server is started.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, test, vi } from 'vitest';
import { serverNodes } from '../../../src/cluster/services/layout.ts';
import { packageRoot, recipeNames } from '../../../src/foundation/package.ts';
import { parseJsonFile } from '../../../src/foundation/wire/json-file.ts';
import { readServerFacts } from '../../../src/foundation/wire/server-facts.ts';
import { resolveFaultTargets } from '../../../src/harness/runs/fault-targets.ts';
import { expectWorkload } from '../../../src/harness/runs/workloads/server-workload.ts';
import type { LoadedAdapter } from '../../../src/harness/servers/adapters/adapter-thread.ts';
import { usedNodes } from '../../../src/harness/servers/application.ts';
import { readServerConfig } from '../../../src/harness/servers/config-file.ts';
import { otherDatabaseWarnings } from '../../../src/harness/servers/other-databases.ts';
import { describeServers } from '../../../src/harness/servers/server-source.ts';

const directory = mkdtempSync(join(tmpdir(), 'dsys-combined-'));
const programs = 'postgres initdb pg_basebackup pg_isready redis-server redis-cli';
for (const name of programs.split(' ')) writeFileSync(join(directory, name), '', { mode: 0o700 });
beforeEach(() => void vi.stubEnv('PATH', [process.env.PATH, directory].join(delimiter)));
afterEach(() => void vi.unstubAllEnvs());
afterAll(() => rmSync(directory, { recursive: true }));

async function read(recipes: string, settings = {}) {
  const file = join(directory, 'dsys.yaml');
  writeFileSync(
    file,
    `recipes: ${recipes}\nservices: { shop: { command: ./a, application: true } }`,
  );
  return (await readServerConfig(file, settings)).servers;
}

test('an application gets the variables of every recipe, and each recipe its own settings', async () => {
  const servers = await read('{ postgres: { replicas: 0 }, redis: }', {
    'redis.appendfsync': 'no',
  });
  expect(serverNodes(servers)).toEqual(['primary1', 'redis1', 'shop1']);
  expect(usedNodes(servers)).toEqual([['primary1'], ['redis1']]);
  expect(servers).toMatchObject({
    url: 'postgres://postgres:{password}@{primary1.address}/postgres',
    appEnv: {
      DATABASE_URL: 'postgresql://postgres:{password}@{primary1.address}/postgres',
      REDIS_URL: 'redis://default:{password}@{redis1.address}',
    },
    recipes: [{ settings: { replicas: '0' } }, { settings: { appendfsync: 'no' } }],
  });
  expect(
    readServerFacts(parseJsonFile(JSON.stringify(servers), { path: 'f', hint: '' }), 3),
  ).toEqual(servers);
});

test('a recipe that fails over provides the leader, even if it is not the first', async () => {
  const { adapter, recipes } = await read('[redis, postgres]', { 'postgres.failover': 'on' });
  expect(adapter?.path).toMatch(/postgres\/adapter.mjs$/);
  expect(recipes?.[0]?.adapter).toEqual(adapter);
});

test.each([
  ['[redis, redis-sentinel]', 'both have a service redis'],
  ['{ postgres: { failover: on }, redis-sentinel: }', 'follows the leader'],
])('%s is refused', async (recipes, message) => {
  await expect(read(recipes)).rejects.toThrow(message);
});

test("a file keeps its own URL, and does not inherit the shell's URL of a recipe", async () => {
  vi.stubEnv('REDIS_URL', 'redis://cache.invalid');
  const { env, appEnv } = await read('[redis]\nurl: mysql://db');
  expect([env.REDIS_URL, appEnv?.DATABASE_URL]).toEqual([undefined, 'mysql://db']);
});

test('the settings of libpq for another server are not inherited', async () => {
  vi.stubEnv('PGSSLMODE', 'require');
  expect((await read('[redis]')).env.PGSSLMODE).toBe('require');
  expect((await read('[redis, postgres]')).env.PGSSLMODE).toBeUndefined();
});

test('variables that point to another database are named, without their values', async () => {
  const servers = await read('[postgres]');
  const url = 'postgres://ann:secret@db.invalid/shop';
  const warningsWith = (env: Record<string, string>) => otherDatabaseWarnings({ ...servers, env });
  expect(warningsWith({ DATABASE_URL: url, SITE: 'https://shop.invalid' })).toEqual([]);
  writeFileSync(join(directory, '.env.local'), `DIRECT_URL="${url}"\n`);
  const warnings = warningsWith({ DB_HOST: 'db.invalid' });
  expect(warnings.join('\n')).toMatch(
    /^the environment .* DB_HOST,.*\n\.env\.local .* DIRECT_URL,/,
  );
  expect(warnings.join()).not.toContain('secret');
});

test.each([
  [{ settings: { failover: 'on' } }, /^use postgres.failover$/],
  [{ settings: { redis: String({}) } }, /^use redis.appendfsync$/],
  [{ ready: '/' }, /^add the command after --$/],
])('the hint for %j names only what exists', async (source, hint) => {
  await expect(describeServers({ recipe: ['postgres', 'redis'], ...source })).rejects.toMatchObject(
    {
      hint: expect.stringMatching(hint),
    },
  );
});

test('the hint for a recipe as a target lists the services', async () => {
  const servers = await read('[postgres, redis]');
  await expect(
    resolveFaultTargets('postgres', { nodes: serverNodes(servers), servers }),
  ).rejects.toThrow(
    expect.objectContaining({ hint: expect.stringContaining('primary, replica, redis') }),
  );
});

test('the hint for a workload of another recipe says which recipe gets it', () => {
  const adapter: Partial<LoadedAdapter> = { functions: ['set.add'], scope: ['redis'] };
  expect(() => expectWorkload(adapter as LoadedAdapter, 'bank')).toThrow(
    expect.objectContaining({ hint: expect.stringMatching(/^use set; .* the first$/) }),
  );
});

test('the JSON Schema knows every recipe', () => {
  const schema = JSON.parse(
    readFileSync(join(packageRoot(), 'templates/dsys.schema.json'), 'utf8'),
  );
  expect(schema.definitions.recipe.enum).toEqual(recipeNames());
});
