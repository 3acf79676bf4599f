// Two express services that are files: a shop passes each order to a payment service, and returns its JSON.

import { expectEchoes, post } from '../echoes.mjs';

export const options = {
  programs: {
    payments: { file: new URL('../programs/payments-server.mjs', import.meta.url) },
    shop: { file: new URL('../programs/shop-server.mjs', import.meta.url) },
  },
};

export const test = () => expectEchoes((order) => post('http://shop/orders', order));
