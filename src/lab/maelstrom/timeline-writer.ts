// Writes the timeline of a test while it runs, so that `dsys ui` can follow it.

import type { TimelineEvent, TimelineHeader } from '../../database/timeline/event.ts';
import { LineFile } from '../cluster/processes/logs.ts';
import type { Envelope } from './network.ts';
import { isClient } from './protocol.ts';

/** About 30 MB. Later ones are delivered and counted, but not recorded. */
const messagesMax = 100_000;
const bodyLengthMax = 160;
const flushMs = 100;

export class TimelineWriter {
  readonly #file: LineFile;
  #messages = 0;
  #flushedAt = Number.NEGATIVE_INFINITY;

  constructor(path: string, opening: Pick<TimelineHeader, 'source' | 'cluster' | 'epochMs'>) {
    this.#file = new LineFile(path);
    this.add({ t: 0, kind: 'opening', ...opening, partitions: 0 });
  }

  add(event: TimelineEvent): void {
    this.#file.write(JSON.stringify(event));
    if (event.t < this.#flushedAt + flushMs) return;
    this.#flushedAt = event.t;
    this.#file.flush();
  }

  addMessage(t: number, { from, message, sentAt }: Envelope, isLost: boolean): void {
    this.#messages += 1;
    if (this.#messages === messagesMax + 1) {
      const text = `From here on, messages are not recorded: there are more than ${messagesMax}`;
      this.add({ t, kind: 'note', node: null, text });
    }
    if (this.#messages > messagesMax) return;
    const { dest: node, body } = message;
    const { type, msg_id: id, in_reply_to: answered, ...fields } = body;
    const request = isClient(from) ? id : isClient(node) ? answered : null;
    const program = {
      sentAt,
      isLost,
      fields: shortened(JSON.stringify(fields)),
      ...(typeof request === 'number' && { request }),
    };
    const what = typeof type === 'string' ? shortened(type) : 'message';
    const unknown = { group: null, index: null, term: null, transaction: null };
    this.add({ t, kind: 'message', node, from, what, ...unknown, program });
  }

  close(): void {
    this.#file.close();
  }
}

function shortened(text: string): string {
  return text.length <= bodyLengthMax ? text : `${text.slice(0, bodyLengthMax)}…`;
}
