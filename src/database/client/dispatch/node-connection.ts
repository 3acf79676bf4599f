// The connection to one node: an outbox, the requests in flight, and a socket that reconnects by
// itself.
//
// Requests are gathered as Nagle's algorithm gathers bytes (RFC 896): while most of the last frame
// is unanswered, new requests wait, and leave together with those that the responses cause. A node
// then serves many callers in a few large frames (docs/internals/decisions/009). Requests never wait for
// longer than `gatherMsMax`, and not at all while only a few are unanswered.
//
// Guarantees: an attempt is marked `sent` before its bytes leave. Each attempt ends once: answered,
// withdrawn, or reported by `onDown`.

import {
  type ClientId,
  type ClusterId,
  laterOf,
  type NodeId,
  nodeId,
  successor,
  type Timestamp,
} from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import type { Reply, Request, SessionRef } from '../../../core/model/operation.ts';
import { type GroupPart, partBytes } from '../../../core/model/transaction.ts';
import { decodeReplies, encodeRequests } from '../../../foundation/wire/frame.ts';
import type { KeyPair, NodeAddress } from '../api.ts';
import type { ClientPlatform, ClientSocket, ConnectionFault } from '../platform/platform.ts';
import type { Attempt } from './call.ts';

interface ConnectionEvents {
  onUp(): void;
  /** `unsent` certainly had no effect; `lost` may have arrived. */
  onDown(unsent: readonly Attempt[], lost: readonly Attempt[]): void;
  onAnswer(attempt: Attempt, reply: Reply): void;
}

interface ConnectionOptions {
  readonly address: NodeAddress;
  readonly keys: KeyPair;
  readonly clusterId: ClusterId;
  readonly platform: ClientPlatform;
  readonly events: ConnectionEvents;
}

/** A client reports how much it has read after at most this many bytes, even if it has no request to send. */
const unreportedBytesMax = limits.clientCreditBytes / 8;
/** The next frame is sent without waiting if at most this many requests are unanswered. */
const stragglersMax = 3;
/** Slow requests (no quorum, a paused node) delay the next frame by at most this time. */
const gatherMsMax = 10;

export class NodeConnection {
  readonly node: NodeId;
  readonly #clusterId: ClusterId;
  readonly #platform: ClientPlatform;
  readonly #events: ConnectionEvents;
  readonly #socket: ClientSocket;
  readonly #outbox = new Outbox();
  readonly #inFlight = new Map<number, Attempt>();
  #bytesInFlight = 0;
  #longRunningInFlight = 0;
  /** The ids of the unanswered long-running requests, including withdrawn ones. */
  readonly #pollIds = new Set<number>();
  /** Unanswered attempts of the last frame. */
  readonly #lastFrame = new Set<Attempt>();
  #isUp = false;
  #fault: ConnectionFault | null = null;
  #isWriting = false;
  /** Cancels the timer that runs while requests wait for the responses to the last frame. */
  #stopGathering: (() => void) | null = null;
  #heardAt: number;
  /** The bytes of large replies that were read but not yet acknowledged to the node. */
  #bytesRead = 0;
  /** What was withdrawn without a response since the node was last heard. */
  #owed: 'nothing' | 'polls' | 'requests' = 'nothing';

  constructor({ address, keys, clusterId, platform, events }: ConnectionOptions) {
    this.node = nodeId(address.node);
    this.#clusterId = clusterId;
    this.#platform = platform;
    this.#events = events;
    this.#heardAt = platform.nowMs();
    this.#socket = platform.openSocket({
      address,
      keys,
      events: {
        onUp: () => this.#onUp(),
        onDown: (fault) => this.#onDown(fault),
        onFrame: (frame) => this.#onFrame(frame),
      },
    });
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  /** null while the connection is established or being established for the first time. */
  get fault(): ConnectionFault | null {
    return this.#fault;
  }

  /** When the node was last heard, or when we began to wait for it. */
  get heardAt(): number {
    return this.#heardAt;
  }

  /** True if we expect something from the node: a response, or at least the end of its handshake. */
  get isAwaited(): boolean {
    const isOwed = this.#inFlight.size > this.#longRunningInFlight;
    return this.#owed !== 'nothing' || isOwed || !this.#outbox.isEmpty;
  }

  /** Size of the requests that were sent and not answered. */
  get bytesInFlight(): number {
    return this.#bytesInFlight;
  }

  send(attempt: Attempt): void {
    if (!this.isAwaited) this.#heardAt = this.#platform.nowMs();
    this.#outbox.add(attempt);
    this.#schedule();
  }

  /** Cancels an attempt. If its request was not sent yet, it never is; otherwise the response is ignored. */
  withdraw(attempt: Attempt): void {
    this.#outbox.remove(attempt);
    if (!this.#takeInFlight(attempt.request.id)) return;
    if (this.#owed !== 'requests') this.#owed = attempt.isLongRunning ? 'polls' : 'requests';
    this.#lastFrame.delete(attempt);
    this.#schedule();
  }

  /** Reports all pending attempts as lost. */
  giveUp(): void {
    if (this.isAwaited) this.#onDown('lost');
  }

  close(): Promise<void> {
    this.#isUp = false;
    this.#cancelGathering();
    return this.#socket.close();
  }

  /** Sends in the next turn of the event loop, or waits for more requests. */
  #schedule(): void {
    if (!this.#isUp || this.#isWriting || !this.#hasSomethingToSend) return;
    if (!this.#isFrameDue) {
      this.#stopGathering ??= this.#platform.startTimer(gatherMsMax, () => this.#onGathered());
      return;
    }
    this.#cancelGathering();
    this.#isWriting = true;
    this.#platform.nextTurn(() => {
      this.#write().catch((error: unknown) => this.#throwUncaught(error));
    });
  }

  get #hasSomethingToSend(): boolean {
    return !this.#outbox.isEmpty || this.#bytesRead > unreportedBytesMax;
  }

  get #isFrameDue(): boolean {
    const isWaiting = this.#lastFrame.size > stragglersMax && !this.#outbox.fillsFrame;
    return !isWaiting || this.#bytesRead > unreportedBytesMax;
  }

  #onGathered(): void {
    this.#stopGathering = null;
    this.#lastFrame.clear();
    this.#schedule();
  }

  #cancelGathering(): void {
    this.#stopGathering?.();
    this.#stopGathering = null;
  }

  async #write(): Promise<void> {
    while (this.#isUp && this.#hasSomethingToSend && this.#isFrameDue)
      await this.#socket.send(this.#nextFrame());
    this.#isWriting = false;
    this.#schedule();
  }

  /**
   * Rethrows outside of the promise chain, so that a bug is not swallowed by a promise that nobody awaits.
   */
  #throwUncaught(error: unknown): void {
    this.#platform.nextTurn(() => {
      throw error;
    });
  }

  #nextFrame(): Uint8Array {
    const attempts = this.#outbox.takeFrame();
    this.#lastFrame.clear();
    for (const attempt of attempts) {
      this.#inFlight.set(attempt.request.id, attempt);
      this.#bytesInFlight += sizeOf(attempt.request);
      if (attempt.isLongRunning) {
        this.#longRunningInFlight += 1;
        this.#pollIds.add(attempt.request.id);
      } else this.#lastFrame.add(attempt);
      attempt.sent = true;
    }
    const requests = attempts.map(({ request }) => request);
    const bytesRead = this.#bytesRead;
    this.#bytesRead = 0;
    return encodeRequests({ clusterId: this.#clusterId, requests, bytesRead });
  }

  #onFrame(frame: Uint8Array): void {
    if (frame.length >= limits.countedReplyBytes) this.#bytesRead += frame.length;
    const decoded = decodeReplies(frame, { clusterId: this.#clusterId });
    // A node that ignores new requests still answers the polls that it has, so they do not end its silence.
    const staysSilent =
      this.#owed === 'requests' &&
      decoded.kind !== 'dropped' &&
      decoded.replies.every(({ id }) => this.#pollIds.has(id));
    if (!staysSilent) {
      this.#heardAt = this.#platform.nowMs();
      this.#owed = 'nothing';
    }
    if (decoded.kind === 'dropped') {
      if (decoded.reason === 'protocol-version') this.#onDown('protocol-mismatch');
      return;
    }
    for (const reply of decoded.replies) {
      this.#pollIds.delete(reply.id);
      const attempt = this.#takeInFlight(reply.id);
      if (attempt === undefined) continue;
      this.#lastFrame.delete(attempt);
      this.#events.onAnswer(attempt, reply);
    }
    this.#schedule();
  }

  #takeInFlight(id: number): Attempt | undefined {
    const attempt = this.#inFlight.get(id);
    if (attempt === undefined) return undefined;
    this.#inFlight.delete(id);
    this.#bytesInFlight -= sizeOf(attempt.request);
    if (attempt.isLongRunning) this.#longRunningInFlight -= 1;
    return attempt;
  }

  #onUp(): void {
    this.#isUp = true;
    this.#fault = null;
    this.#bytesRead = 0;
    this.#heardAt = this.#platform.nowMs();
    this.#owed = 'nothing';
    this.#schedule();
    this.#events.onUp();
  }

  /**
   * Handles a lost connection. If several faults occur in a row, `#fault` keeps the first, which caused the
   * others, unless a later one is permanent.
   */
  #onDown(fault: ConnectionFault): void {
    const wasDown = this.#fault !== null;
    if (!wasDown || isPermanent(fault) || fault === 'node-full') this.#fault = fault;
    if (fault === 'node-full') this.#heardAt = this.#platform.nowMs();
    this.#isUp = false;
    this.#owed = 'nothing';
    this.#pollIds.clear();
    if (wasDown && !this.isAwaited && this.#inFlight.size === 0) return;
    const unsent = this.#outbox.takeAll();
    const lost = [...this.#inFlight.values()];
    this.#inFlight.clear();
    this.#bytesInFlight = 0;
    this.#longRunningInFlight = 0;
    this.#lastFrame.clear();
    this.#cancelGathering();
    // A node that does not understand our frames has not executed them either.
    if (fault === 'protocol-mismatch') this.#events.onDown([...unsent, ...lost], []);
    else this.#events.onDown(unsent, lost);
  }
}

/** True for faults that reconnecting cannot fix. */
export function isPermanent(fault: ConnectionFault | null): boolean {
  return fault === 'key-refused' || fault === 'wrong-node' || fault === 'protocol-mismatch';
}

/** Size up to which requests share a frame. A larger request gets a frame of its own. */
const frameBytesGoal = 256 << 10;

/**
 * Requests that wait to be sent to one node. Requests share frames because a node handles each frame in
 * one turn, with one disk write and one message to each peer.
 */
class Outbox {
  readonly #attempts = new Set<Attempt>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#attempts.size === 0;
  }

  /** True if the waiting requests already fill a frame, so there is no point in waiting for more. */
  get fillsFrame(): boolean {
    return this.#bytes >= frameBytesGoal;
  }

  add(attempt: Attempt): void {
    this.#attempts.add(attempt);
    this.#bytes += sizeOf(attempt.request);
  }

  remove(attempt: Attempt): void {
    if (this.#attempts.delete(attempt)) this.#bytes -= sizeOf(attempt.request);
  }

  /** Takes the oldest requests that fit into one frame, and at least one. */
  takeFrame(): readonly Attempt[] {
    const taken: Attempt[] = [];
    let bytes = 0;
    for (const attempt of this.#attempts) {
      const size = sizeOf(attempt.request);
      if (taken.length > 0 && bytes + size > frameBytesGoal) break;
      bytes += size;
      taken.push(attempt);
      this.#attempts.delete(attempt);
    }
    this.#bytes -= bytes;
    return taken;
  }

  takeAll(): readonly Attempt[] {
    const attempts = [...this.#attempts];
    this.#attempts.clear();
    this.#bytes = 0;
    return attempts;
  }
}

/** Approximate size of the request in a frame. */
function sizeOf({ operation }: Request): number {
  if (operation.kind === 'put') return operation.value.length + 128;
  if (operation.kind === 'transact') return 128 + partsBytes(operation.parts);
  return operation.kind === 'hand-in' ? (operation.write.value?.length ?? 0) + 128 : 128;
}

function partsBytes(parts: readonly GroupPart[]): number {
  return parts.reduce((sum, { part }) => sum + partBytes(part), 0);
}

/** A client whose clock is behind rounds its correction up to a multiple of this. See `issueAfter`. */
const roundMs = 60_000;

interface SessionOptions {
  readonly clientId: ClientId;
  readonly wallMs: () => number;
  /**
   * The maximum number of pending writes, which is the number of results that a node remembers per client.
   */
  readonly openMax: number;
  /**
   * If set, a write that stays pending never blocks later ones: they continue under a new client id. This is
   * for a client that independent callers share, and whose owner limits the number of their calls.
   */
  readonly nextClientId?: (() => ClientId) | undefined;
}

/**
 * The session of one client. It gives each write a unique sequence number, so that a retry is never
 * executed twice. Guarantees: a number is used once; `firstUnanswered` never passes a pending write; no
 * more writes are pending than a node remembers results for.
 */
export class Session {
  readonly #options: SessionOptions;
  /** Writes that have ended while an earlier one is still open. */
  readonly #endedEarly = new Set<number>();
  #clientId: ClientId;
  #lastSeq = 0;
  #firstUnanswered = 1;
  #lastIssued: Timestamp = { wallMs: 0, logical: 0 };
  /** How far this client's clock is behind the latest client clock that a partition has reported. */
  #behindMs = 0;

  constructor(options: SessionOptions) {
    this.#options = options;
    this.#clientId = options.clientId;
  }

  get hasRoom(): boolean {
    return this.#lastSeq + 1 - this.#firstUnanswered < this.#options.openMax;
  }

  /** Assigns the next sequence number to a write. Returns null while too many writes are pending. */
  begin(): SessionRef | null {
    if (!this.hasRoom) {
      if (this.#options.nextClientId === undefined) return null;
      this.#clientId = this.#options.nextClientId();
      this.#lastSeq = 0;
      this.#firstUnanswered = 1;
      this.#endedEarly.clear();
    }
    this.#lastSeq += 1;
    return {
      clientId: this.#clientId,
      seq: this.#lastSeq,
      firstUnanswered: this.#firstUnanswered,
      issuedAt: this.#issue(),
    };
  }

  /** Called when a write will not be sent again, whatever its outcome. */
  end({ clientId, seq }: SessionRef): void {
    if (clientId !== this.#clientId) return;
    this.#endedEarly.add(seq);
    while (this.#endedEarly.delete(this.#firstUnanswered)) this.#firstUnanswered += 1;
  }

  /**
   * Makes all new writes carry a time after `timestamp`. Called when a partition has refused a write as too
   * old, because this client's clock is behind those of other clients. The offset is rounded up to whole
   * minutes, so that clients with the same clock arrive at the same offset.
   */
  issueAfter(timestamp: Timestamp): void {
    this.#lastIssued = laterOf(this.#lastIssued, timestamp);
    const { wallMs } = this.#options;
    const behindMs = Math.ceil((timestamp.wallMs - wallMs()) / roundMs) * roundMs;
    this.#behindMs = Math.max(this.#behindMs, behindMs);
  }

  /** A hybrid clock of a single process: it never goes back and never repeats a reading. */
  #issue(): Timestamp {
    const now = { wallMs: this.#options.wallMs() + this.#behindMs, logical: 0 };
    this.#lastIssued = laterOf(now, successor(this.#lastIssued));
    return this.#lastIssued;
  }
}
