// Responds to every request with a new id from the package that its argument names. Both packages keep
// state in their modules: nanoid a pool of random bytes, and uuid the time and counter of its last id.

import { createServer } from 'node:http';

const { nanoid, v7 } = await import(process.argv[2]);
const createId = nanoid ?? v7;

createServer((_, response) => response.end(JSON.stringify({ id: createId() }))).listen(80);
