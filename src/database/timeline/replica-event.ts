// What a replica holds of a key, as an event.

import type { ReplicaView } from '../../core/model/replica-view.ts';

export interface ReplicaEvent {
  readonly t: number;
  readonly kind: 'replica';
  readonly node: string;
  readonly key: string;
  /** null: unknown from now on. */
  readonly view: ReplicaView<{ readonly value: string | null }> | null;
}
