// The entries of the event log of `dsys sim`, and the sentence for each. Its subject is printed before it.

import { assertNever } from '../../../core/model/assert.ts';
import type { Operation, Request, Result } from '../../../core/model/operation.ts';
import type { RaftView } from '../../../core/raft/contract.ts';
import { describeFault } from '../../../foundation/faults/description.ts';
import type { Fault } from '../../../foundation/faults/fault.ts';
import { textOf } from '../plans/generate-operations.ts';
import type { EndReason, MachineView } from './observers.ts';

/** What the simulator of `dsys sim` has seen of its cluster. */
export type ClusterEvent =
  | { readonly kind: 'scheduled-fault'; readonly fault: Fault; readonly phase: 'start' | 'end' }
  | { readonly kind: 'recovery' }
  /** `entries` is the number of entries in the node's recovered logs, or null at its first start. */
  | { readonly kind: 'node-start'; readonly entries: number | null }
  | { readonly kind: 'node-end'; readonly reason: EndReason }
  | { readonly kind: 'start-refused'; readonly refusal: MachineView['refusal'] }
  | { readonly kind: 'response'; readonly request: Request; readonly result: Result }
  | (ReplicaEvent & { readonly group: number });

export type ReplicaEvent =
  | { readonly kind: 'replica-created' | 'replica-dropped' }
  | { readonly kind: 'elected' | 'stepped-down' | 'campaign'; readonly term: number }
  | { readonly kind: 'snapshot-installed'; readonly index: number }
  | { readonly kind: 'reconfigured'; readonly view: RaftView }
  | { readonly kind: 'log-truncated'; readonly from: number; readonly to: number };

export function formatClusterEvent(event: ClusterEvent): string {
  switch (event.kind) {
    case 'scheduled-fault':
      return `${event.phase === 'start' ? 'fault' : 'over'}: ${describeFault(event.fault)}`;
    case 'recovery':
      return 'the faults end: links work again, and all nodes that can start are started';
    case 'node-start':
      return event.entries === null
        ? 'starts for the first time'
        : `starts again, with ${event.entries} entries`;
    case 'node-end':
      return endings[event.reason];
    case 'start-refused':
      return `refuses to start: ${event.refusal}`;
    case 'response':
      return `answers ${formatRequest(event.request)}: ${formatResult(event.result)}`;
    case 'replica-created':
      return `creates a replica of group ${event.group}`;
    case 'replica-dropped':
      return `drops its replica of group ${event.group}`;
    case 'elected':
    case 'stepped-down':
    case 'campaign':
      return `${roleChanges[event.kind]} group ${event.group}, term ${event.term}`;
    case 'snapshot-installed':
      return `installs a snapshot of group ${event.group} up to ${event.index}`;
    case 'reconfigured':
      return `changes the members of group ${event.group} to ${formatMembers(event.view)}`;
    case 'log-truncated':
      return `drops entries ${event.from}–${event.to} of group ${event.group}`;
    default:
      return assertNever(event);
  }
}

const roleChanges = {
  elected: 'leads',
  'stepped-down': 'no longer leads',
  campaign: 'asks for votes in',
};

const endings: Readonly<Record<EndReason, string>> = {
  kill: 'dies',
  stop: 'stops',
  fatal: 'stops because its disk failed',
  removed: 'stops because it was removed from the cluster',
};

function formatMembers({ configuration, configurationIndex }: RaftView): string {
  const { voters, votersOutgoing, learners } = configuration;
  const outgoing = votersOutgoing.length > 0 ? ` (with ${votersOutgoing.join(' ')})` : '';
  const learning = learners.length > 0 ? `, learners ${learners.join(' ')}` : '';
  return `${voters.join(' ')}${outgoing}${learning} (${configurationIndex})`;
}

function formatRequest({ operation, consistency, session }: Request): string {
  const writer = session === null ? '' : ` of ${session.clientId}/${session.seq}`;
  return `${formatOperation(operation)} at ${consistency}${writer}`;
}

function formatOperation(operation: Operation): string {
  switch (operation.kind) {
    case 'put': {
      const { key, value, ifVersion } = operation;
      const condition = ifVersion === null ? '' : ` if version ${ifVersion}`;
      return `put ${key} ${textOf(value)}${condition}`;
    }
    case 'increment':
      return `increment ${operation.key} by ${operation.delta}`;
    case 'scan':
    case 'delete-range':
      return `${operation.kind} ${operation.prefix}*`;
    case 'join':
      return `join ${operation.member.node} ${operation.member.storageId}`;
    case 'leave':
      return `leave ${operation.node}, ${operation.how}${operation.force ? ', forced' : ''}`;
    default:
      return 'key' in operation ? `${operation.kind} ${operation.key}` : operation.kind;
  }
}

function formatResult(result: Result): string {
  switch (result.kind) {
    case 'written':
      return `written at ${result.version.index}${result.number === null ? '' : ` → ${result.number}`}`;
    case 'read':
      return result.value === null ? 'absent' : `${textOf(result.value)}`;
    case 'scanned':
      return `${result.entries.length + (result.packed?.keys.length ?? 0)} keys`;
    case 'refused':
      return `refused, ${result.refusal.reason}, effect ${result.refusal.effect}`;
    default:
      return result.kind;
  }
}
