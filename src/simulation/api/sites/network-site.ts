// Turns what one process does on the network into steps and injection points, and plays the faults of its
// connections.

import { assertNever } from '../../../core/model/assert.ts';
import type { StreamRule } from '../../../database/faults/streams/stream.ts';
import type { CallFault, ConnectionEffect } from '../../../verification/faults/planned-fault.ts';
import type { Network } from '../../network/network.ts';
import type { NetworkFailure, NetworkObserver, Send } from '../../network/observer.ts';
import { handshake, type Message } from '../../network/protocols/message.ts';
import { outside } from '../../runtime/guest.ts';
import { originHere } from '../../runtime/origins.ts';
import type { FaultName } from '../types.ts';
import type { SiteContext } from './site.ts';

const linkKinds: readonly FaultName[] = ['refuse', 'split', 'slow'];
const messageKinds: readonly FaultName[] = ['lose', 'delay', 'reset', 'half-open'];
/** More than the latency of the network. */
const transitMs = 10;

export class NetworkSite implements NetworkObserver {
  readonly onListen: () => void;
  readonly #context: SiteContext;
  readonly #network: Network;
  readonly #host: string;

  constructor(context: SiteContext, network: Network, host: string, onListen: () => void) {
    this.onListen = onListen;
    this.#context = context;
    this.#network = network;
    this.#host = host;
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

  beforeSend(send: Send): void {
    const context = this.#context;
    const { hosts, messages, bytes } = send;
    const [message] = messages;
    context.guest.noteUse('call');
    for (const { ttlMs = 0 } of messages) context.noteDuration(ttlMs);
    // Nothing gets lost within one host.
    const isLocal = hosts[0] === hosts[1];
    const faults = context.reach({
      name: nameOf(message),
      kinds: [
        ...(isLocal ? [] : [...messageKinds, ...linkKinds]),
        ...(bytes > 1 ? ['slice' as const] : []),
      ],
      site: { kind: 'send', bytes },
    });
    const hit = (fault: CallFault): void => {
      if (fault.effect.kind === 'connection') this.#hitConnection(fault, fault.effect, send);
      else context.hitProcess(fault, { message }, originHere());
    };
    for (const fault of faults) if (fault.trigger.when === 'before') hit(fault);
    if (!context.guest.isAlive) return;
    for (const each of messages) if (each.role !== 'response') this.#recordMessage(each);
    // In an event of its own, because the program has not left its call yet.
    for (const fault of faults)
      if (fault.trigger.when === 'after') {
        const location = originHere();
        context.guest.after(0, () => context.hitProcess(fault, { message }, location));
      }
  }

  onReceive(message: Message, afterMs: number): void {
    if (message.role === 'response') this.#recordMessage(message);
    else if (afterMs > 2 * transitMs)
      this.#context.record({ kind: 'late-message', message, afterMs });
  }

  onFailure(failure: NetworkFailure, request: Message | null): void {
    if (request !== null && request.name !== handshake) this.#context.onOperation(failure);
    this.#context.record({ kind: 'network-failure', failure, request }, request?.origin ?? null);
  }

  #recordMessage(message: Message): void {
    // A client that only connects has tested nothing.
    if (message.role !== 'request' && message.name !== handshake) this.#context.onOperation(null);
    this.#context.record({ kind: 'message', message }, message.origin);
  }

  #hitConnection(fault: CallFault, effect: ConnectionEffect, send: Send): void {
    const { hosts, bytes } = send;
    const { message, seen } = victimOf(effect, send);
    // What happens to a response is told as a step of the program that waits for it.
    const name = message.role === 'response' ? hosts[0] : this.#host;
    const durationMs = durationOf(effect, bytes) ?? fault.durationMs;
    this.#context.onFault(effect.how, Number.isFinite(durationMs) ? durationMs : 0);
    const event = {
      kind: 'program-fault',
      fault: { ...fault, effect: seen },
      site: { message },
    } as const;
    this.#context.record(event, message.origin, name);
    outside(() => {
      if (linkKinds.includes(effect.how)) this.#network.inject(hosts, ruleOf(effect), durationMs);
      else send.inject(ruleOf(effect), durationMs);
    });
  }
}

function nameOf({ role, name, peer }: Message): string {
  return role === 'response' ? `response to ${name}` : `${name} to ${peer}`;
}

/** The message of a write that the fault hits first, and the fault as it looks for that message. */
function victimOf(effect: ConnectionEffect, { messages, bytes }: Send) {
  let afterBytes = effect.how === 'reset' ? effect.afterBytes : 0;
  for (const message of effect.how === 'reset' ? messages : []) {
    if (afterBytes < (message.bytes ?? bytes)) return { message, seen: { ...effect, afterBytes } };
    afterBytes -= message.bytes ?? bytes;
  }
  return { message: messages[0], seen: effect };
}

/** Of faults that last as long as their message. */
function durationOf(effect: ConnectionEffect, bytes: number): number | null {
  if (effect.how === 'slice') return Math.ceil(bytes / effect.sliceBytes) + transitMs;
  return effect.how === 'reset' ? Number.POSITIVE_INFINITY : null;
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
    case 'refuse':
      return { isBroken: true };
    case 'slow':
      return { delayMs: effect.delayMs };
    default:
      return assertNever(effect);
  }
}
