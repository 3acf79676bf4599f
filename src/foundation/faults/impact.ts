// Describes the impact of an active fault for the user, and rates it: whether a cluster can become ready
// while the fault lasts, and whether the fault can be the cause of an error.

import { timeOf } from '../units.ts';
import { offsetOf } from './description.ts';
import { type Corruption, isStreamEffect, type OnLinks } from './fault.ts';
import type { LiveEffect } from './kinds.ts';

const forever = Number.POSITIVE_INFINITY;
/** With this delay or more, a round trip takes most of the shortest election timeout. */
export const harmfulDelayMs = 100;
/** With this delay or more, elections and requests with the default timeout fail. */
const severeDelayMs = 1000;
const severeLoss = 0.5;

/** How long the fault can hold up a message, a request or a write. Infinite if it can lose or refuse one. */
export function delayOf(effect: LiveEffect): number {
  if (isStreamEffect(effect)) return forever;
  switch (effect.kind) {
    case 'dup':
    case 'skew':
      return 0;
    case 'slow':
      return effect.delayMs + effect.jitterMs;
    case 'reorder':
      return effect.windowMs;
    case 'disk-slow':
      return effect.delayMs;
    case 'clients':
      return effect.how === 'slow' ? effect.delayMs : forever;
    default:
      return forever;
  }
}

/** True if the fault may keep a cluster from getting ready. */
export function mayPreventReadiness(effect: LiveEffect): boolean {
  const hitsOnlyOperations = effect.kind === 'lose' && !isStreamEffect(effect);
  return !hitsOnlyOperations && delayOf(effect) >= harmfulDelayMs;
}

/** True if a part of the cluster does not work while the fault lasts, however healthy the nodes look. */
export function isSevere(effect: LiveEffect): boolean {
  switch (effect.kind) {
    case 'lose':
      return false;
    case 'flaky':
      return effect.share >= severeLoss;
    case 'slow':
    case 'disk-slow':
      return effect.delayMs >= severeDelayMs;
    case 'clients':
      return effect.how !== 'slow' || effect.delayMs >= severeDelayMs;
    case 'corrupt':
      return effect.how === 'silent' || effect.how === 'bad-signature';
    default:
      return delayOf(effect) >= severeDelayMs;
  }
}

export const corruptActions: Readonly<Record<Corruption, string>> = {
  'wrong-value': 'answers clients with wrong values',
  equivocate: 'sends wrong values to every second node while it leads',
  silent: 'sends nothing, but still receives',
  replay: 'repeats old messages to other nodes',
  'bad-signature': 'sends other nodes only messages that they drop',
};

/** For example `node1 cannot reach the other nodes`. */
export function describeImpact(effect: LiveEffect): string {
  switch (effect.kind) {
    case 'partition':
      return describeSplit(effect);
    case 'isolate':
      return `${effect.node} cannot reach the other nodes`;
    case 'slow':
      return `messages ${describeLinks(effect)} arrive late`;
    case 'flaky':
      return `${effect.share === 1 ? 'all' : 'some'} messages ${describeLinks(effect)} are lost`;
    case 'dup':
      return `some messages ${describeLinks(effect)} arrive twice, which prevents nothing`;
    case 'reorder':
      return `some messages ${describeLinks(effect)} arrive out of order`;
    case 'drop':
      return `no ${effect.message} message ${describeLinks(effect)} arrives`;
    case 'clients':
      return describeClients(effect);
    case 'lose':
      return `matching requests ${effect.before ? 'are lost' : 'get no response'}`;
    case 'corrupt':
      return `${effect.node} ${corruptActions[effect.how]}`;
    case 'skew':
      return `the clock of ${effect.node} is wrong by ${offsetOf(effect.ms)}`;
    case 'disk-slow':
      return `each write of ${effect.node} takes ${timeOf(effect.delayMs)} longer`;
    case 'disk-full':
      return `${effect.node} cannot write, and exits as soon as it tries`;
  }
}

function describeSplit({ groups, oneWay }: Extract<LiveEffect, { kind: 'partition' }>): string {
  const first = groups[0]?.join(', ');
  if (oneWay) return `no message from ${first} reaches the other nodes`;
  if (groups.length === 1) return `${first} cannot reach the other nodes`;
  return 'nodes on different sides cannot reach each other';
}

function describeLinks({ from, to, oneWay }: OnLinks): string {
  const senders = from.join(', ');
  if (to.length === 0) return `${oneWay ? 'from' : 'to and from'} ${senders}`;
  const receivers = to.join(', ');
  return oneWay ? `from ${senders} to ${receivers}` : `between ${senders} and ${receivers}`;
}

function describeClients({ how, node }: Extract<LiveEffect, { kind: 'clients' }>): string {
  return {
    refuse: `clients cannot connect to ${node}`,
    reset: `the connections of clients to ${node} break`,
    ignore: `${node} does not see the requests of clients`,
    slow: `clients wait longer for ${node}`,
    lose: `clients get no responses from ${node}`,
    'half-open': `clients do not notice that their connections to ${node} are closed`,
    readonly: `the open connections to ${node} cannot write`,
  }[how];
}
