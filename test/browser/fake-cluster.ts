// A live cluster for the tests of the page: the test decides what happens, and when.

import type { TimelineEvent } from '../../src/timeline/event.ts';
import type { CommandLine } from '../../src/ui/http-api/endpoints.ts';
import type { ViewerSource } from '../../src/ui/viewer/server.ts';

/** As long as the errors of real clusters. */
export const refusal = {
  message:
    'put --consistency quorum needs 2 of 3 replicas of partition 51, but only 1 is reachable (node1)',
  hint:
    'start a node (dsys start node2), or write with --consistency one; ' +
    'what happened: dsys explain put-43a621',
};

export class FakeCluster implements ViewerSource {
  readonly commands: string[] = [];
  readonly selected: string[] = [];
  #events: TimelineEvent[] = [];
  #wake: () => void = () => undefined;
  #isOver = false;

  constructor(events: readonly TimelineEvent[]) {
    this.#events = [...events];
  }

  push(...events: readonly TimelineEvent[]): void {
    this.#events.push(...events);
    this.#wake();
  }

  readonly select = (key: string): void => void this.selected.push(key);

  readonly run = async ({ verb, args, flags }: CommandLine) => {
    const words = [verb, Object.values(args), flags.map((flag) => flag.split('='))];
    this.commands.push(words.flat(2).join(' '));
    const error = { code: 'unavailable', ...refusal };
    return verb === 'get'
      ? { exitCode: 3, output: JSON.stringify({ error }) }
      : { exitCode: 0, output: '{}' };
  };

  async *events(signal: AbortSignal): AsyncGenerator<readonly TimelineEvent[]> {
    signal.addEventListener('abort', () => {
      this.#isOver = true;
      this.#wake();
    });
    while (!this.#isOver) {
      const batch = this.#events;
      this.#events = [];
      if (batch.length > 0) yield batch;
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}
