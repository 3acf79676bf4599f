// Random sequences of calls on a few names give the same results on a simulated disk as on the real one,
// and a power cut after them leaves a state that the journal allows.

import fs from 'node:fs';
import { expect, test } from 'vitest';
import { pick, type Random, seededRandom } from '../../../src/core/model/random.ts';
import { expectSameAsReal, outcomeOf, treeOf } from './comparison.ts';
import { Machine } from './machine.ts';

const seeds = Array.from({ length: 200 }, (_, seed) => seed);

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
  const fd = pick(random, open);
  const at = random.chance(0.5) ? null : position();
  return pick<[string, ...unknown[]]>(random, [
    ['write', fd, data(), at],
    ['read', fd, Buffer.alloc(20), 0, 20, at],
    ['ftruncate', fd, position()],
    ['fstat', fd],
  ]);
}

test.each(seeds)('seed %i gives the results of the real file system', (seed) =>
  expectSameAsReal(async (directory) => {
    const random = seededRandom(seed);
    const open: number[] = [];
    const outcomes: unknown[] = [];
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

test.each(seeds)(
  'after seed %i, a power cut leaves the names of an earlier moment',
  async (seed) => {
    const machine = new Machine({ seed });
    const random = seededRandom(seed);
    const namesOf = (tree: unknown) =>
      JSON.stringify(tree, (key, value) => (key === 'text' ? '' : value));
    const trees = await machine.run(async () => {
      const open: number[] = [];
      const seen = [treeOf('/data')];
      for (let step = 0; step < 40; step++) {
        const [name, ...given] = randomCall(random, '/data', open);
        const { returned } = Object(await outcomeOf('sync', name, given));
        if (name === 'open' && returned !== undefined) open.push(returned);
        seen.push(treeOf('/data'));
      }
      return seen;
    });
    const losses = machine.cutPower();
    const tree = await machine.run(() => treeOf('/data'));
    expect(trees.map(namesOf)).toContain(namesOf(tree));
    if (losses.length === 0) expect(tree).toEqual(trees.at(-1));
  },
);
