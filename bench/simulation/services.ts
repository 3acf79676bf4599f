// `npm run bench -- services`: two HTTP services in the simulator, with faults. A client places five orders
// at a shop, which charges each at a payment service, so a run without faults has ten requests.

import assert from 'node:assert/strict';
import http from 'node:http';
import { type Program, simulate } from '../../src/simulation/programs/simulate.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';
import { heapMiB, placeOrders, post } from './simulated-services.ts';

const orders = 5;
const runsPerSecondMin = 30;
const growthMiBMax = 5;

const charged = new Set<unknown>();

const payments: Program = () =>
  http.createServer(({ url }, response) => response.end(charged.add(url) && 'ok')).listen(80);

const shop: Program = () =>
  http
    .createServer(async ({ url }, response) =>
      response.end((await post(`http://payments${url}`)) ? 'ok' : 'failed'),
    )
    .listen(80);

const client: Program = async (world) => {
  await placeOrders(orders, world);
  assert.equal(charged.size, orders);
};

await runProgram({
  defaults: { seconds: 1, seed: '1', rounds: 5000, nodes: 3 },
  async run({ seed: first, rounds: seeds }): Promise<Outcome> {
    const heapsMiB: number[] = [];
    const sampled = [Math.floor(seeds / 10), seeds - 1].map((offset) => Number(first) + offset);
    const setup: Program = ({ seed }) => {
      charged.clear();
      if (sampled.includes(seed)) heapsMiB[sampled.indexOf(seed)] = heapMiB();
    };
    const startMs = performance.now();
    const { evidence, runs } = await simulate(
      { seed: first, seeds, setup, programs: { payments, shop } },
      client,
    );
    const runsPerSecond = (1000 * runs) / (performance.now() - startMs);
    const [earlyMiB = 0, lateMiB = 0] = heapsMiB;
    const faults = Object.values(evidence.faults?.effective ?? {}).reduce(
      (sum, each) => sum + each,
    );
    const perRun = (count: number) => (count / runs).toFixed(1);
    return {
      json: { seeds, runsPerSecond, earlyMiB, lateMiB, faults, operations: evidence.operations },
      text: [
        `${runsPerSecond.toFixed(1)} runs a second, over ${seeds} seeds`,
        `each with ${perRun(faults)} faults and ${perRun(evidence.operations)} requests and timers`,
        `heap: ${earlyMiB.toFixed(1)} MiB after a tenth of them, ${lateMiB.toFixed(1)} MiB at the end`,
      ].join('\n'),
      broken:
        lateMiB - earlyMiB > growthMiBMax
          ? [`the heap grows by more than ${growthMiBMax} MiB`]
          : [],
      missed: runsPerSecond < runsPerSecondMin ? [`${runsPerSecondMin} runs a second`] : [],
    };
  },
});
