// Has each order charged by the host `payments`, and responds with what was charged.

import express from 'express';

express()
  .use(express.json())
  .post('/orders', async (request, response) => {
    const charged = await fetch(`http://payments/charges/${request.body.item}`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(request.body),
      signal: AbortSignal.timeout(500),
    })
      .then((charge) => (charge.ok ? charge.json() : null))
      .catch(() => null);
    if (charged === null) response.sendStatus(503);
    else response.json(charged);
  })
  .listen(80);
