// Random sequences of calls on a few names give the same results on a simulated disk as on the real one.

import fs from 'node:fs';
import { test } from 'vitest';
import { pick, type Random, seededRandom } from '../../../src/core/model/random.ts';
import { expectSameAsReal, outcomeOf } from './comparison.ts';

const seeds = process.env.DSYS_TEST_ALL === undefined ? 10 : 300;

/** No path and no link leads out of the directory. */
function randomCall(
  random: Random,
  directory: string,
  open: readonly number[],
): [string, ...unknown[]] {
  const relative = () => pick(random, ['a', 'b', 'c', 'a', 'b', 'c', 'a/a', 'a/b', 'b/a', 'b/c/a']);
  const plainPath = () => `${directory}/${relative()}`;
  const path = () => `${plainPath()}${random.chance(0.05) ? '/' : ''}`;
  const position = () => pick(random, [0, 3, 4090, 4096, 9000]);
  const data = () => String(random.below(1000)).repeat(pick(random, [1, 2, 2000]));
  const onPaths: [string, ...unknown[]][] = [
    ['open', path(), pick(random, ['r', 'r+', 'w', 'w+', 'wx', 'a', 'a+'])],
    [pick(random, ['writeFile', 'appendFile']), path(), data()],
    [pick(random, ['readFile', 'readdir', 'readlink', 'stat', 'lstat']), path()],
    [pick(random, ['mkdir', 'mkdir', 'rmdir', 'unlink']), path()],
    [pick(random, ['rename', 'rename', 'link']), plainPath(), plainPath()],
    ['symlink', relative(), path()],
    ['truncate', path(), position()],
  ];
  if (open.length === 0 || random.chance(0.7)) return pick(random, onPaths);
  const [fd, at] = [pick(random, open), random.chance(0.5) ? null : position()];
  return pick<[string, ...unknown[]]>(random, [
    ['write', fd, data(), at],
    ['read', fd, Buffer.alloc(20), 0, 20, at],
    ['ftruncate', fd, position()],
    ['fstat', fd],
  ]);
}

test.each(Array.from({ length: seeds }, (_, seed) => seed))('seed %i', (seed) =>
  expectSameAsReal(async (directory) => {
    const random = seededRandom(seed);
    const [open, outcomes]: [number[], unknown[]] = [[], []];
    for (let step = 0; step < 80; step++) {
      const [name, ...given] = randomCall(random, directory, open);
      const outcome = Object(await outcomeOf('sync', name, given));
      if (name === 'open' && 'returned' in outcome) open.push(outcome.returned);
      else outcomes.push([step, name, given.filter((each) => typeof each !== 'number'), outcome]);
    }
    for (const fd of open) fs.closeSync(fd);
    return outcomes;
  }),
);
