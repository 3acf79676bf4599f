// What the replicas held of each key, at any moment of the timeline.

import type { TimelineEvent } from '../../../database/timeline/event.ts';

export class ReplicaHistory {
  isEmpty = true;

  add(event: TimelineEvent): void {
    if (event.kind === 'replica') this.isEmpty = false;
  }
}
