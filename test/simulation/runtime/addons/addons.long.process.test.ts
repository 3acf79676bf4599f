// Native addons, with a small one that is compiled here. bench/correctness/packages tests the well-known
// ones.

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { simulate } from '../../../../src/simulation/programs/simulate.ts';
import { failure, outcomes } from '../../programs/outcomes.ts';
import { run, save } from '../scripts.ts';

const headers = join(process.execPath, '../../include/node');
const canCompile = existsSync(headers) && spawnSync('cc', ['--version']).status === 0;

/** `echo(number, callback?)` returns its number from another thread, after that many microseconds. */
const source = `#include <node_api.h>
#include <stdlib.h>
#include <unistd.h>
typedef struct { int number; napi_deferred promise; napi_ref callback; napi_async_work work; } Job;
static void execute(napi_env env, void *job) { usleep(((Job *)job)->number); }
static void complete(napi_env env, napi_status status, void *data) {
  Job *job = data;
  napi_value result, callback;
  napi_create_int32(env, job->number, &result);
  if (job->promise) napi_resolve_deferred(env, job->promise, result);
  else {
    napi_get_reference_value(env, job->callback, &callback);
    napi_call_function(env, callback, callback, 1, &result, NULL);
  }
}
static napi_value echo(napi_env env, napi_callback_info info) {
  Job *job = calloc(1, sizeof(Job));
  size_t count = 2;
  napi_value given[2], name, promise = NULL;
  napi_get_cb_info(env, info, &count, given, NULL, NULL);
  napi_get_value_int32(env, given[0], &job->number);
  if (count == 2) napi_create_reference(env, given[1], 1, &job->callback);
  else napi_create_promise(env, &job->promise, &promise);
  napi_create_string_utf8(env, "echo", 4, &name);
  napi_create_async_work(env, NULL, name, execute, complete, job, &job->work);
  napi_queue_async_work(env, job->work);
  return promise;
}
NAPI_MODULE_INIT() {
  napi_value function;
  napi_create_function(env, "echo", 4, echo, NULL, &function);
  napi_set_named_property(env, exports, "echo", function);
  return exports;
}`;

function saveWithAddon(code = ''): string {
  const folder = 'node_modules/echo-linux-x64-gnu';
  const main = save({
    'main.js': `const addon = require('echo-linux-x64-gnu/echo.node'); ${code}`,
    [`${folder}/echo.c`]: source,
  });
  const flags = ['-shared', '-fPIC', '-I', headers, '-o', 'echo.node', 'echo.c'];
  execFileSync('cc', flags, { cwd: join(dirname(main), folder) });
  return main;
}

const loadAddon = () => createRequire(saveWithAddon())('echo-linux-x64-gnu/echo.node');

describe.runIf(canCompile && process.platform === 'linux')('an addon', () => {
  test('is refused with the option that allows it', async () => {
    const error = await failure({ programs: { app: { file: saveWithAddon() } } });
    expect(error).toMatchObject({ code: 'not-simulated' });
    expect(error.hint).toContain("addons: ['echo']");
  });

  test.each([
    ['console.error(error); process.exit(1)', true],
    ['console.log(error.message); setInterval(() => {}, 1000)', true],
    ['process.exit(1)', false],
  ])('is named below a failure if the program has logged its refusal: %s', async (code, is) => {
    const main = saveWithAddon();
    const file = join(dirname(main), 'framework.js');
    writeFileSync(file, `try { require('./main.js') } catch (error) { ${code} }`);
    const { message } = await failure({ programs: { app: { file } } });
    expect(/which app logged: the native addon .*addons: \['echo'\]/.test(message)).toBe(is);
  });

  test('keeps a file alive until its results arrive, and is fresh at each start', async () => {
    const main = saveWithAddon(`console.log(addon.isUsed); addon.isUsed = true;
      addon.echo(2000, (first) => addon.echo(5).then((second) => console.log(first, second)));`);
    for (let start = 0; start < 2; start++)
      expect((await run(main, { addons: ['echo'] })).stdout).toBe('undefined\n2000 5\n');
  });

  test('delivers its results in the order of the seed, not in that of its threads', async () => {
    const { echo } = loadAddon();
    const race = () => Promise.race([echo(3000), new Promise((resolve) => echo(0, resolve))]);
    const seen = await outcomes({ addons: ['echo'], seeds: 12, faults: [] }, async ({ sleep }) => {
      await sleep(1);
      return race();
    });
    expect(seen).toEqual(['0', '3000']);
  });

  test('delivers nothing to a program that has crashed', async () => {
    const { echo } = loadAddon();
    const delivered = new Set<number>();
    await simulate({
      seeds: 1,
      faults: [],
      addons: ['echo'],
      programs: {
        async app({ starts, crash, sleep }) {
          echo(starts, (number: number) => delivered.add(number));
          await (starts === 1 ? crash() : sleep(100));
        },
      },
    });
    assert.deepEqual([...delivered], [2]);
  });

  test('that the test has loaded cannot start work without the option', async () => {
    const { echo } = loadAddon();
    const error = await failure({}, () => echo(0));
    expect(error.message).toMatch(/^the asynchronous work echo of a native addon is not simulated/);
  });
});

test('the option addons must be a list of names', async () => {
  const error = await failure({ addons: 'echo' as never }, () => undefined);
  expect(error.message).toContain('a list of package names');
});
