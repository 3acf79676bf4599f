// An observer gets the same entries as in Node.js, with simulated times.

import { once } from 'node:events';
import http from 'node:http';
import { tmpdir } from 'node:os';
import { type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { expect, test } from 'vitest';
import { simulate } from '../../../src/simulation/programs/simulate.ts';
import { bothWays } from '../network/harness.ts';
import { expectSameAsNode } from '../runtime/scripts.ts';

test('marks and measures arrive together, also earlier ones, until the observer disconnects', () =>
  expectSameAsNode({
    'main.cjs': `performance.mark('early');
      const observer = new PerformanceObserver((list) => {
        console.log(list.getEntries().map(({ name }) => name).sort());
        performance.mark('dropped');
        observer.disconnect();
      });
      observer.observe({ type: 'mark', buffered: true });
      observer.observe({ type: 'measure' });
      new PerformanceObserver(() => undefined).observe({ entryTypes: ['gc'] });
      performance.measure('since', 'early');
      try { observer.observe({}); } catch ({ code }) { console.log(code); }`,
  }));

test('requests, connections and fetch have entries', async () => {
  const { real, simulated } = await bothWays(async ({ listen, log }) => {
    const { url } = await listen(http.createServer((_, response) => response.end('ok')));
    await new Promise<void>((resolve) => {
      const observer = new PerformanceObserver((list) => {
        for (const entry of list.getEntries()) {
          const { req, res, host } = Object(Reflect.get(entry, 'detail'));
          log(entry.entryType + entry.name.replace(url, ''), req?.method, res?.statusCode, host);
        }
        if (list.getEntriesByType('resource').length > 0) resolve(observer.disconnect());
      });
      observer.observe({ entryTypes: ['http', 'net', 'resource'] });
      http.get(url, { agent: false }, (response) => {
        void once(response.resume(), 'end').then(async () => (await fetch(url)).text());
      });
    });
  });
  expect(Object.keys(real)).toHaveLength(4);
  for (const logs of simulated) expect(logs).toEqual(real);
});

test('an observer sees only its own program', async () => {
  const other = () => void setInterval(() => performance.mark('other'), 1);
  await simulate(
    { seeds: 2, faults: [], out: tmpdir(), programs: { other } },
    async ({ sleep }) => {
      const entries: PerformanceEntry[] = [];
      new PerformanceObserver((list) => entries.push(...list.getEntries())).observe({
        entryTypes: ['mark', 'measure'],
      });
      performance.mark('start');
      await sleep(50);
      performance.measure('wait', 'start');
      await sleep(1);
      expect(entries).toMatchObject([{ name: 'start' }, { name: 'wait', duration: 50 }]);
    },
  );
});
