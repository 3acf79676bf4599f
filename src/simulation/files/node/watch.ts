// `fs.watch` and `fs.promises.watch` are Node's own code, even for recursive watching. Only the native
// handle on which they are built is redirected to the simulated disk.

import { AsyncResource } from 'node:async_hooks';
import { constants } from 'node:os';
import { outside } from '../../guest/guest.ts';
import type { Call } from '../../guest/replacement.ts';
import { Errno } from '../errors.ts';
import type { Inode } from '../inodes.ts';
import type { SystemCalls } from '../system-calls.ts';
import type { Watch, WatchEvent } from '../watches.ts';
import { encoded, type Options, pathOf } from './arguments.ts';

interface NativeHandle {
  onchange(status: number, type: 'change' | 'rename', name: string | Buffer): void;
}

type StartArguments = [path: unknown, persistent: boolean, recursive: boolean, Options['encoding']];

/** Replaces the `start` method of the native handle. Returns 0 or a negative error number. */
export function startWatch(calls: SystemCalls, { self, real }: Call, given: unknown[]): number {
  const [path, isPersistent, isRecursive, encoding = 'utf8'] = given as StartArguments;
  // Start the real handle with an empty path, which fails and closes it. Node.js would never free a native
  // handle that was not started.
  outside(() => real('', false, false, 'utf8'));
  let inode: Inode;
  try {
    inode = calls.find(pathOf(path));
  } catch (error) {
    if (error instanceof Errno) return -Reflect.get(constants.errno, error.code);
    throw error;
  }
  const target = { inode, path: pathOf(path), isRecursive };
  const watcher = new Watcher(calls, target, (type, name) =>
    (self as NativeHandle).onchange(0, type, encoded(name, { encoding })),
  );
  Object.defineProperty(self, 'initialized', { value: true });
  Object.assign(self as object, {
    close: () => watcher.close(),
    ref: () => watcher.setRef(true),
    unref: () => watcher.setRef(false),
  });
  watcher.setRef(isPersistent);
  return 0;
}

type Listener = (type: 'change' | 'rename', name: string) => void;

class Watcher {
  readonly #calls: SystemCalls;
  readonly #watch: Watch;
  readonly #listener: Listener;
  /** Runs the listener in the async context that created the watcher, so AsyncLocalStorage works in it. */
  readonly #context = new AsyncResource('SimulatedWatcher');
  /** The last event that is still unread. Linux merges a new event into it if the two are equal. */
  #lastUnread: { readonly event: WatchEvent; readonly name: string } | null = null;
  #release: (() => void) | null = null;
  #isOpen = true;

  constructor(calls: SystemCalls, target: Omit<Watch, 'onEvent'>, listener: Listener) {
    this.#calls = calls;
    this.#watch = { ...target, onEvent: this.#onEvent.bind(this) };
    this.#listener = listener;
    calls.fileSystem.watches.add(this.#watch);
    calls.guest.atEnd(() => calls.fileSystem.watches.delete(this.#watch));
  }

  setRef(hasRef: boolean): void {
    this.#release?.();
    this.#release = hasRef && this.#isOpen ? this.#calls.guest.hold({ type: 'FSEventWrap' }) : null;
  }

  close(): void {
    this.#isOpen = false;
    this.setRef(false);
    this.#calls.fileSystem.watches.delete(this.#watch);
  }

  #onEvent(event: WatchEvent, name: string, isDirectory: boolean): void {
    if (this.#lastUnread?.event === event && this.#lastUnread.name === name) return;
    const unread = { event, name };
    const type = (event === 'modify' || event === 'attrib') && !isDirectory ? 'change' : 'rename';
    this.#lastUnread = unread;
    this.#calls.guest.after(1, () => {
      if (this.#lastUnread === unread) this.#lastUnread = null;
      if (this.#isOpen) this.#context.runInAsyncScope(this.#listener, null, type, name);
    });
  }
}
