// The sentences for the steps of a program on the network. A trace has the names of messages but not their
// ids and values, which packages often take from a counter or a pool that outlives a run.

import { timeOf } from '../../foundation/units.ts';
import type { CallFault, ConnectionEffect } from '../faults/planned-fault.ts';
import { excerptOf, type Message } from '../protocols/message.ts';
import { formatBytes } from './file-operation.ts';
import type { LostWrites, NetworkFailure, NetworkSite, Purpose } from './steps.ts';

export function formatMessage(message: Message, purpose: Purpose): string {
  const text = textOf(message, purpose);
  const result = purpose === 'trace' ? (message.error?.code ?? 'response') : message.result;
  if (message.role === 'response') return `${text} → ${result}`;
  return message.role === 'request' ? text : `sends ${text} to ${receiverOf(message, purpose)}`;
}

function receiverOf(message: Message, purpose: Purpose): string {
  const connection = purpose === 'trace' ? message.connection : shownConnection(message);
  return connection?.startsWith(`${message.peer}#`) ? connection : message.peer;
}

/** Returns the name of the message's connection, if a reader needs it to tell connections apart. */
export function shownConnection({ connection, laterConnection }: Message): string | undefined {
  return connection ?? laterConnection;
}

export function formatLockWait(message: Message, holder: string, purpose: Purpose): string {
  return `${textOf(message, purpose)} waits for the lock of ${holder}`;
}

export function formatBackendFault(
  how: 'terminate' | 'slow-commit',
  { trigger, durationMs }: CallFault,
  message: Message,
  purpose: Purpose,
): string {
  const text = textOf(message, purpose);
  const place = trigger.point.includes(': middle of ') ? 'mid-statement' : 'before the commit';
  if (how === 'slow-commit') return `${text} → paused for ${timeOf(durationMs)} ${place}`;
  return `its backend is terminated ${trigger.when} \`${text}\``;
}

const lostKeysShown = 8;

export function formatLostWrites({ keys, sinceMs }: LostWrites, purpose: Purpose): string {
  if (purpose === 'trace') return 'loses writes';
  const shown = keys.slice(0, lostKeysShown).map((key) => excerptOf(key, 60));
  const more = keys.length > shown.length ? ` and ${keys.length - shown.length} more keys` : '';
  const which = sinceMs === 0 ? 'its latest write' : `its writes of the last ${timeOf(sinceMs)}`;
  return `loses ${which}, to ${shown.join(', ')}${more}`;
}

export function formatNetworkFailure(
  { during, peer, code, boundTo }: NetworkFailure,
  request: Message | null,
  purpose: Purpose,
): string {
  const why = boundTo === undefined ? '' : `, because it listens only on ${boundTo}`;
  if (during === 'lookup') return `look up ${peer} → ${code}`;
  if (during === 'connect') return `connect to ${peer} → ${code}${why}`;
  const what = request === null ? `connection to ${peer}` : textOf(request, purpose);
  return `${what} → ${code === 'EOF' ? 'connection closed' : code}`;
}

/** Describes a message or connection attempt as a noun phrase. */
export function formatNetworkSite(site: NetworkSite, purpose: Purpose): string {
  if ('peer' in site) return `\`connect to ${site.peer}\``;
  const text = `\`${textOf(site.message, purpose)}\``;
  return site.message.role === 'response' ? `the response to ${text}` : text;
}

export function formatConnectionFault(
  effect: ConnectionEffect,
  durationMs: number,
  site: NetworkSite,
  purpose: Purpose,
): string {
  const isConnect = 'peer' in site;
  const text = isConnect ? `connect to ${site.peer}` : textOf(site.message, purpose);
  const part = isConnect || site.message.role === 'data' ? '' : `${site.message.role} `;
  return `${text} → ${effectOf(effect, part, timeOf(durationMs), isConnect)}`;
}

function effectOf(
  effect: ConnectionEffect,
  part: string,
  time: string,
  isConnect: boolean,
): string {
  switch (effect.how) {
    case 'lose':
      return `${part}lost, then silence for ${time}`;
    case 'half-open':
      return `${part}lost, connection half-open for ${time}`;
    case 'reset':
      if (effect.afterBytes === 0)
        return `${part}lost, connection ${effect.isOrderly ? 'closed' : 'reset'}`;
      return `${part}cut off after ${formatBytes(effect.afterBytes)}`;
    case 'slice':
      return `${part}sliced into pieces of ${formatBytes(effect.sliceBytes)}`;
    case 'delay':
      return `${part}delayed by ${time}`;
    case 'refuse':
      return `${isConnect ? '' : `${part}lost, `}connections refused for up to ${time}`;
    case 'http-error':
      return `the host will respond with ${effect.status}`;
    case 'split':
      return `network split for ${time}`;
    case 'slow':
      return `latency of ${timeOf(effect.delayMs)} for ${time}`;
  }
}

function textOf({ name, text }: Message, purpose: Purpose): string {
  return purpose === 'trace' ? name : text;
}
