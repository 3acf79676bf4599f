// EverShop: a guest orders a cart, and an administrator records the cash payment.

import { execSync } from 'node:child_process';
import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

const env = {
  PORT: '8080',
  JWT_ADMIN_SECRET: 'test-secret',
  JWT_ADMIN_REFRESH_SECRET: 'test-secret',
};
const postgres = { setup: () => execSync('node setup.mjs') };
const programs = { api: { file: './app.mjs', env } };
// EverShop imports these for its build and its development mode.
const addons = ['@swc/core', '@parcel/watcher'];
const api = 'http://api:8080/api/';
const address = {
  full_name: 'Ann Lee',
  telephone: '5550100',
  address_1: '1 Main Street',
  city: 'Austin',
  province: 'US-TX',
  postcode: '78701',
  country: 'US',
};

async function fillCart(guest) {
  const content = { customer_email: 'ann@mail.test', items: [{ sku: 'book', qty: 1 }] };
  const { data } = await guest('POST', 'carts', content);
  await guest('POST', `carts/${data.cartId}/addresses`, { type: 'billing', address });
  await guest('POST', `carts/${data.cartId}/paymentMethods`, { method_code: 'cod' });
  return data.cartId;
}

async function logIn() {
  const login = { email: 'admin@mail.test', password: 'test-password' };
  const { data } = await clientOf(api)('POST', 'user/tokens', login);
  return clientOf(api, { authorization: `Bearer ${data.accessToken}` });
}

await simulate({ postgres, programs, addons, requests: true }, async ({ withoutFaults }) => {
  const guest = clientOf(api);
  const cartId = await withoutFaults(() => fillCart(guest));
  const { data } = await guest('POST', 'orders', { cart_id: cartId });
  const admin = await withoutFaults(logIn);
  await admin('POST', 'cod/captures', { order_id: data.uuid });
});
