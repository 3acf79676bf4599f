// The sentence for each step of a simulated run. Its subject, a program or a node, is printed before it.

import { assertNever } from '../../core/model/assert.ts';
import type { BatchOperation, PutOptions } from '../../database/client/api.ts';
import { encodeValue } from '../../database/client/json-values.ts';
import { describeEffect, offsetOf } from '../../foundation/faults/description.ts';
import { exactDuration, timeOf } from '../../foundation/units.ts';
import { showOperation } from '../checkers/report.ts';
import type { MessageCause } from '../faults/nemesis.ts';
import type { CallFault, NodeEffect } from '../faults/planned-fault.ts';
import { formatBytes, formatFileOperation, formatLoss } from './file-operation.ts';
import {
  formatBackendFault,
  formatConnectionFault,
  formatLockWait,
  formatLostWrites,
  formatMessage,
  formatNetworkFailure,
  formatNetworkSite,
} from './format-network.ts';
import type {
  Call,
  CallResult,
  FaultSite,
  FileAccess,
  InterruptedEvent,
  ProgramEvent,
  Purpose,
  Value,
} from './steps.ts';

export function formatProgramEvent(event: ProgramEvent, purpose: Purpose = 'reader'): string {
  switch (event.kind) {
    case 'fault-start':
      if (event.interrupts)
        return `${formatEffect(event.effect)} ${formatMoment(event.interrupts, purpose)}`;
      return `${formatEffect(event.effect)}${event.cause ? `, ${formatCause(event.cause)}` : ''}`;
    case 'fault-end':
      return formatFaultEnd(event.effect);
    case 'program-fault':
      return formatProgramFault(event.fault, event.site, purpose);
    case 'crash':
      return event.isUnhandledError ? 'crashes, because nothing catches that error' : 'crashes';
    case 'shared-power-cut':
      return 'loses power too';
    case 'restart':
      return 'starts again';
    case 'signal':
      return `gets ${event.signal}`;
    case 'return':
      return 'returns';
    case 'heal':
      return 'all faults end';
    case 'advance':
      return `the time jumps by ${exactDuration(event.byMs)}`;
    case 'clock-reset':
      return `its clock jumps by ${offsetOf(event.byMs)} to the correct time`;
    case 'log':
      return `logs: ${withMessageFirst(event.line).replaceAll(/\n +at .*/g, '')}`;
    case 'call':
      return formatCall(event.call, event.result);
    case 'pending-call':
      return `still waits for \`${formatCall(event.call)}\``;
    case 'message':
      return formatMessage(event.message, purpose);
    case 'late-message':
      return `receives ${formatNetworkSite(event, purpose)} after ${timeOf(event.afterMs)}`;
    case 'network-failure':
      return formatNetworkFailure(event.failure, event.request, purpose);
    case 'lock-wait':
      return formatLockWait(event.message, event.holder, purpose);
    case 'file':
      return formatFileStep(event, event.errorCode, purpose);
    case 'data-loss':
      return purpose === 'trace'
        ? `loses data: ${event.loss.kind}`
        : formatLoss(event.loss, event.directory);
    case 'lost-writes':
      return formatLostWrites(event, purpose);
    case 'exit':
      return `exits with code ${event.code}`;
    case 'pending':
      return `still waits for ${formatNetworkSite(event.site, purpose)}`;
    case 'pending-program':
      return `still waits until ${event.program} has finished`;
    case 'waiting':
      return 'is waiting';
    case 'failure':
      // Leave the message out of the trace, because assertion messages differ between Node.js versions.
      return purpose === 'trace' ? 'fails' : event.message;
    case 'witness': {
      const { key, outcome } = event.operation;
      const doubt = outcome === 'unknown' ? ', outcome unknown' : '';
      return `${key === null ? '' : `key ${key}: `}${showOperation(event.operation)}${doubt}`;
    }
    default:
      return assertNever(event);
  }
}

/** Loggers such as pino write JSON that begins with what the step already says, and ends with the message. */
function withMessageFirst(line: string): string {
  if (!line.startsWith('{"')) return line;
  try {
    const fields = JSON.parse(line, (key, value) => (key === 'stack' ? undefined : value));
    const key = 'msg' in fields ? 'msg' : 'message';
    const { [key]: message, time, timestamp, pid, hostname, ...rest } = fields;
    return typeof message === 'string' ? `${message} ${JSON.stringify(rest)}` : line;
  } catch {
    return line;
  }
}

function formatCause({ node, type, agoMs }: MessageCause): string {
  return `${agoMs === 0 ? `as ${node} begins` : `${agoMs} ms after ${node} began`} to send ${type}`;
}

function formatMoment({ sent, ...access }: InterruptedEvent, purpose: Purpose): string {
  const before = `before \`${formatFileAccess(access, purpose)}\``;
  return sent === null ? before : `after it has sent ${sent}, and ${before}`;
}

const diskFaults = {
  'power-cut': 'cut the power of',
  'disk-error': 'disk errors (EIO) on',
  'disk-full': 'disk full (ENOSPC) on',
};

function formatEffect(effect: NodeEffect): string {
  return effect.kind === 'disk'
    ? `${diskFaults[effect.how]} ${effect.node}`
    : describeEffect(effect);
}

function formatFaultEnd(effect: NodeEffect): string {
  if (effect.kind === 'disk' && effect.how === 'power-cut') return `start ${effect.node}`;
  if (effect.kind === 'kill') return `start ${effect.node}`;
  return effect.kind === 'pause' ? `resume ${effect.node}` : `end of ${formatEffect(effect)}`;
}

function formatSite(site: FaultSite, purpose: Purpose): string {
  if ('call' in site) return `\`${formatCall(site.call)}\``;
  if ('timerMs' in site) return `its timer of ${timeOf(site.timerMs)} fires`;
  if ('operation' in site) return `\`${formatFileAccess(site, purpose)}\``;
  if ('port' in site)
    return `it listens on ${typeof site.port === 'number' ? `port ${site.port}` : 'a Unix socket'}`;
  return formatNetworkSite(site, purpose);
}

/**
 * Describes a file access. Traces omit the path, because temporary file names contain the real process id.
 */
function formatFileAccess({ operation, directory }: FileAccess, purpose: Purpose): string {
  return purpose === 'trace' ? operation.method : formatFileOperation(operation, directory);
}

function formatFileStep(access: FileAccess, errorCode: string | null, purpose: Purpose): string {
  const outcome = formatShortWrite(access, purpose) ?? errorCode;
  return `${formatFileAccess(access, purpose)}${outcome ? ` → ${outcome}` : ''}`;
}

/** Describes a short write, where the program gets a smaller count and no error. Null for anything else. */
function formatShortWrite(site: FaultSite, purpose: Purpose): string | null {
  const written = 'operation' in site && purpose !== 'trace' ? site.operation.written : undefined;
  return written === undefined
    ? null
    : `a short write of ${formatBytes(written)}, without an error`;
}

function formatProgramFault(fault: CallFault, at: FaultSite, purpose: Purpose): string {
  const { trigger, effect, durationMs } = fault;
  if (effect.kind === 'connection' && ('message' in at || 'peer' in at))
    return formatConnectionFault(effect, durationMs, at, purpose);
  if (effect.kind === 'backend' && 'message' in at)
    return formatBackendFault(effect.how, fault, at.message, purpose);
  const site = formatSite(at, purpose);
  const response = purpose === 'trace' ? 'the answer of' : 'the response to';
  const frame = `${trigger.when === 'after' ? response : 'the request'} ${site}`;
  const moment = `${trigger.when} ${site}`;
  switch (effect.kind) {
    case 'lose':
      return `${frame} is lost`;
    case 'delay':
      return `${frame} is delayed by ${timeOf(durationMs)}`;
    case 'skew-program':
      return `its clock jumps by ${offsetOf(effect.offsetMs)} ${moment}`;
    case 'pause-program':
      // For a message, always say "after". A program cannot be paused in the middle of a write, so the
      // message is sent even if the pause was planned to come before it.
      return `is paused for ${timeOf(durationMs)} ${'message' in at ? `after ${site}` : moment}`;
    case 'file': {
      const short = formatShortWrite(at, purpose);
      if (short !== null) return `${site} runs out of space: ${short}`;
      return `${site} ${effect.how === 'disk-error' ? 'fails (EIO)' : 'runs out of space (ENOSPC)'}`;
    }
    case 'power-cut':
      return `loses power ${moment}`;
    case 'deploy':
      return `a deploy begins ${moment}`;
    case 'failover':
      return `fails over to a replica ${moment}`;
    default:
      return `crashes ${moment}`;
  }
}

function formatCall(call: Call, result?: CallResult): string {
  return `${call.method} ${formatArguments(call)}${result ? ` → ${formatCallResult(result)}` : ''}`;
}

function formatArguments(call: Call): string {
  switch (call.method) {
    case 'get':
    case 'del':
      return `${call.key}${formatOptions(call.options)}`;
    case 'put':
      return `${call.key} ${formatValue(call.value)}${formatOptions(call.options)}`;
    case 'incr':
      return `${call.key}${call.delta === 1 ? '' : ` by ${call.delta}`}${formatOptions(call.options)}`;
    case 'batch':
      return `[${call.operations.map(formatBatchOperation).join(', ')}]`;
    case 'transaction':
      return `[${call.calls.map((inner) => formatCall(inner.call, inner.result)).join(', ')}]`;
    case 'scan':
    case 'count':
    case 'deleteRange':
    case 'watch':
      return `${call.key}${call.isPrefix ? '*' : ''}`;
    default:
      return call.name;
  }
}

function formatBatchOperation(operation: BatchOperation): string {
  if ('put' in operation)
    return `put ${operation.put} ${formatValue(encodeValue(operation.value))}`;
  return Object.entries(operation).flat().join(' ');
}

function formatOptions({ ifVersion, fence, ttlMs, lease, consistency }: PutOptions = {}): string {
  const parts = [
    ifVersion !== undefined && (ifVersion === 0 ? ' if new' : ` if version ${ifVersion}`),
    fence && ` with token ${fence.token}`,
    ttlMs && (ttlMs === 'keep' ? ' with its TTL' : ` for ${ttlMs} ms`),
    lease !== undefined && ' with a lease',
    consistency && ` at ${consistency}`,
  ];
  return parts.filter(Boolean).join('');
}

function formatCallResult(result: CallResult): string {
  switch (result.kind) {
    case 'value':
      return `${result.key === undefined ? '' : `${result.key} `}${formatValue(result.value)}`;
    case 'number':
      return String(result.value);
    case 'token':
      return `token ${result.value}`;
    case 'error':
      return result.code ?? 'throws';
    default:
      return result.kind;
  }
}

function formatValue(value: Value): string {
  if (value instanceof Uint8Array) return `0x${Buffer.from(value).toString('hex')}`;
  return value === null ? 'nothing' : `"${value}"`;
}
