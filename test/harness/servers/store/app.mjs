// An application that writes to server.mjs on every request. Its argument says how it treats errors.

import { createServer } from 'node:http';

const { PORT, DATABASE_URL } = process.env;
const flaw = process.argv[2];
let hasFailed = false;
let requests = 0;
let running = 0;
let hasIdleConnection = false;
let writtenAtMs = 0;

async function write() {
  if (flaw === 'idle') return true;
  if (flaw === 'flaky' && requests++ % 2 === 1) return false;
  if (flaw === 'fails-rarely' && hasFailed && requests++ % 60 === 59) return false;
  // This is no flaw: the application serves one request at a time, and about 20 in a second.
  if (flaw === 'slow') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  if (flaw === 'caches' && Date.now() < writtenAtMs + 300) return true;
  if (flaw === 'gives-up' && hasFailed) return false;
  const request = { method: 'POST', body: '{"key":"k","value":"v"}' };
  const isOk = await fetch(DATABASE_URL, request).then(
    (response) => response.text().then(() => response.ok),
    (error) => (flaw === 'crashes' ? Promise.reject(error) : false),
  );
  if (flaw === 'crashes-when-idle' && hasIdleConnection && !isOk) process.exit(1);
  hasFailed ||= !isOk;
  if (isOk) writtenAtMs = Date.now();
  return isOk;
}

if (flaw === 'needs-its-server' && !(await write())) process.exit(1);

createServer(async (_, response) => {
  running += 1;
  // Only a pool with several connections has an idle one that can break.
  hasIdleConnection ||= running > 1;
  response.on('close', () => (running -= 1));
  if (flaw === 'has-a-quota' && hasFailed) return response.writeHead(429).end();
  response.writeHead((await write()) ? 200 : 503).end(JSON.stringify({ DATABASE_URL }));
}).listen(PORT, '127.0.0.1');
