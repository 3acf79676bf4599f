// An HTTP server that responds with the body of the request.

import { createServer } from 'node:http';

export function shop() {
  createServer((request, response) => request.pipe(response)).listen(80);
}
