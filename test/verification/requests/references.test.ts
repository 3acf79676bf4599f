// A race may leave a row whose reference matches nothing, although all its values are generated.

import { expect, it } from 'vitest';
import type { Variant } from '../../../src/verification/requests/plans/trial.ts';
import { insert, type Script, search } from './scripted-service.ts';

const account = (id: string) => ({ ...insert('accounts', { id }), uniqueColumns: ['id'] });
const order = (of: string) => insert('orders', { account: of });

it.each<[string, (number: number) => string]>([
  ['random ids', (number) => `${number + 3}123456789012345678`],
  ['ids that begin with the time', (number) => `${2e12 + number}654321`],
])('a race fails if it leaves a reference to nothing, with %s', async (_, createId) => {
  const idOf = (variant?: Variant) => createId(variant?.number ?? 0);
  const run = async (reference: string) => {
    const script: Script = {
      first: (variant) => [200, account(idOf(variant)), order(idOf(variant))],
      second: (variant) => [200, order(idOf(variant))],
      race: [
        [200, account(idOf()), order(idOf())],
        [200, order(reference)],
      ],
      always: () => ({ beganWallMs: 2e12 }),
    };
    return (await search(script)).ids;
  };
  expect(await run(idOf())).toEqual([]);
  expect(await run(createId(5))).toEqual(['POST /orders: race: orders.account']);
});
