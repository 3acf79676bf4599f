// What a browser does, for the tests of the server: requests with any Host, and requests for events.

import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import type { TimelineEvent } from '../../../src/timeline/event.ts';
import { type EventUpdate, unpackEvents } from '../../../src/timeline/packed-events.ts';

export interface Answer {
  readonly status: number;
  readonly body: string;
}

interface Call {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

/** `path` is relative to the address, and the token is added. */
export async function call(address: string, path: string, options: Call = {}): Promise<Answer> {
  const response = await open(address, path, options);
  return { status: response.statusCode ?? 0, body: await text(response) };
}

function open(address: string, path: string, options: Call = {}): Promise<IncomingMessage> {
  const { method = 'GET', headers = {}, body = '' } = options;
  const url = new URL(path, address);
  url.searchParams.set('token', new URL(address).hash.slice(1));
  return new Promise((resolve, reject) => {
    request(url, { method, headers }, resolve).on('error', reject).end(body);
  });
}

/** Asks for the events after a chunk, as the page does. */
export async function readEvents(address: string, after = -1) {
  const update: EventUpdate = JSON.parse((await call(address, `/events?after=${after}`)).body);
  const events: readonly TimelineEvent[] = update.chunks.flatMap(unpackEvents);
  return { ...update, events };
}
