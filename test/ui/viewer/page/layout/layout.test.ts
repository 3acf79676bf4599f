// The places of the nodes in the picture of the cluster. test/browser/layout.test.ts measures their text.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { layoutOf, type Scene } from '../../../../../src/ui/viewer/page/layout/layout.ts';

function sidesWith(...links: readonly string[]): readonly string[] {
  const cuts: Scene['cuts'] = links.map(([from = '', to = '']) => [from, to]);
  const size = { width: 800, height: 500 };
  const { sides } = layoutOf({ nodes: ['a', 'b', 'c'], cuts, topology: null, size });
  return sides.map(({ nodes }) => nodes.join(''));
}

it('puts the sides of a split apart', () => {
  expect(sidesWith('ab', 'ba', 'ac', 'ca')).toEqual(['a', 'bc']);
});

it('keeps nodes together that reach each other in one direction, or through another node', () => {
  expect(sidesWith('ab', 'ac')).toEqual(['abc']);
  expect(sidesWith('ab', 'ba')).toEqual(['abc']);
});

it('keeps every node inside its side and apart from the others, in a picture of any size', async () => {
  const sizes = fc.record({ width: fc.nat(2000), height: fc.nat(1000) });
  const splits = fc.array(fc.nat(3), { maxLength: 40, size: 'max' });
  await fc.assert(
    fc.property(sizes, splits, (size, split) => {
      const nodes = split.map((side, at) => `${side}-${at}`);
      const cuts = nodes.flatMap((a) =>
        nodes.filter((b) => a[0] !== b[0]).map((b) => [a, b] as const),
      );
      const { places, sides, cell } = layoutOf({ nodes, cuts, topology: null, size });
      for (const { nodes: members, box } of sides) {
        const inside = [...places].filter(
          ([, { x, y }]) =>
            Math.min(x - box.x, box.x + box.width - x, y - box.y, box.y + box.height - y) >
            cell.radius,
        );
        expect(inside.map(([node]) => node)).toEqual(members);
      }
      const all = [...places.values()];
      return all.every((a) =>
        all.every((b) => a === b || Math.hypot(a.x - b.x, a.y - b.y) > 2 * cell.radius),
      );
    }),
  );
});
