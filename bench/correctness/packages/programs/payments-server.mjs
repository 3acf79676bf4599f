// Charges an order once, however often it is asked to.

import express from 'express';

const charges = new Map();

express()
  .use(express.json())
  .put('/charges/:order', (request, response) => {
    if (!charges.has(request.params.order)) charges.set(request.params.order, request.body);
    response.json(charges.get(request.params.order));
  })
  .listen(80);
