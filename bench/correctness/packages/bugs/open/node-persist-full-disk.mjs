// A key that has been saved can still be read after a later write has failed.

import assert from 'node:assert/strict';
import storage from 'node-persist';
import { ignore, retry } from '../../waiting.mjs';

async function shop({ dir }) {
  const store = storage.create({ dir: `${dir}/store` });
  await retry(() => store.init());
  await retry(() => store.setItem('cart', ['tea']));
  await store.setItem('cart', ['tea', 'milk']).catch(ignore);
  await store.getItem('cart').catch(({ message }) => assert.fail(`the cart is lost: ${message}`));
}

export const options = { programs: { shop }, faults: ['disk-full'] };
