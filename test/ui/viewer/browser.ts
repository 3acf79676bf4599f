// What a browser does, for the tests of the server: requests with any Host, and streams of events.

import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import type { TimelineEvent } from '../../../src/timeline/event.ts';
import { unpackEvents } from '../../../src/timeline/packed-events.ts';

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

export function open(address: string, path: string, options: Call = {}): Promise<IncomingMessage> {
  const { method = 'GET', headers = {}, body = '' } = options;
  const url = new URL(path, address);
  url.searchParams.set('token', new URL(address).hash.slice(1));
  return new Promise((resolve, reject) => {
    request(url, { method, headers }, resolve).on('error', reject).end(body);
  });
}

export interface Message {
  readonly kind: string;
  readonly id: string;
  readonly events: readonly TimelineEvent[];
}

/** The messages of a stream, as an EventSource receives them. */
export async function* messages(response: IncomingMessage): AsyncGenerator<Message> {
  let rest = '';
  for await (const part of response.setEncoding('utf8')) {
    const blocks = (rest + part).split('\n\n');
    rest = blocks.pop() ?? '';
    for (const block of blocks) {
      const field = (name: string): string =>
        [...block.matchAll(new RegExp(`^${name}: (.*)$`, 'gm'))]
          .map((found) => found[1])
          .join('\n');
      if (field('event') === '') continue;
      const events = field('data') === '' ? [] : unpackEvents(field('data'));
      yield { kind: field('event'), id: field('id'), events };
    }
  }
}
