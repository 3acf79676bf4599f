// Vendure: a guest checks out an order and pays for it.

import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

const postgres = { setup: () => execSync('node setup.mjs') };
const programs = { api: { file: './app.cjs' } };
const ann = '{ firstName: "Ann", lastName: "Lee", emailAddress: "ann@mail.test" }';

await simulate({ postgres, programs, requests: true }, async ({ withoutFaults }) => {
  const send = clientOf('http://api:8080');
  async function mutate(call) {
    const query = `mutation { ${call} { ... on Order { state } ... on ErrorResult { errorCode } } }`;
    const result = await send('POST', '/shop-api', { query });
    assert.ok(Object.values(result.data ?? {})[0]?.state, JSON.stringify(result));
  }

  await withoutFaults(async () => {
    await mutate('addItemToOrder(productVariantId: 1, quantity: 1)');
    await mutate(`setCustomerForOrder(input: ${ann})`);
    await mutate('setOrderShippingMethod(shippingMethodId: [1])');
    await mutate('transitionOrderToState(state: "ArrangingPayment")');
  });
  await mutate('addPaymentToOrder(input: { method: "card", metadata: {} })');
});
