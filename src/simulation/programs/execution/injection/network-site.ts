// Turns what one process does on the network into steps and injection points, and injects the faults of its
// connections.

import { assertNever } from '../../../../core/model/assert.ts';
import type { Direction } from '../../../../foundation/faults/proxy/connection.ts';
import type { StreamRule } from '../../../../foundation/faults/proxy/stream.ts';
import type { CallFault, ConnectionEffect } from '../../../../verification/faults/planned-fault.ts';
import { isServerError } from '../../../../verification/protocols/http.ts';
import { handshake, type Message } from '../../../../verification/protocols/message.ts';
import type { NetworkFailure } from '../../../../verification/trace/steps.ts';
import { outside } from '../../../guest/guest.ts';
import { originHere } from '../../../guest/origins.ts';
import type { Network } from '../../../network/network.ts';
import type {
  ConnectResult,
  NetworkObserver,
  ObservedConnection,
  Send,
} from '../../../network/observer.ts';
import { pointWeights } from '../../../search/tuning.ts';
import type { FaultName } from '../../types.ts';
import type { Recovery } from '../recovery.ts';
import { findService } from '../services/services.ts';
import type { SiteContext } from './site.ts';

const linkKinds: readonly FaultName[] = ['refuse', 'split', 'slow'];
const messageKinds: readonly FaultName[] = ['lose', 'delay', 'reset', 'half-open'];
/** An upper bound on the latency of the network. */
const transitMs = 10;

const breakingKinds: readonly FaultName[] = ['lose', 'reset', 'half-open'];

interface NetworkSiteOptions {
  readonly network: Network;
  readonly host: string;
  readonly recovery: Recovery;
  readonly onListen: NetworkObserver['onListen'];
  readonly onRequest: (sender: string) => void;
  readonly onOpen: (target: string) => void;
  /** Called when the process responds to an HTTP request with a status of 500 or above. */
  readonly onServerError: (status: number) => void;
  /** Why another program has stopped listening, if it has done so because of a fault. */
  readonly shutdownOf: (program: string) => FaultName | null;
}

export class NetworkSite implements NetworkObserver {
  readonly onListen: NetworkObserver['onListen'];
  readonly #context: SiteContext;
  readonly #options: NetworkSiteOptions;
  readonly #network: Network;
  readonly #host: string;

  constructor(context: SiteContext, options: NetworkSiteOptions) {
    this.onListen = options.onListen;
    this.#context = context;
    this.#options = options;
    this.#network = options.network;
    this.#host = options.host;
  }

  onOpen(target: string, isByFetch: boolean): void {
    this.#options.onOpen(target);
    this.#context.excuses.onOpenConnection(isByFetch);
  }

  beforeConnect(peer: string, callee: string): void {
    const context = this.#context;
    const kinds = callee === this.#host ? [] : linkKinds;
    for (const fault of context.reach({
      name: `connect to ${peer}`,
      kinds,
      site: { kind: 'connect' },
    })) {
      const { effect, durationMs } = fault;
      if (effect.kind !== 'connection') context.hitProcess(fault, { peer }, originHere());
      else {
        context.onFault(effect.how, durationMs);
        context.record({ kind: 'program-fault', fault, site: { peer } }, originHere());
        this.#network.inject([this.#host, callee], ruleOf(effect), durationMs);
      }
    }
  }

  onConnectDelayed(ms: number): void {
    const { history } = this.#context;
    history.addDelay(history.latestOutage ?? 'split', this.#host, ms);
  }

  afterConnect(callee: string, port: number | string, result: ConnectResult): void {
    const { history, excuses } = this.#context;
    const { recovery, shutdownOf } = this.#options;
    if (result === 'connected') {
      excuses.onConnected(callee);
      return;
    }
    const fault = result === 'injected' ? history.latestOutage : shutdownOf(callee);
    const mayBeDown = callee !== this.#host && typeof port === 'number';
    const closed = mayBeDown ? recovery.explainRefusal(callee, port) : null;
    excuses.onConnectionFailure(fault ? { fault, resource: callee, isOwnRequest: true } : closed);
  }

  /** If a fault made this process close the connection, that fault also explains errors at the other end. */
  onClose(connection: ObservedConnection): void {
    const { history, excuses } = this.#context;
    const cause = excuses.events.current ?? excuses.shutdown;
    if (cause !== null) history.markBroken([connection], cause.fault);
  }

  onEnd(connection: ObservedConnection, direction: Direction): void {
    const { history, excuses } = this.#context;
    const fault = history.faultThatBroke(connection);
    const isOwnRequest = direction === 'requests';
    const resource = connection.hosts[isOwnRequest ? 1 : 0];
    excuses.onConnectionFailure(fault && { fault, resource, isOwnRequest });
  }

  beforeSend(send: Send): void {
    const context = this.#context;
    const { hosts, messages, bytes } = send;
    const [message] = messages;
    context.guest.noteUse('call');
    context.excuses.events.onRecovery(hosts[send.direction === 'requests' ? 1 : 0]);
    if (message.role === 'response' && isServerError(message))
      this.#options.onServerError(Number(message.result));
    for (const { ttlMs = 0 } of messages) context.noteDuration(ttlMs);
    // Messages within one host are never lost.
    const isLocal = hosts[0] === hosts[1];
    const faults = context.reach({
      name: nameOf(message, message.name),
      group: nameOf(message, message.route ?? message.name),
      isWrite: !message.isRead && message.name !== handshake,
      kinds: [
        ...(isLocal ? [] : [...messageKinds, ...linkKinds]),
        ...(message.role === 'request' && this.#network.hostNamed(hosts[1])?.isOutside
          ? ['http-error' as const]
          : []),
        ...(bytes > 1 ? ['slice' as const] : []),
      ],
      site: { kind: 'send', bytes, message, caller: hosts[0] },
      weight: message.confirmsCommit ? pointWeights.commit : 1,
    });
    const hit = (fault: CallFault): void => {
      if (fault.effect.kind === 'connection') this.#hitConnection(fault, fault.effect, send);
      else context.hitProcess(fault, { message }, originHere());
    };
    for (const fault of faults) if (fault.trigger.when === 'before') hit(fault);
    if (!context.guest.isAlive) return;
    for (const each of messages) if (each.role !== 'response') this.#recordMessage(each);
    // Inject in a separate event, because the program is still inside its call.
    for (const fault of faults)
      if (fault.trigger.when === 'after') {
        const location = originHere();
        context.guest.after(0, () => context.hitProcess(fault, { message }, location));
      }
  }

  onReceive(
    message: Message,
    afterMs: number,
    sender: string,
    connection: ObservedConnection,
  ): void {
    const { history, excuses } = this.#context;
    const isInjected = connection.injectedStatus !== null && message.role === 'response';
    const fault = isInjected
      ? 'http-error'
      : (findService(sender)?.explainError(message, connection, history) ?? null);
    if (fault !== null && message.error?.isFatal) history.markBroken([connection], fault);
    excuses.events.onCommunication();
    if (fault === null) excuses.events.onResponse(sender);
    else excuses.events.onFailure({ fault, resource: sender, isOwnRequest: true });
    if (message.role === 'response') {
      this.#recordMessage(message);
      return;
    }
    this.#options.onRequest(sender);
    if (afterMs > 2 * transitMs) this.#context.record({ kind: 'late-message', message, afterMs });
  }

  onFailure(failure: NetworkFailure, request: Message | null): void {
    if (request !== null && request.name !== handshake) this.#context.onOperation(failure);
    this.#context.record({ kind: 'network-failure', failure, request }, request?.origin ?? null);
  }

  #recordMessage(message: Message): void {
    // Handshakes do not count as operations, because a client that only connects has tested nothing.
    if (message.role !== 'request' && message.name !== handshake) this.#context.onOperation(null);
    this.#context.record({ kind: 'message', message }, message.origin);
  }

  #hitConnection(fault: CallFault, effect: ConnectionEffect, send: Send): void {
    const { hosts, bytes } = send;
    const { message, seen } = victimOf(effect, send);
    // Choose the program under whose name the fault is shown: the one that waits for the message if it is a
    // response, and otherwise the sender.
    const name = message.role === 'response' ? hosts[0] : this.#host;
    const durationMs = durationOf(effect, bytes) ?? fault.durationMs;
    const finiteMs = Number.isFinite(durationMs) ? durationMs : 0;
    this.#context.onFault(effect.how, finiteMs, delayOf(effect, finiteMs));
    if (breakingKinds.includes(effect.how))
      this.#context.history.markBroken([send.connection], effect.how);
    const event = {
      kind: 'program-fault',
      fault: { ...fault, effect: seen },
      site: { message },
    } as const;
    this.#context.record(event, message.origin, name);
    outside(() => {
      if (effect.how === 'http-error') send.connection.injectedStatus = effect.status;
      else if (linkKinds.includes(effect.how))
        this.#network.inject(hosts, ruleOf(effect), durationMs);
      else send.inject(ruleOf(effect), durationMs);
    });
  }
}

function nameOf({ role, peer }: Message, name: string): string {
  return role === 'response' ? `response to ${name}` : `${name} to ${peer}`;
}

/** Returns the first message of the write that the fault hits, and the fault relative to that message. */
function victimOf(effect: ConnectionEffect, { messages, bytes }: Send) {
  let afterBytes = effect.how === 'reset' ? effect.afterBytes : 0;
  for (const message of effect.how === 'reset' ? messages : []) {
    if (afterBytes < (message.bytes ?? bytes)) return { message, seen: { ...effect, afterBytes } };
    afterBytes -= message.bytes ?? bytes;
  }
  return { message: messages[0], seen: effect };
}

/** Returns the duration of a fault that is determined by its message, or null for other faults. */
function durationOf(effect: ConnectionEffect, bytes: number): number | null {
  if (effect.how === 'slice') return Math.ceil(bytes / effect.sliceBytes) + transitMs;
  if (effect.how === 'http-error') return 0;
  return effect.how === 'reset' ? Number.POSITIVE_INFINITY : null;
}

/** For how long a fault of this duration can keep a message from arriving. */
function delayOf(effect: ConnectionEffect, durationMs: number): number {
  if (effect.how === 'slice') return durationMs - transitMs - 1;
  // Data that is sent just before a `slow` fault ends is still delayed.
  return effect.how === 'slow' ? durationMs + effect.delayMs : durationMs;
}

function ruleOf(effect: ConnectionEffect): StreamRule {
  switch (effect.how) {
    case 'lose':
      return { limit: { bytes: 0, action: 'discard' } };
    case 'reset':
      return { limit: { bytes: effect.afterBytes, action: 'reset' } };
    case 'slice':
      return { sliceBytes: effect.sliceBytes };
    case 'half-open':
      return { isHalfOpen: true };
    case 'delay':
    case 'split':
      return { isCut: true };
    case 'http-error':
      return {};
    case 'refuse':
      return { isBroken: true };
    case 'slow':
      return { delayMs: effect.delayMs };
    default:
      return assertNever(effect);
  }
}
