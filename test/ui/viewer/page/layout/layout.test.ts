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

it('frames the nodes of each zone on each side, and no other node', async () => {
  const sizes = fc.record({ width: fc.nat(2000), height: fc.nat(1000) });
  const zone = fc.constantFrom('', 'us', 'eu', 'a-zone-with-a-name-that-is-very-long');
  const members = fc.array(fc.tuple(fc.nat(2), zone), { maxLength: 30, size: 'max' });
  await fc.assert(
    fc.property(sizes, members, (size, given) => {
      const nodes = given.map(([side], at) => `${side}-${at}`);
      const zones = given.map(([, name]) => name);
      const cuts = nodes.flatMap((a) =>
        nodes.filter((b) => a[0] !== b[0]).map((b) => [a, b] as const),
      );
      const layout = layoutOf({ nodes, zones, cuts, topology: null, size });
      const { radius } = layout.cell;
      const framed = layout.zones.map(({ name, box }) => {
        const touching = nodes.filter((node) => {
          const { x = 0, y = 0 } = layout.places.get(node) ?? {};
          const depth = Math.min(
            x - box.x,
            box.x + box.width - x,
            y - box.y,
            box.y + box.height - y,
          );
          expect(Math.abs(depth)).toBeGreaterThan(radius);
          return depth > 0;
        });
        return `${name}: ${touching}`;
      });
      const expected = Map.groupBy(nodes, (node, at) => `${node[0]}${zones[at]}`)
        .entries()
        .filter(([key]) => key.length > 1)
        .map(([key, inside]) => `${key.slice(1)}: ${inside}`);
      expect(framed.sort()).toEqual([...expected].sort());
    }),
  );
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
