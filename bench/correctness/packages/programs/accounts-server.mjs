// Hashes a password with the package that its argument names, and checks it and a wrong one against the hash.

import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

const { default: hasher } = await import(process.argv[2]);

const cheapArgon = { memoryCost: 1024, timeCost: 2 };
const costs = { bcrypt: 4, '@node-rs/bcrypt': { cost: 4 } };
const cost = costs[process.argv[2]] ?? cheapArgon;
const verify = (password, hash) =>
  hasher.compare ? hasher.compare(password, hash) : hasher.verify(hash, password);

async function respond(request, response) {
  const { password } = await json(request);
  const hash = await hasher.hash(password, cost);
  const matches = await Promise.all([verify(password, hash), verify('wrong', hash)]);
  // The log is part of the trace, so a salt that is not simulated changes the trace hash.
  console.log(hash);
  response.end(JSON.stringify({ matches }));
}

createServer((request, response) => {
  respond(request, response).catch(() => response.destroy());
}).listen(80);
