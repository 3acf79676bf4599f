// Publish and subscribe. All clients are connected to this process, so messages never enter the cluster.

import { type Pattern, patternOf } from '../foundation/wire/key-pattern.ts';
import type { Reply } from './resp.ts';

export interface Subscriber {
  /** Sends something that the client has not asked for. */
  push(message: Reply): void;
}

/** Who has subscribed to which names. Invariant: no set is empty. */
class Subscriptions {
  readonly byName = new Map<string, Set<Subscriber>>();
  readonly bySubscriber = new Map<Subscriber, Set<string>>();

  countOf(subscriber: Subscriber): number {
    return this.bySubscriber.get(subscriber)?.size ?? 0;
  }

  namesOf(subscriber: Subscriber): string[] {
    return [...(this.bySubscriber.get(subscriber) ?? [])];
  }

  add(subscriber: Subscriber, name: string): void {
    this.byName.set(name, (this.byName.get(name) ?? new Set()).add(subscriber));
    this.bySubscriber.set(subscriber, (this.bySubscriber.get(subscriber) ?? new Set()).add(name));
  }

  remove(subscriber: Subscriber, name: string): void {
    removeFrom(this.byName, name, subscriber);
    removeFrom(this.bySubscriber, subscriber, name);
  }
}

function removeFrom<Key, Item>(sets: Map<Key, Set<Item>>, key: Key, item: Item): void {
  sets.get(key)?.delete(item);
  if (sets.get(key)?.size === 0) sets.delete(key);
}

/** `shard` channels are a separate set of names, which Redis has for its clusters. */
export type ChannelKind = 'plain' | 'pattern' | 'shard';

export class Channels {
  readonly plain = new Subscriptions();
  readonly pattern = new Subscriptions();
  readonly shard = new Subscriptions();
  /**
   * Caches compiled patterns. Each is keyed by the Set of its subscribers, so that it is garbage collected
   * when the last of them has unsubscribed.
   */
  readonly #compiled = new WeakMap<object, Pattern>();

  /** The subscription count that the reply to a subscribe command of this kind contains. */
  countOf(subscriber: Subscriber, kind: ChannelKind): number {
    if (kind === 'shard') return this.shard.countOf(subscriber);
    return this.plain.countOf(subscriber) + this.pattern.countOf(subscriber);
  }

  has(subscriber: Subscriber): boolean {
    return this.countOf(subscriber, 'plain') + this.countOf(subscriber, 'shard') > 0;
  }

  forget(subscriber: Subscriber): void {
    for (const each of [this.plain, this.pattern, this.shard])
      for (const name of each.namesOf(subscriber)) each.remove(subscriber, name);
  }

  publish(kind: ChannelKind, channel: string, message: string): void {
    for (const [each, words] of this.audience(kind, channel))
      each.push({ push: [...words, message] });
  }

  /** Yields each subscriber of this channel, with the words that precede the message in its notification. */
  *audience(kind: ChannelKind, channel: string): Generator<[Subscriber, string[]]> {
    const title = kind === 'shard' ? 'smessage' : 'message';
    for (const each of this[kind].byName.get(channel) ?? []) yield [each, [title, channel]];
    if (kind === 'shard') return;
    for (const [source, subscribers] of this.pattern.byName) {
      const pattern = this.#compiled.get(subscribers) ?? patternOf(source);
      this.#compiled.set(subscribers, pattern);
      if (pattern.matches(channel))
        for (const each of subscribers) yield [each, ['pmessage', source, channel]];
    }
  }
}
