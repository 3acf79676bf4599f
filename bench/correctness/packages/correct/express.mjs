// An express server returns the JSON that it was sent.

import express from 'express';
import { expectEchoes, post } from '../echoes.mjs';

function shop() {
  express()
    .use(express.json())
    .post('/orders', (request, response) => response.json(request.body))
    .listen(80);
}

export const options = { programs: { shop } };

export const test = () => expectEchoes((order) => post('http://shop/orders', order));
