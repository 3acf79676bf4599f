// Chooses the keys whose replicas a timeline shows, and turns samples of these replicas into events. The
// process that watches or records the cluster takes the samples; the nodes store nothing for this.

import type { ReplicaState } from '../core/model/replica-view.ts';
import type { TimelineEvent } from './event.ts';
import type { ReplicaEvent } from './replica-event.ts';

const usedMax = 8;
/**
 * The maximum number of keys that users have selected for viewing. There can be several, because several
 * browser pages may show the same cluster.
 */
const selectedMax = 4;
/**
 * A key is sampled for at least this long. Otherwise, in a workload with many keys, newer keys would displace
 * it before a user could see it.
 */
const keptMsMin = 2000;

interface Sampled {
  readonly since: number;
  /** By node: its last sample, as JSON. */
  readonly states: Map<string, string>;
}

export class ReplicaSampler {
  /** Both sets are ordered with the most recent key last. */
  readonly #used = new Set<string>();
  readonly #selected = new Set<string>();
  readonly #sampled = new Map<string, Sampled>();

  readonly #since: number;

  /** Keys that were last used before `since` are not sampled. */
  constructor(since = Number.NEGATIVE_INFINITY) {
    this.#since = since;
  }

  /** Notes the keys that clients use, and those that a lesson is about. */
  onEvent(event: TimelineEvent): void {
    if (event.kind === 'passage' && 'key' in event.passage && event.passage.key !== undefined)
      addLatest(this.#used, event.passage.key, usedMax);
    if (event.t < this.#since || (event.kind !== 'entry' && event.kind !== 'operation')) return;
    for (const key of event.keys) addLatest(this.#used, key, usedMax);
  }

  /** Marks a key that a user is looking at, so that it is sampled even if no client uses it. */
  select(key: string): void {
    addLatest(this.#selected, key, selectedMax);
  }

  /** The keys to sample, as the last call of `chooseKeys` chose them. */
  get keys(): readonly string[] {
    return [...this.#sampled.keys()];
  }

  /** True if a key was used that is not sampled yet. */
  get hasNewKeys(): boolean {
    return [...this.#used].some((key) => !this.#sampled.has(key));
  }

  /** Updates `keys`. For each key that it drops, returns events that say that it is no longer sampled. */
  chooseKeys(t: number): ReplicaEvent[] {
    const ended: ReplicaEvent[] = [];
    for (const [key, { since, states }] of this.#sampled) {
      if (this.#used.has(key) || this.#selected.has(key) || t < since + keptMsMin) continue;
      this.#sampled.delete(key);
      for (const node of states.keys()) ended.push({ t, kind: 'replica', node, key, state: null });
    }
    const room = usedMax + this.#selected.size - this.#sampled.size;
    const waiting = [...this.#used].filter((key) => !this.#sampled.has(key));
    for (const key of [...this.#selected, ...(room > 0 ? waiting.slice(-room) : [])]) {
      if (!this.#sampled.has(key)) this.#sampled.set(key, { since: t, states: new Map() });
    }
    return ended;
  }

  /** Returns an event if the sample differs from the last one. `state` null: the node has no replica. */
  onSample(t: number, node: string, key: string, state: ReplicaState | null): ReplicaEvent[] {
    const states = this.#sampled.get(key)?.states;
    const json = state === null ? undefined : JSON.stringify(state);
    if (states === undefined || states.get(node) === json) return [];
    if (json === undefined) states.delete(node);
    else states.set(node, json);
    return [{ t, kind: 'replica', node, key, state }];
  }
}

function addLatest(keys: Set<string>, key: string, sizeMax: number): void {
  keys.delete(key);
  keys.add(key);
  const [oldest] = keys;
  if (keys.size > sizeMax && oldest !== undefined) keys.delete(oldest);
}
