// Reads artifacts as somebody would who has downloaded them.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { inflateRawSync } from 'node:zlib';
import type { TimelineEvent } from '../../../src/timeline/event.ts';
import { unpackEvents } from '../../../src/timeline/packed-events.ts';

/** Relative and sorted. */
export function filesIn(directory: string): readonly string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => statSync(join(directory, name)).isFile()).sort();
}

export function eventsOfPage(path: string): readonly TimelineEvent[] {
  const [, packed = ''] = /"packed":"([\w+/=]+)"/.exec(readFileSync(path, 'utf8')) ?? [];
  return unpackEvents(inflateRawSync(Buffer.from(packed, 'base64')).toString());
}

export function verdictOfPage(directory: string): TimelineEvent | undefined {
  return eventsOfPage(join(directory, 'report.html')).find(({ kind }) => kind === 'verdict');
}

/** The files that contain the text in their name, their bytes, or the events of their page. */
export function filesWith(text: string, directory: string): readonly string[] {
  return filesIn(directory).filter((name) => {
    const path = join(directory, name);
    const events = name.endsWith('.html') ? JSON.stringify(eventsOfPage(path)) : '';
    return `${name} ${readFileSync(path, 'utf8')} ${events}`.includes(text);
  });
}
