// A fastify server returns the JSON that it was sent.

import fastify from 'fastify';
import { expectEchoes, post } from '../echoes.mjs';

function shop() {
  return fastify()
    .post('/orders', async (request) => request.body)
    .listen({ host: '0.0.0.0', port: 80 });
}

export const options = { programs: { shop } };

export const test = () => expectEchoes((order) => post('http://shop/orders', order));
