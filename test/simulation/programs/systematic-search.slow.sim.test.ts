// The systematic part of the search, and the extensions with which it follows chains of faults.

import assert from 'node:assert/strict';
import fs from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { expect, test } from 'vitest';
import { type Program, simulate } from '../../../src/simulation/programs/simulate.ts';
import { failure, out } from './outcomes.ts';

const web: Program = () => http.createServer((_, response) => response.end()).listen(80);
const post = (path: string) =>
  fetch(`http://web/${path}`, { method: 'POST', signal: AbortSignal.timeout(500) }).then(
    Boolean,
    () => false,
  );
const faultsIn = (story: readonly string[]) => story.filter((line) => line.includes(' ! '));

test.each([1, 5001])(
  'the seeds from %i on try each point with each fault that can matter',
  async (seed) => {
    const { coverage } = await simulate({ out, seed, seeds: 100, programs: { web } }, async () => {
      for (const path of ['login', 'order']) await post(path);
    });
    const requests = Object.entries(coverage.points).filter(([name]) => name.includes('POST'));
    const untried = requests.flatMap(([name, { possibleFaults, faults }]) =>
      possibleFaults
        .filter((kind) => kind !== 'skew' && !faults[kind])
        .map((kind) => `${kind} at ${name}`),
    );
    expect(requests).toHaveLength(4);
    expect(untried).toEqual([]);
  },
);

test.each([
  ['slice', 1],
  ['reset', 0],
] as const)('the fault %s cuts a short message at each byte', async (kind, first) => {
  const message = 'amount=12345;currency=EUR\n';
  const lengths = new Set<number>();
  const server: Program = () =>
    net
      .createServer((socket) => {
        let length = 0;
        socket.once('data', (data) => {
          length = data.length;
          lengths.add(length);
        });
        socket.on('error', () => lengths.add(length));
      })
      .listen(80);
  await simulate(
    { out, seeds: 2 * message.length, faults: [kind], programs: { server } },
    async ({ sleep }) => {
      net.connect(80, 'server').on('error', Boolean).write(message);
      await sleep(200);
    },
  );
  const missing = Array.from(message, (_, at) => at).filter(
    (at) => at >= first && !lengths.has(at),
  );
  expect(missing).toEqual([]);
});

test('a chain of three faults is found, and its seed repeats it alone and as the first of many', async () => {
  const fallbacks: Program = async () => {
    for (const path of ['login', 'cart', 'price']) await post(path);
    for (const path of ['charge', 'release', 'alarm']) if (await post(path)) return;
    assert.fail('nobody knows');
  };
  const options = { programs: { web }, faults: ['lose', 'reset', 'delay', 'slice'] } as const;
  for (const first of [undefined, 1001, 2001]) {
    const { details } = await failure(
      { ...options, ...(first && { seed: first }), seeds: 100 },
      fallbacks,
    );
    expect(faultsIn(details.story)).toHaveLength(3);
    expect(details.runsUntilFailure).toBeLessThanOrEqual(100);
    for (const seeds of [1, 100]) {
      const again = await failure({ ...options, seed: details.seed, seeds }, fallbacks);
      expect(again.details).toMatchObject({ seed: details.seed, seeds: 1 });
    }
  }
});

test("a new line of the user's code is new behavior, although its point is known", async () => {
  const runsOf = async (recover: (dir: string) => void) => {
    const app: Program = async ({ dir, sleep }) => {
      const startMs = performance.now();
      await sleep(100);
      for (const work of [performance.now() - startMs > 101 ? recover : save, save]) work(dir);
    };
    const options = { out, seeds: 20, faults: ['pause'], programs: { app } } as const;
    return (await simulate(options)).runs;
  };
  const save = (dir: string) => fs.writeFileSync(`${dir}/a`, 'a');
  expect(await runsOf(save)).toBe(23);
  expect(await runsOf((dir) => fs.writeFileSync(`${dir}/a`, 'a'))).toBeGreaterThan(23);
});

test('a search has at most one extension for each seed, and counts situations by seed', async () => {
  const { seeds, runs, sometimes } = await simulate(
    { out, seeds: 24, programs: { web } },
    async (world) => {
      world.sometimes('always', true);
      for (const path of ['a', 'b', 'c', 'd']) if (await post(path)) return;
    },
  );
  expect([seeds, sometimes]).toEqual([24, { always: 24 }]);
  expect(runs).toBeGreaterThan(24 + 3);
  expect(runs).toBeLessThanOrEqual(2 * 24 + 3);
});

test('some power cuts damage one file and keep everything else', async () => {
  const names = ['a', 'b', 'c', 'd', 'e', 'f'];
  const app: Program = async ({ dir, starts, sleep }) => {
    if (starts === 1) for (const name of names) fs.writeFileSync(`${dir}/${name}`, name);
    const isIntact = (name: string) =>
      fs.existsSync(`${dir}/${name}`) && fs.readFileSync(`${dir}/${name}`, 'utf8') === name;
    assert.notEqual(names.map(isIntact).join(), 'true,true,false,true,true,true', 'only c');
    await sleep(10);
  };
  const { details } = await failure({ seeds: 300, faults: ['power-cut'], programs: { app } });
  expect(JSON.parse(fs.readFileSync(details.replay, 'utf8')).plan.faults).toMatchObject([
    { effect: { hitsOneFile: true } },
  ]);
});

test('shrinking replaces a lost message by a reset, unless resets are left out', async () => {
  const test: Program = async () => assert.ok(await post('order'), 'no response');
  const faultsWith = async (faults: readonly ('lose' | 'reset')[], seed: number) =>
    faultsIn((await failure({ faults, seed, seeds: 20, programs: { web } }, test)).details.story);
  expect(await faultsWith(['lose'], 1)).toEqual([expect.stringContaining('then silence')]);
  for (const seed of [1, 2, 3, 5])
    expect(await faultsWith(['lose', 'reset'], seed)).toEqual([
      expect.stringContaining('connection reset'),
    ]);
});

test('shrinking replaces a crash and a later power cut by one power cut', async () => {
  const app: Program = async ({ dir }) => {
    if (fs.existsSync(`${dir}/state`))
      JSON.parse(await fs.promises.readFile(`${dir}/state`, 'utf8'));
    await fs.promises.writeFile(`${dir}/new`, '{}');
    await fs.promises.rename(`${dir}/new`, `${dir}/state`);
  };
  const { details } = await failure({ programs: { app } });
  expect(details.story.filter((line: string) => line.includes('starts again'))).toHaveLength(1);
});
