// One established connection between two programs: its two ends, the faults between them, and what the
// programs have said to each other.

import type { Random } from '../../core/model/random.ts';
import { type Direction, FaultyConnection } from '../../database/faults/streams/connection.ts';
import type { StreamRule } from '../../database/faults/streams/stream.ts';
import { originHere } from '../runtime/origins.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import { ConnectionEnd, type EndCode } from './connection-end.ts';
import type { Address } from './address.ts';
import type { NetworkObserver } from './observer.ts';
import { Conversation } from './protocols/conversation.ts';
import type { Message } from './protocols/message.ts';

/** One side of a connection. */
export interface Party {
  /** The name of its host. */
  readonly host: string;
  readonly address: Address;
  readonly observer: NetworkObserver;
}

interface ConnectionOptions {
  readonly caller: Party;
  readonly callee: Party;
  readonly scheduler: Scheduler;
  readonly random: Random;
  /** May be called more than once. */
  readonly onClosed: () => void;
}

const opposite = { requests: 'responses', responses: 'requests' } as const;
const noBytes = Buffer.alloc(0);

export class Connection {
  /** The caller, and the callee. */
  readonly hosts: readonly [string, string];
  /** By the direction in which each one sends. */
  readonly ends: Readonly<Record<Direction, ConnectionEnd>>;
  readonly #options: ConnectionOptions;
  readonly #streams: FaultyConnection;
  readonly #conversation: Conversation;
  readonly #faults = new Map<StreamRule, Direction>();
  #linkRules: readonly StreamRule[] = [];
  /** Responses that the caller has not read yet, with their position in the stream. */
  readonly #inFlight: { readonly message: Message; readonly untilByte: number }[] = [];
  #responseBytes = 0;

  constructor(options: ConnectionOptions) {
    const { caller, callee, scheduler, random } = options;
    this.#options = options;
    this.hosts = [caller.host, callee.host];
    this.#conversation = new Conversation({
      requests: `${callee.host}:${callee.address.port}`,
      responses: caller.host,
    });
    this.ends = { requests: this.#createEnd('requests'), responses: this.#createEnd('responses') };
    const clock = {
      monotonicMs: () => scheduler.nowMs,
      after: (ms: number, callback: () => void) => scheduler.after(Math.ceil(ms), callback),
    };
    // The handshake is already complete.
    const accepted = Object.assign(this.ends.responses, { open: () => undefined });
    this.#streams = new FaultyConnection(this.ends.requests, accepted, { clock, random });
  }

  /** The requests whose response the caller is still waiting for. */
  get unanswered(): readonly Message[] {
    if (this.ends.requests.isOver) return [];
    return this.#awaited;
  }

  setLinkRules(rules: readonly StreamRule[]): void {
    this.#linkRules = rules;
    this.#applyRules();
  }

  /** The other side finds out only when the host is back and gets bytes or a keep-alive probe from it. */
  cutPower(host: string, durationMs: number): void {
    const survivor = host === this.hosts[0] ? 'responses' : 'requests';
    const { keepAliveMs } = this.ends[survivor];
    this.#inject(survivor, { isHalfOpen: true }, durationMs);
    if (keepAliveMs !== null)
      this.#options.scheduler.after(keepAliveMs, () => this.#streams.push(survivor, noBytes));
  }

  heal(): void {
    this.#faults.clear();
    this.#applyRules();
  }

  get #awaited(): readonly Message[] {
    return [...this.#inFlight.map(({ message }) => message), ...this.#conversation.unanswered];
  }

  /** A fault of this connection alone. */
  #inject(direction: Direction, rule: StreamRule, durationMs: number): void {
    this.#faults.set(rule, direction);
    this.#applyRules();
    if (Number.isFinite(durationMs))
      this.#options.scheduler.after(durationMs, () => {
        if (this.#faults.delete(rule)) this.#applyRules();
      });
  }

  #applyRules(): void {
    const rulesOf = (direction: Direction) => [
      ...this.#linkRules,
      ...[...this.#faults].filter(([, hit]) => hit === direction).map(([rule]) => rule),
    ];
    this.#streams.apply({ requests: rulesOf('requests'), responses: rulesOf('responses') });
  }

  #createEnd(direction: Direction): ConnectionEnd {
    const { caller, callee, scheduler, onClosed } = this.#options;
    const [self, other] = direction === 'requests' ? [caller, callee] : [callee, caller];
    return new ConnectionEnd({
      local: self.address,
      remote: other.address,
      beforeWrite: (bytes) => this.#beforeWrite(direction, bytes, self.observer),
      send: (piece) => this.#streams.push(direction, piece),
      sendLater: (piece) => void scheduler.after(0, () => this.#streams.push(direction, piece)),
      onRead: (totalBytes) => {
        while (direction === 'requests' && (this.#inFlight[0]?.untilByte ?? Infinity) <= totalBytes)
          for (const { message } of this.#inFlight.splice(0, 1)) self.observer.onResponse(message);
        this.#streams.onDrain(opposite[direction]);
      },
      onEndSeen: (code) => this.#onEndSeen(direction, code, self.observer),
      onClosed: () => {
        if (this.ends.requests.isOver && this.ends.responses.isOver) onClosed();
      },
    });
  }

  #beforeWrite(direction: Direction, bytes: Buffer, observer: NetworkObserver): void {
    const write = { direction, bytes, atMs: this.#options.scheduler.nowMs, originOf: originHere };
    const messages = this.#conversation.messagesIn(write);
    if (direction === 'responses') this.#noteResponses(messages, bytes.length);
    const [first, ...rest] = messages;
    if (first === undefined || this.ends[direction].isOver) return;
    observer.beforeSend({
      hosts: this.hosts,
      direction,
      messages: [first, ...rest],
      bytes: bytes.length,
      inject: (rule, durationMs) => this.#inject(direction, rule, durationMs),
    });
  }

  #noteResponses(messages: readonly Message[], bytes: number): void {
    let untilByte = this.#responseBytes;
    this.#responseBytes += bytes;
    for (const message of messages) {
      untilByte += message.bytes ?? bytes;
      if (message.role === 'response') this.#inFlight.push({ message, untilByte });
    }
  }

  /** An orderly close is worth a step only if it leaves a request without its response. */
  #onEndSeen(direction: Direction, code: EndCode, observer: NetworkObserver): void {
    const request = direction === 'requests' ? (this.#awaited[0] ?? null) : null;
    const peer = this.#conversation.receivers[direction];
    if (code !== 'EOF' || request !== null)
      observer.onFailure({ during: 'connection', peer, code }, request);
  }
}
