// `npm run bench -- sim [-- --rounds SEEDS]`: measures how many seeds the simulator runs in a second with two
// workers. Always the same seeds, because some take several times as long as others.

import { tmpdir } from 'node:os';
import { dsysProgram, timed } from '../lib/processes.ts';
import { runProgram } from '../lib/runner.ts';

const perSecondMin = 1.5;

await runProgram({
  defaults: { seconds: 1, rounds: 100, seed: '1', nodes: 3 },
  async run({ rounds: seeds, seed }) {
    const flags = ['--seed', seed, '--seeds', `${seeds}`, '--workers', '2', '--out', tmpdir()];
    const { ms } = await timed(process.execPath, [dsysProgram, 'sim', ...flags]);
    const perSecond = (1000 * seeds) / ms;
    return {
      json: { seeds, ms, perSecond },
      text: `${seeds} seeds in ${(ms / 1000).toFixed(1)} s: ${perSecond.toFixed(2)} per second`,
      broken: [],
      missed: perSecond < perSecondMin ? [`fewer than ${perSecondMin} seeds per second`] : [],
    };
  },
});
