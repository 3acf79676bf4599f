// A payment service that charges again when a request is repeated.

import { createServer } from 'node:http';

let charges = 0;
createServer((request, response) => {
  if (request.method === 'POST') console.log(`charged order 7, ${++charges} in all`);
  response.end(String(charges));
}).listen(8080);
