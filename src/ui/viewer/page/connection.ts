// The page's requests to its server. The token is in the fragment of the address.

import { type EventUpdate, type PageFacts, unpackEvents } from '../../../timeline/packed-events.ts';
import type { State } from './state/shown-state.ts';

export const facts = JSON.parse(document.getElementById('facts')?.textContent ?? '') as PageFacts;

const token = location.hash.slice(1);
/** The server responds to a request for events within a second, even if nothing has happened. */
const silentMs = 6000;
const retryMs = 1000;

/** Resolves to the JSON of the response. Rejects with a message for the user if there is none. */
export async function post(path: string, body: unknown, signal?: AbortSignal): Promise<unknown> {
  const request = { method: 'POST', body: JSON.stringify(body), signal: signal ?? null };
  const response = await fetch(`${path}?token=${token}`, request).catch((cause) => {
    throw new Error('the server of this page does not respond', { cause });
  });
  if (response.headers.get('content-type') === 'application/json') return response.json();
  throw new Error((await response.text()).trim());
}

/** Asks for new events until the timeline is complete, or the server refuses the token. */
export async function followEvents(state: State): Promise<void> {
  for (let last = -1; ;) {
    const silence = setTimeout(() => state.become('silent'), silentMs);
    const update = await fetchEvents(last);
    clearTimeout(silence);
    if (typeof update === 'string') {
      state.become(update);
      if (update === 'refused') return;
      await new Promise((resolve) => setTimeout(resolve, retryMs));
      continue;
    }
    state.become('open');
    if (update.isRestart) state.restart();
    for (const chunk of update.chunks) state.add(unpackEvents(chunk));
    if (update.isComplete) return state.complete();
    last = update.last;
  }
}

async function fetchEvents(last: number): Promise<EventUpdate | 'lost' | 'refused'> {
  try {
    const response = await fetch(`/events?token=${token}&after=${last}`);
    if (response.status === 403) return 'refused';
    return response.ok ? await response.json() : 'lost';
  } catch {
    return 'lost';
  }
}
