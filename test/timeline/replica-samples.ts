// States of replicas, for the tests of the sampler and the page.

import type { LoggedEntry, ReplicaState, TextValue } from '../../src/core/model/replica-view.ts';
import type { ReplicaEvent } from '../../src/timeline/replica-event.ts';

export function put(
  index: number,
  term: number,
  key: string,
  value: string,
): LoggedEntry<TextValue> {
  return { index, term, what: 'put', key, value, bytes: value.length, delta: null };
}

/** A follower that has applied its log up to `commitIndex`. */
export function stateOf(
  log: readonly LoggedEntry<TextValue>[],
  commitIndex = log.at(-1)?.index ?? 0,
): ReplicaState {
  const applied = log.find(({ index }) => index === commitIndex);
  return {
    value: applied?.value ?? null,
    bytes: applied?.bytes ?? 0,
    partition: 1,
    role: 'follower',
    term: log.at(-1)?.term ?? 1,
    version: applied === undefined ? null : { index: applied.index, term: applied.term },
    siblings: [],
    unmerged: [],
    unmergedCount: 0,
    commitIndex,
    lastIndex: log.at(-1)?.index ?? 0,
    log,
  };
}

export function sample(
  t: number,
  node: string,
  key: string,
  state: ReplicaState | null,
): ReplicaEvent {
  return { t, kind: 'replica', node, key, state };
}
