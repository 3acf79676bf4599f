// Serves the REST API of Payload, without Next.js.

import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { getPayload, handleEndpoints } from 'payload';
import { config } from './config.mjs';

// Next.js also logs uncaught errors, such as that of a broken connection, and keeps running.
process.on('uncaughtException', console.error);

await getPayload({ config });
createServer(async (incoming, outgoing) => {
  const { url, method, headers } = incoming;
  const body = (await text(incoming)) || undefined;
  const request = new Request(`http://${headers.host}${url}`, { method, headers, body });
  const response = await handleEndpoints({ config, request });
  outgoing.writeHead(response.status, Object.fromEntries(response.headers));
  outgoing.end(await response.text());
}).listen(8080);
