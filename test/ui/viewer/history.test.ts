// The history stays small, whatever browsers do.

import { EventEmitter } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { describe, expect, it } from 'vitest';
import type { TimelineEvent } from '../../../src/timeline/event.ts';
import { packEvents, unpackEvents } from '../../../src/timeline/packed-events.ts';
import { History } from '../../../src/ui/viewer/history.ts';
import { streamHistory } from '../../../src/ui/viewer/server.ts';

const opening: TimelineEvent = {
  t: 0,
  kind: 'opening',
  source: 'live',
  cluster: 'lab',
  epochMs: 0,
  partitions: 4,
};

const leads = (t: number): TimelineEvent => ({
  t,
  kind: 'role',
  node: 'node1',
  group: 0,
  role: 'leader',
  term: t,
  leader: 'node1',
});

describe('History', () => {
  it('drops old events, and keeps the state that they led to', () => {
    const history = new History(1000);
    history.add([opening]);
    for (let t = 1; t <= 100; t++) history.add([leads(t)]);
    expect(history.continuesFrom(3)).toBe(false);
    const { id, text } = history.start;
    const term = id - 1;
    expect(unpackEvents(text).at(-1)).toMatchObject({ role: 'leader', term });
    expect(unpackEvents(history.after(id)?.text ?? '')).toEqual([leads(term + 1)]);
    expect(history.after(101)).toBeNull();
  });
});

/** A browser that takes nothing until it wakes up. */
class SleepingBrowser extends EventEmitter {
  readonly received: string[] = [];
  isAwake = false;

  writeHead(): void {
    this.received.length = 0;
  }

  write(text: string): boolean {
    this.received.push(text);
    return this.isAwake;
  }

  end(): void {
    this.emit('close');
  }
}

it('a sleeping browser receives nothing more, and starts over when it wakes up', async () => {
  const history = new History(1000);
  history.add([opening]);
  const browser = new SleepingBrowser();
  const streaming = streamHistory({
    request: { headers: {} } as IncomingMessage,
    response: browser as unknown as ServerResponse,
    history,
    signal: new AbortController().signal,
  });
  for (let t = 1; t <= 100; t++) history.add([leads(t)]);
  history.complete();
  expect(browser.received).toHaveLength(2);
  browser.isAwake = true;
  browser.emit('drain');
  await streaming;
  expect(browser.received[2]).toContain('event: restart');
  expect(browser.received.at(-2)).toContain(packEvents([leads(100)]));
  expect(browser.received.at(-1)).toContain('event: end');
});
