// Changes of a key or prefix. The library asks again and again for what comes after a revision; the stream
// from etcd stays open in between. Without changes, etcd is asked how far it has got, so that an idle watch
// can continue elsewhere although older revisions are compacted.

import { type LogIndex, logIndex } from '../../core/model/ids.ts';
import type { Change, WatchOperation } from '../../core/model/operation.ts';
import { clearTimeout, monotonicMs, setTimeout } from '../../foundation/real-time.ts';
import type { Success } from '../client/dispatch/call.ts';
import {
  type Event,
  Event_EventType,
  KVService,
  RangeRequest,
  type WatchRequest,
  type WatchResponse,
  WatchService,
} from './rpc.ts';
import type { Stream } from './rpc-connection.ts';
import { hasReason, refusal } from './rpc-failures.ts';
import type { EtcdCall, Servers } from './servers.ts';
import {
  bytesOf,
  endOfPrefix,
  isReserved,
  keyBytes,
  keyText,
  revisionIn,
  versionOf,
} from './values.ts';

/** A stream is closed when nobody has read from it for this long. */
const idleMsMax = 30_000;
/** The stream is paused when more changes or more bytes than this are buffered. */
const bufferedMax = 4096;
const bufferedBytesMax = 4 << 20;
/** Wait for only this share of the timeout, so that the response arrives before the caller gives up. */
const responseShare = 0.8;
/** How often an idle watch asks for its progress. */
const progressMs = 10_000;

type Range = Pick<WatchOperation, 'what' | 'text'>;

export class EtcdWatches {
  readonly #servers: Servers;
  readonly #open = new Set<Feed>();
  /** The streams that nobody is waiting for, by their range and position. */
  readonly #idle = new Map<string, Feed>();

  constructor(servers: Servers) {
    this.#servers = servers;
  }

  async response(call: EtcdCall, { what, text, after }: WatchOperation): Promise<Success> {
    const range = { what, text };
    if (after !== null) return { kind: 'changes', ...(await this.next(call, range, after)) };
    return { kind: 'changes', upTo: await this.#revision(call, range), changes: [] };
  }

  /** The changes after a revision, as soon as there are some; none when the time is almost over. */
  async next(
    call: EtcdCall,
    range: Range,
    after: LogIndex,
  ): Promise<{ readonly upTo: LogIndex; readonly changes: readonly Change[] }> {
    const name = (position: LogIndex) => `${range.what} ${position} ${range.text}`;
    const feed = this.#idle.get(name(after)) ?? new Feed(after);
    this.#idle.delete(name(after));
    if (!feed.isOpen) await feed.open(this.#servers, call, { range });
    this.#open.add(feed);
    await feed.wait(waitMsOf(call));
    if (hasReason(feed.failure, /^oversized$/)) {
      await feed.open(this.#servers, call, { range, isInParts: true });
      await feed.wait(waitMsOf(call));
    }
    const changes = feed.take();
    if (feed.position === after && feed.failure !== null) {
      this.#open.delete(feed);
      feed.close();
      // Old servers refuse a watch for lack of permission even if the login has only expired. Try a read,
      // whose error shows the real reason.
      if (feed.isRefused) await this.#revision(call, range);
      throw feed.failure;
    }
    if (feed.isOpen) this.#keep(name(feed.position), feed);
    else this.#open.delete(feed);
    return { upTo: feed.position, changes };
  }

  close(): void {
    for (const feed of this.#open) feed.close();
  }

  #keep(name: string, feed: Feed): void {
    const other = this.#idle.get(name);
    other?.close();
    if (other !== undefined) this.#open.delete(other);
    this.#idle.set(name, feed);
    feed.closeAfter(idleMsMax, () => {
      this.#idle.delete(name);
      this.#open.delete(feed);
    });
  }

  async #revision(call: EtcdCall, range: Range): Promise<LogIndex> {
    // Ask for one key that the user may read. etcd would need seconds to count a million.
    const request = RangeRequest.fromPartial({ key: keysIn(range).key, countOnly: true });
    const { response } = await this.#servers.ask(call, [KVService.range, request]);
    return revisionIn(response.header);
  }
}

class Feed {
  /** All changes up to this revision have been taken from the feed. */
  position: LogIndex;
  failure: unknown = null;
  /** etcd says that this user may not watch these keys. */
  isRefused = false;
  #stream: Stream<WatchRequest> | null = null;
  #changes: Change[] = [];
  #bytes = 0;
  #incomplete: Change[] = [];
  #wake: () => void = () => undefined;
  #timer: NodeJS.Timeout | undefined;
  #tellsProgress = false;
  #progressAt = Number.NEGATIVE_INFINITY;

  constructor(after: LogIndex) {
    this.position = after;
  }

  get isOpen(): boolean {
    return this.#stream !== null;
  }

  /**
   * Opens the watch stream. With `isInParts`, etcd splits large responses into fragments. That is slow, so it
   * is used only after a response was too large.
   */
  async open(
    servers: Servers,
    call: EtcdCall,
    { range, isInParts = false }: { readonly range: Range; readonly isInParts?: boolean },
  ): Promise<void> {
    this.close();
    this.failure = null;
    const { stream, version } = await servers.open(call, WatchService.watch, {
      onResponse: (response) => this.#onResponse(call, response),
      onEnd: (error) => this.#fail(error),
    });
    this.#stream = stream;
    this.#tellsProgress = hasOrderedProgress(version);
    const create = {
      ...keysIn(range),
      startRevision: BigInt(this.position + 1),
      progressNotify: true,
      fragment: isInParts,
    };
    stream.send({ requestUnion: { $case: 'createRequest', value: create } });
  }

  /** Resolves when there are changes or an error, or the time is over. */
  async wait(ms: number): Promise<void> {
    clearTimeout(this.#timer);
    if (this.#changes.length > 0 || this.failure !== null) return;
    this.#askForProgress();
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, Math.max(0, ms));
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  take(): readonly Change[] {
    const changes = this.#changes;
    this.#changes = [];
    this.#bytes = 0;
    this.position = changes.at(-1)?.version.index ?? this.position;
    this.#stream?.resume();
    return changes.filter(({ key }) => !isReserved(key));
  }

  closeAfter(ms: number, onClose: () => void): void {
    this.#timer = setTimeout(() => {
      this.close();
      onClose();
    }, ms);
    this.#timer.unref();
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#stream?.close();
    this.#stream = null;
    this.#wake();
  }

  #askForProgress(): void {
    if (!this.#tellsProgress || monotonicMs() - this.#progressAt < progressMs) return;
    this.#progressAt = monotonicMs();
    this.#stream?.send({ requestUnion: { $case: 'progressRequest', value: {} } });
  }

  #onResponse(call: EtcdCall, response: WatchResponse): void {
    const { events, created, canceled, compactRevision, cancelReason, header } = response;
    if (this.failure !== null) return;
    if (compactRevision > 0n)
      this.#fail(refusal(call, 'compacted', { message: 'etcd no longer has these changes' }));
    else if (canceled) {
      this.isRefused = /permission|auth|user name/.test(cancelReason);
      this.#fail(refusal(call, 'unavailable', { message: cancelReason }));
    }
    if (this.failure === null) for (const event of events) this.#incomplete.push(changeOf(event));
    // The changes of one revision may come in several answers.
    if (response.fragment && this.failure === null) return;
    for (const change of this.#incomplete) {
      this.#changes.push(change);
      this.#bytes += change.value?.length ?? 0;
    }
    this.#incomplete = [];
    if (this.#changes.length > bufferedMax || this.#bytes > bufferedBytesMax) this.#stream?.pause();
    // A response without events only reports etcd's current revision. Advance to it, so that the watch can
    // still resume after etcd has compacted older revisions.
    const isProgress = events.length === 0 && !created && !canceled;
    if (isProgress && this.#changes.length === 0) this.position = revisionIn(header);
    if (this.#changes.length > 0) this.#wake();
  }

  #fail(error: unknown): void {
    this.failure ??= error;
    this.#wake();
  }
}

function waitMsOf({ deadline }: EtcdCall): number {
  return (deadline - monotonicMs()) * responseShare;
}

/** Older servers may report their progress before earlier changes (etcd issue 15220). */
function hasOrderedProgress(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = version.split('.').map(Number.parseFloat);
  const patchMin = { 4: 25, 5: 8 }[minor] ?? 0;
  return major > 3 || (major === 3 && minor >= 4 && patch >= patchMin);
}

function keysIn({ what, text }: Range): { readonly key: Buffer; readonly rangeEnd: Buffer } {
  if (what === 'key') return { key: keyBytes(text), rangeEnd: Buffer.alloc(0) };
  return { key: text === '' ? Buffer.of(0) : bytesOf(text), rangeEnd: endOfPrefix(text) };
}

function changeOf({ type, kv }: Event): Change {
  const { key = Buffer.alloc(0), value = Buffer.alloc(0), modRevision = 0n } = kv ?? {};
  return {
    key: keyText(key),
    value: type === Event_EventType.DELETE ? null : value,
    version: versionOf({ modRevision }),
    // In etcd every write is a transaction.
    txn: String(logIndex(Number(modRevision))),
  };
}
