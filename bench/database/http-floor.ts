// The least that an HTTP server on one client can do, for http.ts: no token, no options and no limits. It
// takes DSYS_HOME as its argument, and tells its parent where it listens.

import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { connect } from '../../src/database/client/connect.ts';

const db = await connect({ home: process.argv[2] ?? '' });

const server = createServer((request, response) => {
  const key = request.url?.slice('/v1/kv/'.length) ?? '';
  const parts: Buffer[] = [];
  request.on('data', (part) => parts.push(part));
  request.on('end', async () => {
    if (request.method === 'GET') response.end((await db.get(key)).value);
    else response.end(JSON.stringify(await db.put(key, Buffer.concat(parts))));
  });
});
server.keepAliveTimeout = 0;
server.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port));
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
