// Writes the timeline of a test while it runs, so that `dsys ui` can follow it.

import { LineFile } from '../../cluster/processes/line-file.ts';
import type { Stack } from '../../database/events/node-events.ts';
import { shortened } from '../../foundation/phrases.ts';
import type { TimelineEvent, TimelineHeader } from '../../timeline/event.ts';
import { eventOfLogLine } from '../../timeline/program-events.ts';
import { Sources } from '../../timeline/source-lines.ts';
import type { Envelope } from './network.ts';
import { isClient, type Message } from './protocol.ts';

/**
 * These limits keep the timeline to about 100 MB. Beyond them, messages are still delivered and counted, and
 * lines still go to the logs.
 */
const limits = { messages: 250_000, 'log lines': 100_000, 'published states': 100_000 };
const bodyLengthMax = 4000;
/** Once the bodies have taken this many characters, only the beginning of each is kept. */
const bodiesLengthMax = 20_000_000;
const excerptLength = 240;
const flushMs = 100;

export class TimelineWriter {
  readonly #file: LineFile;
  readonly #counts = { messages: 0, 'log lines': 0, 'published states': 0 };
  readonly #stacks = new WeakMap<Message, Stack>();
  readonly #sources = new Sources();
  #bodiesLength = 0;
  #flushedAt = Number.NEGATIVE_INFINITY;

  constructor(path: string, opening: Pick<TimelineHeader, 'source' | 'cluster' | 'epochMs'>) {
    this.#file = new LineFile(path);
    this.add({ t: 0, kind: 'opening', ...opening, partitions: 0 });
  }

  get isRecordingMessages(): boolean {
    return this.#counts.messages < limits.messages;
  }

  add(event: TimelineEvent): void {
    this.#file.write(JSON.stringify(event));
    if (event.t < this.#flushedAt + flushMs) return;
    this.#flushedAt = event.t;
    this.#file.flush();
  }

  /** Records where in the program the message was sent. */
  noteStack(message: Message, stack: Stack): void {
    this.#stacks.set(message, stack);
  }

  addMessage(t: number, { from, message, sentAt }: Envelope, isLost: boolean): void {
    if (!this.#admits(t, 'messages')) return;
    const { dest: node, body } = message;
    const { type, msg_id: id, in_reply_to: answered, ...fields } = body;
    const request = isClient(from) ? id : isClient(node) ? answered : null;
    const lengthMax = this.#bodiesLength < bodiesLengthMax ? bodyLengthMax : excerptLength;
    const text = shortened(JSON.stringify(fields), lengthMax);
    this.#bodiesLength += text.length;
    const program = {
      sentAt,
      isLost,
      fields: text,
      ...(typeof request === 'number' && { request }),
      ...this.#withSources(t, this.#stacks.get(message)),
    };
    const what = typeof type === 'string' ? shortened(type, excerptLength) : 'message';
    const unknown = { group: null, index: null, term: null, transaction: null };
    this.add({ t, kind: 'message', node, from, what, ...unknown, program });
  }

  /** Adds a log line. `stackOf` returns where the program printed it. */
  addLogLine(t: number, node: string, line: string, stackOf?: () => Stack): void {
    const event = eventOfLogLine(t, node, line);
    if (!this.#admits(t, event.kind === 'log' ? 'log lines' : 'published states')) return;
    this.add({ ...event, ...this.#withSources(t, stackOf?.()) });
  }

  close(): void {
    this.#file.close();
  }

  #admits(t: number, what: keyof typeof limits): boolean {
    this.#counts[what] += 1;
    if (this.#counts[what] === limits[what] + 1) {
      const text = `From here on, ${what} are not recorded: there are more than ${limits[what]}`;
      this.add({ t, kind: 'note', node: null, text });
    }
    return this.#counts[what] <= limits[what];
  }

  #withSources(t: number, stack: Stack = []): { readonly stack?: Stack } {
    for (const source of this.#sources.eventsFor(t, stack)) this.add(source);
    return stack.length === 0 ? {} : { stack };
  }
}
