// What the programs in this folder share: retries, and small HTTP servers and clients.

import http from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

export async function retry(attempt) {
  for (let waitMs = 50; ; waitMs = Math.min(2 * waitMs, 2000)) {
    try {
      return await attempt();
    } catch {
      await sleep(waitMs);
    }
  }
}

/** `handle` gets the path and the body, and returns the body of the response. */
export function serve(handle) {
  return http
    .createServer(async (request, response) => {
      try {
        response.end(
          JSON.stringify((await handle(request.url, JSON.parse(await text(request)))) ?? null),
        );
      } catch {
        response.writeHead(500).end();
      }
    })
    .listen(80);
}

export async function post(url, value = null) {
  const request = {
    method: 'POST',
    body: JSON.stringify(value),
    signal: AbortSignal.timeout(2000),
  };
  const response = await fetch(url, request);
  if (!response.ok) throw new Error(`status ${response.status}`);
  return response.json();
}
