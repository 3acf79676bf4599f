// Gives every argument of every command, route and method as empty, null and misspelled. Each must be refused
// before any work begins, unless the manual gives it a meaning. The cases come from the definitions, so a new
// argument is covered without a change here.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test, vi } from 'vitest';
import type { Db } from '../src/database/client/api.ts';
import { connect } from '../src/database/client/connect.ts';
import {
  checkedDb,
  type DbMethod,
  dbSignatures,
  txOptions,
} from '../src/database/client/validation/checked-client.ts';
import { connectOptions } from '../src/database/client/validation/connect-options.ts';
import type { Check, OptionsCheck } from '../src/foundation/input/arguments.ts';
import { checks } from '../src/harness/testing/parameters.ts';
import { startCluster } from '../src/harness/testing/testing.ts';
import { noOutput } from '../src/ui/cli/output.ts';
import { readEndpoints } from '../src/ui/http-api/endpoints.ts';
import type { Gateway } from '../src/ui/http-api/gateway.ts';
import { keyEndpoint } from '../src/ui/http-api/key-routes.ts';
import { serveCommands } from '../src/ui/http-api/server.ts';
import { type Field, readManifest } from '../src/ui/terminal/manifest.ts';
import { runCommand } from './commands/run-command.ts';
import { clientOf } from './commands/served.ts';
import { inCluster } from './database/client/simulated.ts';

const home = mkdtempSync(join(tmpdir(), 'dsys-blank-'));
afterAll(() => rmSync(home, { recursive: true }));

const misspelled = (name: string) => `${name}x`;
const sample = ({ options }: Field) => options?.[0] ?? '1';
const refusal = { code: 'invalid-argument' };

describe('commands', () => {
  /** docs/reference/settings.md names these. `--line` is what a shell has typed so far. */
  const meaningful = [
    'check --initial',
    'completion --line',
    'lock command',
    'put value',
    'replay command',
    'run server',
    'test workload',
  ];

  const parsedLater = ['latency', 'concurrency'];

  test.each(parsedLater)('dsys test --%s=null', async (name) => {
    vi.stubEnv('DSYS_HOME', home);
    const words = ['echo', `--${name}=null`, '--', 'true'];
    const { exitCode, stderr } = await runCommand('test', words).finally(vi.unstubAllEnvs);
    expect([exitCode, stderr]).toEqual([64, expect.stringContaining('null')]);
  });

  test.each(readManifest().commands)('dsys $id', async ({ id, args, flags }) => {
    const { default: Command } = await import(`../commands/${id}.ts`);
    const execute = vi.spyOn(Command.prototype, 'execute').mockResolvedValue(noOutput);
    const runs = async (words: readonly string[]) => {
      execute.mockClear();
      const { exitCode } = await runCommand(id, words);
      expect(exitCode, words.join(' ')).toBe(execute.mock.calls.length > 0 ? 0 : 64);
      return exitCode === 0;
    };
    const valid = Object.values(args).map(sample);
    const requiredBeside = (other: string) =>
      Object.entries(flags).flatMap(([name, flag]) =>
        flag.required && name !== other ? [`--${name}=${sample(flag)}`] : [],
      );
    const accepted: string[] = [];
    const attempt = async (name: string, words: readonly string[]) => {
      if (await runs(words)) accepted.push(`${id} ${name}`);
    };
    expect(await runs([...valid, ...requiredBeside('')])).toBe(true);
    for (const [at, [name, { multiple }]] of Object.entries(args).entries()) {
      await attempt(name, [...valid.with(at, ''), ...requiredBeside('')]);
      if (multiple) await attempt(name, [...valid, '', ...requiredBeside('')]);
    }
    for (const [name, flag] of Object.entries(flags)) {
      const given = (...words: string[]) => [...valid, ...requiredBeside(name), ...words];
      await attempt(`--${name}`, given(`--${name}=`));
      await attempt(`--${misspelled(name)}`, given(`--${misspelled(name)}=1`));
      if (flag.type === 'option') await attempt(`--${name}`, given(`--${name}`, ''));
      // jq prints null for a missing field. For a flag that takes any text, that is a text like any other.
      const isNumber = /^(N|TIME)$/.test(flag.helpValue ?? '');
      if (flag.type === 'boolean' || flag.options || (isNumber && !parsedLater.includes(name)))
        await attempt(`--${name}=null`, given(`--${name}=null`));
    }
    execute.mockRestore();
    expect([...new Set(accepted)]).toEqual(meaningful.filter((each) => each.startsWith(`${id} `)));
  });

  test.each([
    ['DSYS_HOME', ['get', 'k']],
    ['DSYS_CLUSTER', ['get', 'k']],
    ['DSYS_CONSISTENCY', ['get', 'k']],
    ['DSYS_TOKEN', ['serve']],
    ['DSYS_ARTIFACTS', ['check']],
    ['DSYS_ETCD_PASSWORD', ['attach', 'prod', 'etcd://ann@127.0.0.1:1']],
  ])('with an empty %s', async (name, [id = '', ...words]) => {
    vi.stubEnv('DSYS_HOME', home);
    vi.stubEnv(name, '');
    const { exitCode, stderr } = await runCommand(id, words).finally(vi.unstubAllEnvs);
    expect([exitCode, stderr]).toEqual([64, expect.stringContaining(`${name} is empty`)]);
  });
});

describe('HTTP', async () => {
  const reached = vi.fn(async () => ({
    exitCode: 0,
    output: '',
    status: 200,
    headers: {},
    body: '',
  }));
  const gateway = {
    run: reached,
    withCluster: reached,
    stream: reached,
    close: async () => undefined,
  };
  const server = await serveCommands(gateway as unknown as Gateway, 'token', null);
  const { open } = clientOf(server.url, 'token');
  afterAll(() => server.close());
  const endpoints = readEndpoints();

  async function runs(target: string, body?: unknown, headers = {}): Promise<boolean> {
    reached.mockClear();
    const response = await open(target, JSON.stringify(body), headers);
    await response.toArray();
    const isReached = reached.mock.calls.length > 0;
    expect(response.statusCode, `${target} ${JSON.stringify(body)}`).toBe(isReached ? 200 : 400);
    return isReached;
  }

  test.each([...endpoints.values()])('/v1/$verb', async ({ verb, fields }) => {
    const required = fields.filter((field) => field.required);
    const valid = Object.fromEntries(required.map((field) => [field.name, sample(field)]));
    expect(await runs(`POST ${verb}`, valid)).toBe(true);
    expect(await runs(`POST ${verb}`, null)).toBe(false);
    expect(await runs(`POST ${verb}`, valid, { 'if-match': '"1"' })).toBe(false);
    for (const { name } of fields) {
      const wrong = ['', null, [], [''], [null], {}].map((blank) => ({ [name]: blank }));
      for (const field of [...wrong, { [misspelled(name)]: '1' }, { [misspelled(name)]: null }]) {
        const isMeaningful = verb === 'put' && field.value === '';
        const body = { ...valid, ...field };
        expect(await runs(`POST ${verb}`, body), JSON.stringify(body)).toBe(isMeaningful);
      }
      const query = new URLSearchParams({ ...valid, [name]: '' });
      expect(await runs(`POST ${verb}?${query}`), name).toBe(verb === 'put' && name === 'value');
    }
  });

  test.each(['GET', 'PUT', 'DELETE'] as const)('%s /v1/kv', async (method) => {
    expect(await runs(`${method} kv/k`)).toBe(true);
    const { fields } = keyEndpoint(endpoints, method);
    for (const query of fields.flatMap(({ name }) => [name, `${name}=`, `${misspelled(name)}=1`]))
      expect(await runs(`${method} kv/${query.startsWith('key') ? '' : 'k'}?${query}`)).toBe(false);
    for (const tag of method === 'GET' ? [] : ['', 'null', '""'])
      expect(await runs(`${method} kv/k`, undefined, { 'if-none-match': tag })).toBe(false);
  });
});

describe('the libraries', () => {
  const hasNames = (check: Check): check is OptionsCheck => 'names' in check;

  /** The empty prefix matches every key (docs/guide/library.md). */
  function wrongOptions(names: readonly string[]): object[] {
    return names.flatMap((name) => [
      { [name]: null },
      { [name]: [] },
      { [misspelled(name)]: 1 },
      { [misspelled(name)]: null },
      ...(name === 'prefix' ? [] : [{ [name]: '' }]),
      ...(name === 'ifVersion' ? [{ ifVersion: undefined }] : []),
    ]);
  }

  const samples: Record<string, unknown> = {
    delta: 1,
    since: 0,
    options: {},
    members: {},
    write: {},
    operations: [{ put: 'k', value: 'v' }],
    callback: () => undefined,
  };
  const validArguments = (method: DbMethod): unknown[] =>
    Object.keys(dbSignatures[method]).map((name) => samples[name] ?? 'k');
  const call = async (target: object, method: string, args: readonly unknown[]) =>
    Reflect.get(target, method).apply(target, args);

  test.each(Object.keys(dbSignatures) as DbMethod[])('db.%s', async (method) => {
    const reached = vi.fn();
    const db = checkedDb({ [method]: reached } as unknown as Db);
    const valid = validArguments(method);
    for (const [at, check] of Object.values(dbSignatures[method]).entries()) {
      // An empty value has a meaning, and the next test has the empty keys.
      const blanks = typeof valid[at] === 'string' ? [null] : [null, ''];
      for (const wrong of [...blanks, ...(hasNames(check) ? wrongOptions(check.names) : [])])
        await expect(call(db, method, valid.with(at, wrong))).rejects.toMatchObject(refusal);
    }
    expect(reached).not.toHaveBeenCalled();
    await call(db, method, valid);
    expect(reached).toHaveBeenCalledOnce();
  });

  test('empty keys and names, and the options of the steps of a transaction', () =>
    inCluster(async (bare) => {
      const db = checkedDb(bare);
      const refused = (work: Promise<unknown>) => expect(work).rejects.toMatchObject(refusal);
      for (const method of Object.keys(dbSignatures) as DbMethod[]) {
        const [first = ''] = Object.keys(dbSignatures[method]);
        if (!['key', 'name'].includes(first)) continue;
        const result = call(db, method, validArguments(method).with(0, ''));
        await refused(result.then((found) => found.next()));
      }
      for (const [method, options] of Object.entries(txOptions)) {
        const valid = { put: ['k', 'v'], incr: ['k', 1] }[method] ?? ['k'];
        const wrong = wrongOptions([...Object.keys(options), 'fence']);
        const lists = [...wrong, null].map((each) => [...valid, each]);
        for (const args of [...lists, valid.with(0, ''), [null]])
          await refused(
            db.transaction(async (tx) => {
              tx.put('other', 'v');
              await call(tx, method, args);
            }),
          );
        const step = { [method]: 'k', ...(method === 'put' && { value: 'v' }) };
        for (const each of [...wrong, { [method]: '' }, { [method]: null }])
          await refused(db.batch([{ put: 'other', value: 'v' }, { ...step, ...each } as never]));
      }
      for await (const { key } of db.scan()) expect.fail(`${key} was written`);
    }));

  test('connect', async () => {
    vi.stubEnv('DSYS_HOME', home);
    await expect(connect({})).rejects.toMatchObject({ code: 'cluster-not-found' });
    const conflicting = [{ url: 'dsys://a', cluster: 'b' }, { consensus: 'pbft' }];
    for (const options of [null, '', ...conflicting, ...wrongOptions(connectOptions.names)])
      await expect(connect(options as never)).rejects.toMatchObject(refusal);
    vi.unstubAllEnvs();
  });

  test.each(Object.entries(checks))('%s of dsys/testing', (_, check) => {
    for (const wrong of [null, '', [], ...(hasNames(check) ? wrongOptions(check.names) : [])])
      expect(() => check(wrong, 'it', 'method'), JSON.stringify(wrong)).toThrow(
        expect.objectContaining(refusal),
      );
  });

  test('startCluster', async () => {
    for (const options of [null, '', ...wrongOptions(checks.startOptions.names)])
      await expect(startCluster(options as never)).rejects.toMatchObject(refusal);
  });
});
