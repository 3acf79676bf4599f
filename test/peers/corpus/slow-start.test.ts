// A slower start of the application never hides a finding.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { office } from '../live/office.ts';
import { createPlace, posts, start } from '../live/shop.ts';

const seed = Number(process.env.DSYS_SEED ?? 1);
/** A loop in the web process is noticed only while that process keeps running, which limits its delay. */
const workers = [
  { place: 'its own process', worker: 'poll', min: 3000, max: 9000 },
  { place: 'the web process', worker: 'poll', min: 1000, max: 3000 },
  { place: 'the web process', worker: 'poll', min: 4000, max: 7000 },
  { place: 'the web process', worker: 'listen', min: 1000, max: 7000 },
  { place: 'the web process', worker: 'memory', min: 2000, max: 3000 },
  // On a busy machine, the survey's path may come so late that it does not notice the slow start.
  { place: 'the web process', worker: 'memory', min: 4000, max: 5000, isSurveyLate: true },
];
const cases = await Array.fromAsync(workers, async (each, at) => {
  const [startMs] = await fc.sample(fc.noBias(fc.integer(each)), { seed: seed + at, numRuns: 1 });
  return { ...each, startMs };
});

it.concurrent.each(cases)(
  `finds the lost job of a $worker worker in $place that starts after $startMs ms (seed ${seed})`,
  { timeout: 1_200_000 },
  async ({ place: where, worker, startMs, isSurveyLate }) => {
    const pause = isSurveyLate ? 'echo >>runs; [ $(wc -l <runs) != 2 ] || sleep 5;' : '';
    const place = createPlace();
    const web = { application: true, command: office.command };
    const env = { WORKER: worker, START_MS: String(startMs) };
    const separate = { ...web, env, ports: [], command: [...office.command, 'worker'] };
    const config = {
      recipes: ['postgres'],
      setup: office.setup,
      services: where === 'its own process' ? { web, worker: separate } : { web: { ...web, env } },
      requests: { command: ['sh', '-c', pause + posts('jobs')], settle: '1s' },
    };
    writeFileSync(join(place, 'dsys.yaml'), JSON.stringify(config));
    const { stdout, stderr } = await start(['--json', '--timeout', '60s'], { place }).ended;
    expect(stdout, stderr).toContain('"verdict"');
    const ids = JSON.parse(stdout).failures.map(({ id }: { id: string }) => id);
    expect(ids, stdout).toContain('POST /jobs: no-effect: notes');
  },
);
