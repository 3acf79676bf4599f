// One established connection between two programs: its two ends, the faults between them, and the messages
// that the programs have exchanged.

import type { Random } from '../../core/model/random.ts';
import { type Direction, FaultyConnection } from '../../foundation/faults/proxy/connection.ts';
import type { Piece, StreamRule } from '../../foundation/faults/proxy/stream.ts';
import { Conversation } from '../../verification/protocols/conversation.ts';
import type { Message } from '../../verification/protocols/message.ts';
import { originHere } from '../guest/origins.ts';
import type { Scheduler } from '../guest/scheduler.ts';
import type { Address } from './address.ts';
import { ConnectionEnd, type EndCode } from './connection-end.ts';
import type { NetworkObserver } from './observer.ts';
import { SilenceTimer } from './silence.ts';

/** One side of a connection. */
export interface Party {
  /** The name of its host. */
  readonly host: string;
  readonly address: Address;
  readonly observer: NetworkObserver;
}

interface ConnectionOptions {
  readonly name: string;
  readonly caller: Party;
  readonly callee: Party;
  readonly showsCallee: boolean;
  readonly scheduler: Scheduler;
  readonly random: Random;
  /** May be called more than once. */
  readonly onClosed: () => void;
}

interface InFlight {
  readonly message: Message;
  /** The stream offset at which the message ends. */
  readonly untilByte: number;
  readonly sentMs: number;
}

const opposite = { requests: 'responses', responses: 'requests' } as const;
const noBytes = Buffer.alloc(0);

export class Connection {
  /** For example, `api#2` is the second connection that `api` has opened to the callee. */
  readonly name: string;
  /** The host that connected, and the host that accepted. */
  readonly hosts: readonly [string, string];
  /** The two ends, by the direction in which each one sends. */
  readonly ends: Readonly<Record<Direction, ConnectionEnd>>;
  wasRefused = false;
  injectedStatus: number | null = null;
  readonly #options: ConnectionOptions;
  readonly #streams: FaultyConnection;
  readonly #conversation: Conversation;
  readonly #faults = new Map<StreamRule, Direction>();
  readonly #silences: Readonly<Record<Direction, SilenceTimer>>;
  /** The rule that makes the connection half-open after one side has lost power. */
  #powerCut: StreamRule | null = null;
  #linkRules: readonly StreamRule[] = [];
  /** The messages that their receiver has not read yet. */
  readonly #inFlight: Record<Direction, InFlight[]> = { requests: [], responses: [] };
  readonly #sentBytes = { requests: 0, responses: 0 };

  constructor(options: ConnectionOptions) {
    const { caller, callee, scheduler, random } = options;
    this.#options = options;
    this.name = options.name;
    this.hosts = [caller.host, callee.host];
    this.#conversation = new Conversation(
      {
        requests: `${callee.host}:${callee.address.port}`,
        responses: caller.host,
      },
      this.name,
      options.showsCallee ? callee.host : '',
    );
    this.ends = { requests: this.#createEnd('requests'), responses: this.#createEnd('responses') };
    const { requests, responses } = this.ends;
    this.#silences = {
      requests: new SilenceTimer(scheduler, requests, responses),
      responses: new SilenceTimer(scheduler, responses, requests),
    };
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

  /** The oldest request to which the callee has not responded, even if the caller has given up. */
  get requestInProgress(): Message | undefined {
    return this.#conversation.unanswered[0];
  }

  /** A turn of a server can span several pipelined requests, so all that are in progress get the mark. */
  markRequests(effect: NonNullable<Message['effect']>): void {
    for (const request of this.#conversation.unanswered)
      if (request.effect !== 'committed') request.effect = effect;
  }

  /** When the SQL transaction began in which this connection is idle, if it is. */
  get transactionSinceMs(): number | null {
    return this.#conversation.transactionSinceMs;
  }

  setLinkRules(rules: readonly StreamRule[]): void {
    this.#linkRules = rules;
    this.wasRefused ||= rules.some(({ isBroken }) => isBroken);
    this.#applyRules();
  }

  /**
   * Cuts the power of `host`. The other side notices only when the host is back and receives its data or
   * keep-alive probe.
   */
  cutPower(host: string, durationMs: number): void {
    const survivor = host === this.hosts[0] ? 'responses' : 'requests';
    const { probeInMs } = this.#silences[survivor];
    this.#powerCut = { isHalfOpen: true };
    this.#inject(survivor, this.#powerCut, durationMs);
    if (probeInMs !== null)
      this.#options.scheduler.after(probeInMs, () => this.#streams.push(survivor, noBytes));
  }

  heal(): void {
    this.#faults.clear();
    this.#applyRules();
  }

  get #awaited(): readonly Message[] {
    const unread = this.#inFlight.responses.map(({ message }) => message);
    return [...unread.filter(({ role }) => role === 'response'), ...this.#conversation.unanswered];
  }

  /** Applies a fault to this connection only. */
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
    // Keep-alive probes go unanswered only during a split or a power cut. A fault that hits a single message
    // behaves like a faulty proxy, and a proxy would still answer the probes.
    const isSilent =
      this.#linkRules.some(({ isCut }) => isCut) ||
      (this.#powerCut !== null && this.#faults.has(this.#powerCut));
    this.#silences.requests.setSilent(isSilent);
    this.#silences.responses.setSilent(isSilent);
  }

  #send(direction: Direction, piece: Piece): void {
    this.#streams.push(direction, piece);
    this.#silences.requests.onTraffic();
    this.#silences.responses.onTraffic();
  }

  #createEnd(direction: Direction): ConnectionEnd {
    const { caller, callee, scheduler, onClosed } = this.#options;
    const [self, other] = direction === 'requests' ? [caller, callee] : [callee, caller];
    return new ConnectionEnd({
      local: self.address,
      remote: other.address,
      beforeWrite: (bytes) => this.#beforeWrite(direction, bytes, self.observer),
      send: (piece) => {
        if (typeof piece === 'string') self.observer.onClose(this);
        this.#send(direction, piece);
      },
      sendLater: (piece) => void scheduler.after(0, () => this.#streams.push(direction, piece)),
      onRead: (totalBytes) => this.#onRead(opposite[direction], totalBytes, self.observer),
      onEndSeen: (code) => this.#onEndSeen(direction, code, self.observer),
      onKeepAliveSet: () => this.#silences[direction].restart(),
      onClosed: () => {
        this.#silences[direction].restart();
        if (this.ends.requests.isOver && this.ends.responses.isOver) onClosed();
      },
    });
  }

  #beforeWrite(direction: Direction, bytes: Buffer, observer: NetworkObserver): void {
    const write = { direction, bytes, atMs: this.#options.scheduler.nowMs, originOf: originHere };
    const messages = this.#conversation.messagesIn(write);
    this.#noteInFlight(direction, messages, bytes.length);
    const [first, ...rest] = messages;
    if (first === undefined || this.ends[direction].isOver) return;
    observer.beforeSend({
      connection: this,
      hosts: this.hosts,
      direction,
      messages: [first, ...rest],
      bytes: bytes.length,
      inject: (rule, durationMs) => this.#inject(direction, rule, durationMs),
    });
  }

  #noteInFlight(direction: Direction, messages: readonly Message[], bytes: number): void {
    const startByte = this.#sentBytes[direction];
    const sentMs = this.#options.scheduler.nowMs;
    let offset = 0;
    for (const message of messages) {
      offset = message.bytes === undefined ? bytes : offset + message.bytes;
      this.#inFlight[direction].push({ message, untilByte: startByte + offset, sentMs });
    }
    this.#sentBytes[direction] += bytes;
  }

  #onRead(direction: Direction, totalBytes: number, reader: NetworkObserver): void {
    const inFlight = this.#inFlight[direction];
    const sender = this.hosts[direction === 'requests' ? 0 : 1];
    const unreadAt = inFlight.findIndex(({ untilByte }) => untilByte > totalBytes);
    for (const { message, sentMs } of inFlight.splice(0, unreadAt < 0 ? inFlight.length : unreadAt))
      reader.onReceive(message, this.#options.scheduler.nowMs - sentMs, sender, this);
    this.#streams.onDrain(direction);
  }

  /**
   * Reports the end of the connection. An orderly close counts as a failure only if a request is left
   * without a response.
   */
  #onEndSeen(direction: Direction, code: EndCode, observer: NetworkObserver): void {
    const request = direction === 'requests' ? (this.#awaited[0] ?? null) : null;
    const peer = this.#conversation.receivers[direction];
    observer.onEnd(this, direction);
    if (code !== 'EOF' || request !== null)
      observer.onFailure({ during: 'connection', peer, code }, request);
  }
}
