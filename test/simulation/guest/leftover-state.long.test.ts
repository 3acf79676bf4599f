// Packages that keep state between two runs are named.

import { runInThisContext } from 'node:vm';
import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { Guest } from '../../../src/simulation/guest/guest.ts';
import { UseLog } from '../../../src/simulation/guest/leftover-state.ts';
import { Scheduler } from '../../../src/simulation/guest/scheduler.ts';
import { simulate } from '../../../src/simulation/programs/simulate.ts';
import { inRuntime } from '../../../src/simulation/runtime/runtime.ts';

async function usesOf(program: () => void): Promise<UseLog> {
  const scheduler = new Scheduler();
  const uses = new UseLog();
  const ignore = () => undefined;
  const guest = new Guest({
    scheduler,
    uses,
    random: seededRandom(1),
    wallMs: () => 0,
    log: ignore,
    onError: ignore,
    onRefusal: ignore,
  });
  guest.after(0, program);
  await inRuntime(() => scheduler.run(scheduler.sleep(1)));
  return uses;
}

test.each([
  ['stateless', '() => setTimeout(Date.now, 5)', []],
  ['@a/queue', 'let isBusy; () => { isBusy ||= setTimeout(Date.now, 5) }', ['@a/queue']],
  ['ordered-ids', 'let last; () => { last = Date.now() + Math.random() }', ['ordered-ids']],
  ['ids', 'let pool; () => { pool ??= crypto.getRandomValues(new Uint8Array(999)) }', ['ids']],
])('the suspects of the package %s', async (name, code, suspects) => {
  const use = runInThisContext(`{ ${code} }`, `/app/node_modules/${name}/index.js`);
  const first = await usesOf(use);
  const second = await usesOf(use);
  expect(first.suspects(second).slice(0, 1)).toEqual(suspects);
});

test.each([0, 1])('a search names a place with state that first shows in seed %i', async (from) => {
  let runs = 0;
  const searched = simulate({ seeds: 1, faults: [] }, async ({ seed, sleep }) => {
    if (seed >= from) runs += 1;
    await sleep(1 + runs);
    console.log(Date.now());
  });
  await expect(searched).rejects.toThrow(/outlives a run in: .*leftover-state\.long\.test\.ts:\d+/);
});
