// `fs.watchFile`, which polls the attributes of a path. Node's own code cannot be used, because it keeps one
// watcher for each path in the whole real process.

import { AsyncResource } from 'node:async_hooks';
import { EventEmitter } from 'node:events';
import type { Stats } from 'node:fs';
import { resolve } from 'node:path';
import type { AnyFunction } from '../../guest/replacement.ts';
import type { Attributes } from '../inodes.ts';
import type { SystemCalls } from '../system-calls.ts';
import { integerOf, pathOf, wrongType } from './arguments.ts';
import { emptyStats, statsOf } from './stats.ts';

const watchers = new WeakMap<SystemCalls, Map<string, StatWatcher>>();

export function watchFile(calls: SystemCalls, given: unknown, ...rest: unknown[]): EventEmitter {
  const path = resolve(pathOf(given));
  const [options, listener] = typeof rest[0] === 'object' && rest[0] ? rest : [{}, rest[0]];
  if (typeof listener !== 'function') throw wrongType('listener', 'of type function', listener);
  const { interval = 5007, persistent = true, bigint = false } = Object(options);
  const intervalMs = Math.max(1, integerOf('interval', interval, 0, 2 ** 32 - 1));
  const known = watchers.get(calls) ?? new Map<string, StatWatcher>();
  const watcher = known.get(path) ?? new StatWatcher(calls, path, intervalMs, bigint);
  const isReferenced = persistent || known.has(path);
  watchers.set(calls, known.set(path, watcher));
  watcher.on('change', listener as AnyFunction);
  return isReferenced ? watcher.ref() : watcher;
}

export function unwatchFile(calls: SystemCalls, given: unknown, listener?: unknown): void {
  const path = resolve(pathOf(given));
  const watcher = watchers.get(calls)?.get(path);
  if (watcher === undefined) return;
  const before = watcher.listenerCount('change');
  if (typeof listener === 'function') watcher.off('change', listener as AnyFunction);
  else watcher.removeAllListeners('change');
  if (watcher.listenerCount('change') < before) watcher.unref();
  if (watcher.listenerCount('change') > 0) return;
  watcher.stop();
  watchers.get(calls)?.delete(path);
}

class StatWatcher extends EventEmitter {
  readonly #calls: SystemCalls;
  /** One function for each reference that keeps the process alive. Each listener can hold one. */
  readonly #releases: (() => void)[] = [];
  /** Cancels the next poll. Null once the watcher has stopped. */
  #cancel: (() => void) | null = null;

  constructor(calls: SystemCalls, path: string, intervalMs: number, bigint: boolean) {
    super();
    this.#calls = calls;
    const empty = emptyStats(calls.fileSystem, { bigint });
    const first = calls.peek(path);
    // Compare attributes by identity: every change creates a new object, even within one millisecond.
    let seen: Attributes | null | undefined = first?.attributes;
    let previous: Stats = first ? statsOf(first, { bigint }) : empty;
    const poll = AsyncResource.bind((): void => {
      this.#cancel = calls.guest.after(intervalMs, poll);
      const inode = calls.peek(path);
      if ((inode?.attributes ?? null) === seen) return;
      const current = inode ? statsOf(inode, { bigint }) : empty;
      const before = previous;
      seen = inode?.attributes ?? null;
      if (inode) previous = current;
      this.emit('change', current, before);
    });
    this.#cancel = calls.guest.after(first ? intervalMs : 0, poll);
  }

  ref(): this {
    if (this.#cancel !== null && this.#releases.length < this.listenerCount('change'))
      this.#releases.push(this.#calls.guest.hold({ type: 'StatWatcher', owner: this }));
    return this;
  }

  unref(): this {
    this.#releases.pop()?.();
    return this;
  }

  stop(): void {
    if (this.#cancel === null) return;
    this.#cancel();
    this.#cancel = null;
    for (const release of this.#releases.splice(0)) release();
    process.nextTick(() => this.emit('stop'));
  }
}
