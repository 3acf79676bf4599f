// Every error that an operation may end with. Each says what failed, why, and what to do about it,
// and `outcome` says whether the operation may still take effect.

import { storesValue } from '../../../core/calls/heaps.ts';
import { majority } from '../../../core/model/configuration.ts';
import { type Consistency, isOf, type Refusal } from '../../../core/model/operation.ts';
import { leasesOf } from '../../../core/model/request-needs.ts';
import {
  type Advice,
  advice,
  DsysError,
  type DsysErrorOptions,
  dsys,
  type ErrorCode,
  ifFlag,
} from '../../../foundation/errors.ts';
import type { ReplyQuorum } from '../pbft/reply-quorum.ts';
import type { ConnectionFault } from '../platform/platform.ts';
import { type Call, isAdministration, isWrite, mayHaveEffect } from './call.ts';
import type { NodeFaults } from './connection-pool.ts';

/** The maximum number of pending calls of one client. Further calls fail at once with `overloaded`. */
export const callsMax = 65_536;

export function tooManyCalls(): DsysError {
  return new DsysError({
    code: 'overloaded',
    message: `this client already has ${callsMax} operations in flight, the maximum`,
    hint: 'await some of them before you start more',
  });
}

/** Creates the error of a call, with the operation, key, client and sequence number in its details. */
function failureOf(call: Call, options: DsysErrorOptions): DsysError {
  const key = 'key' in call.operation ? call.operation.key : null;
  const { clientId: client = null, seq = null } = call.session ?? {};
  const details = { operation: verbOf(call), key, client, seq, ...options.details };
  return new DsysError({ ...options, details });
}

/** How an error message spells an option: as a command-line flag, or as an option of the library. */
interface Notation {
  consistency(level: Consistency): string;
  ifVersion(index: number | null): string;
  timeout(seconds: number): string;
}

const flags: Notation = {
  consistency: (level) => `--consistency ${level}`,
  ifVersion: (index) => `--if-version ${index}`,
  timeout: (seconds) => `--timeout ${seconds}s`,
};

const libraryOptions: Notation = {
  consistency: (level) => `{ consistency: '${level}' }`,
  ifVersion: (index) => `ifVersion ${index}`,
  timeout: (seconds) => `{ timeoutMs: ${seconds * 1000} }`,
};

/** Creates an error that mentions options, with one wording for the command line and one for the library. */
function failureIn(call: Call, describe: (notation: Notation) => DsysErrorOptions): DsysError {
  return failureOf(call, { ...describe(flags), libraryWording: describe(libraryOptions) });
}

/** Too few replicas are reachable for the consistency level, as the node that refused sees it. */
export function unavailable(call: Call, refusal: Refusal): DsysError {
  if (isUndecidedRead(call, refusal)) return undecidedRead(call, refusal);
  const { replicas, reachable } = refusal;
  const needed = neededOf(call, replicas.length);
  const missing = replicas.find((node) => !reachable.includes(node)) ?? 'NODE';
  const count = reachable.length === 1 ? 'only 1 is' : `only ${reachable.length} are`;
  const found =
    reachable.length === 0
      ? `none of ${replicas.join(', ')} is reachable`
      : `${count} reachable (${reachable.join(', ')})`;
  // This hint is a guess. faults/diagnosis.ts corrects it if the cluster's active faults can be read.
  const orHeal = advice` or end a split (${dsys`heal`})`;
  // A change of the cluster has no level, and may be a step of another command, as `leave` is of `replace`.
  const subject = (notation: Notation): string => {
    if (isAdministration(call)) return 'changing the cluster';
    if (isOf(call.operation, 'lock', 'watch', 'transaction')) return verbOf(call);
    return `${verbOf(call)} ${notation.consistency(call.consistency)}`;
  };
  return failureIn(call, (notation) => ({
    code: 'unavailable',
    message:
      `${subject(notation)} needs ${needed} of ${replicas.length} ` +
      `replicas of ${partitionOf(call)}, but ${found}`,
    hint: [
      advice`start a node (${dsys`start ${missing}`})${notation === flags ? '' : orHeal}`,
      ifFlag('consistency', alternativeTo(call, refusal, notation)),
    ],
    details: { needed, replicas, reachable, partition: call.group },
  }));
}

/** True if a restarted replica refused a read at `one`, because it needs a leader to know the key's value. */
function isUndecidedRead({ consistency }: Call, { reason, missing }: Refusal): boolean {
  return consistency === 'one' && reason === 'unavailable' && missing.length > 0;
}

function undecidedRead(call: Call, { message, replicas, reachable }: Refusal): DsysError {
  const absent = replicas.find((node) => !reachable.includes(node));
  return failureOf(call, {
    code: 'unavailable',
    message: `${verbOf(call)} needs a leader of ${partitionOf(call)}: ${message}`,
    hint:
      absent === undefined
        ? advice`try again, or see ${dsys`status --view raft`}`
        : advice`start a node (${dsys`start ${absent}`})`,
    details: { needed: majority(replicas.length), replicas, reachable, partition: call.group },
  });
}

function laggingReplicas(call: Call, { missing, replicas, reachable }: Refusal): DsysError {
  return failureOf(call, {
    code: 'unavailable',
    message: `${verbOf(call)} needs every replica of ${partitionOf(call)}; behind: ${missing.join(', ')}`,
    hint: advice`use the level quorum, or see ${dsys`status`}`,
    details: { needed: replicas.length, replicas, reachable, missing, partition: call.group },
  });
}

function leaderless(call: Call, { message, replicas, reachable }: Refusal): DsysError {
  return failureOf(call, {
    code: 'unavailable',
    message: `${verbOf(call)} found no leader of ${partitionOf(call)} in ${timeoutOf(call)}: ${message}`,
    hint: advice`an election takes less than a second: try again, or see ${dsys`status --view raft`}`,
    details: { reason: 'no-leader', replicas, reachable, partition: call.group },
  });
}

/** The error for a call whose deadline has passed. */
export function expired(call: Call, faults: NodeFaults): DsysError {
  const refusal = call.lastRefusal;
  if (mayHaveEffect(call)) {
    const reason = refusal?.reason === 'timeout' ? ` (${refusal.message})` : '';
    return outcomeUnknown(call, `no response arrived in ${timeoutOf(call)}${reason}`);
  }
  if (refusal !== null && isUndecidedRead(call, refusal)) return undecidedRead(call, refusal);
  // The leader waits for a lagging replica until just before the deadline, so a retry gets no response.
  if (call.consistency === 'all' && refusal?.missing.length && !lacksReplicas(call, refusal))
    return laggingReplicas(call, refusal);
  if (call.attempt?.sent !== true && refusal !== null) {
    if (lacksReplicas(call, refusal)) return unavailable(call, refusal);
    if (refusal.reason === 'not-leader') return leaderless(call, refusal);
    if (['overloaded', 'memory-full'].includes(refusal.reason)) return refused(call, refusal);
  }
  if (call.attempt === null && refusal === null) return noNodeResponds(call, faults);
  return failureIn(call, (notation) => ({
    code: 'timeout',
    message: `${verbOf(call)}: no response${nodeOf(call, 'from')} within ${timeoutOf(call)}`,
    hint: [advice`see ${dsys`status`}`, orMoreTime(call, notation)],
    details: { timeoutMs: call.timeoutMs },
  }));
}

/** PBFT: too few nodes gave the same response in time. */
export function undecided(
  call: Call,
  { quorum, faults }: { readonly quorum: ReplyQuorum; readonly faults: NodeFaults },
): DsysError {
  const { length } = quorum.answered;
  const count = length === 0 ? 'no node' : `only ${length} of ${faults.size} nodes`;
  const down = [...faults].filter(([, { fault }]) => fault !== null).map(([node]) => node);
  const reason = [
    `${count} answered in ${timeoutOf(call)}`,
    ...(down.length === 0 ? [] : [`${down.join(', ')} cannot be reached`]),
    ...(quorum.disagreement === null ? [] : [quorum.disagreement]),
  ].join('; ');
  const { answered } = quorum;
  const missing = [...faults.keys()].filter((node) => !answered.includes(node));
  const details = { timeoutMs: call.timeoutMs, answered, missing, unreachable: down };
  if (mayHaveEffect(call)) return outcomeUnknown(call, reason, details);
  const [first] = down;
  const start =
    first === undefined
      ? advice`see ${dsys`status`}`
      : advice`start ${first}: ${dsys`start ${first}`}`;
  return failureIn(call, (notation) => ({
    code: 'timeout',
    message: `${verbOf(call)}: ${reason}`,
    hint: [start, orMoreTime(call, notation)],
    details,
  }));
}

function orMoreTime({ timeoutMs }: Call, notation: Notation): Advice {
  return ifFlag('timeout', `, or allow more time: ${notation.timeout(Math.ceil(timeoutMs / 500))}`);
}

/** The request was sent, and no node can say whether it was executed. */
export function outcomeUnknown(call: Call, reason: string, details = {}): DsysError {
  return failureOf(call, {
    code: 'outcome-unknown',
    outcome: 'unknown',
    message: `${verbOf(call)} was sent${nodeOf(call, 'to')}, but ${reason}: it may still take effect`,
    hint: isAdministration(call)
      ? 'run it again: a change that was already made is not made twice'
      : 'it can arrive even after a read, so repeat it only if applying it twice is safe',
    details: { timeoutMs: call.timeoutMs, ...details },
  });
}

/** The error for a call when no suitable node is reachable. */
export function noNodeResponds(call: Call, faults: NodeFaults): DsysError {
  for (const [node, { address, fault }] of faults) {
    const permanent = fault === null ? undefined : permanentFaults[fault];
    if (permanent === undefined) continue;
    const { code, reason, hint } = permanent;
    const message = `${node} at ${address} ${reason}`;
    return failureOf(call, { code, message, hint, details: { node, address, fault } });
  }
  if (call.via !== null)
    return failureOf(call, {
      code: 'not-running',
      message: `${call.via} does not answer at ${faults.get(call.via)?.address ?? 'its address'}`,
      hint: advice`see ${dsys`status`}, or start it: ${dsys`start ${call.via}`}`,
      details: { node: call.via },
    });
  const list = [...faults].map(([node, { address }]) => `${node} ${address}`).join(', ');
  return failureOf(call, {
    code: 'not-running',
    message: `${verbOf(call)} reached no node of the cluster: no node is listening at ${list}`,
    hint: advice`start the cluster: ${dsys`up`}`,
    details: { nodes: [...faults.keys()] },
  });
}

const permanentFaults: Readonly<
  Partial<Record<ConnectionFault, { code: ErrorCode; reason: string; hint: Advice }>>
> = {
  'key-refused': {
    code: 'unauthorized',
    reason: 'does not accept the key of this client',
    hint: 'use the keys of this cluster: keys/client.json next to its cluster.json',
  },
  'wrong-node': {
    code: 'unauthorized',
    reason:
      'does not have the key that cluster.json lists for it; another program may be listening',
    hint: advice`find out what listens there: ${dsys`doctor`}`,
  },
  'node-full': {
    code: 'overloaded',
    reason: 'accepts no more clients, because it is close to its limit of open files',
    hint: 'close clients that you no longer need, or restart the nodes with a higher limit: ulimit -n',
  },
  'no-sockets': {
    code: 'overloaded',
    reason: 'cannot be reached, because this process has too many open files',
    hint: 'close clients that you no longer need, or raise the limit: ulimit -n',
  },
  'protocol-mismatch': {
    code: 'protocol-mismatch',
    reason: 'speaks another version of the protocol than this client',
    hint: 'use the version of dsys that started the cluster, or restart the nodes with this one',
  },
};

/** The client was closed while the call was open. */
export function closed(call: Call): DsysError {
  if (mayHaveEffect(call))
    return outcomeUnknown(call, 'the client was closed before a response arrived');
  return failureOf(call, {
    code: 'interrupted',
    message: `${verbOf(call)} was canceled because the client was closed`,
    hint: 'await all operations before close()',
  });
}

/** The caller's AbortSignal ended the call. */
export function aborted(call: Call): DsysError {
  if (mayHaveEffect(call)) return outcomeUnknown(call, 'it was aborted before a response arrived');
  return failureOf(call, {
    code: 'interrupted',
    message: `${verbOf(call)} was aborted by its AbortSignal`,
    hint: 'nothing was changed',
  });
}

const codes: Readonly<Partial<Record<Refusal['reason'], ErrorCode>>> = {
  overloaded: 'overloaded',
  'memory-full': 'memory-full',
  'condition-failed': 'condition-failed',
  'not-a-number': 'not-a-number',
  'session-expired': 'session-expired',
  timeout: 'timeout',
  'not-at-all': 'not-at-all',
  invalid: 'invalid-argument',
  'clock-ahead': 'clock-ahead',
  'member-exists': 'already-exists',
  'member-unknown': 'node-not-found',
  'member-needed': 'member-needed',
  'feature-missing': 'feature-missing',
  fenced: 'fenced',
  'lease-gone': 'lock-lost',
  'lock-held': 'lock-held',
  compacted: 'compacted',
};

const largerHeap = [
  'give the nodes a larger heap: ',
  advice`NODE_OPTIONS=--max-old-space-size=MEGABYTES ${dsys`restart all`}`,
];

const hints: Readonly<Partial<Record<Refusal['reason'], Advice>>> = {
  overloaded: 'send fewer requests at once, or try again later',
  'memory-full': advice`delete keys, or ${largerHeap}`,
  'condition-failed': 'read the key again and decide with its new version',
  'not-a-number': advice`the value and the sum must be integers within ±(2^53 - 1); see ${dsys`get`}`,
  invalid: 'correct the request',
  'session-expired': 'read the key before you write it again',
  'not-at-all': 'the write is committed; the missing replicas get it when they are back',
  'clock-ahead': 'set the clock of this machine',
  'member-exists': 'choose another name',
  'member-unknown': advice`see the nodes with ${dsys`status`}`,
  'feature-missing': 'wait until all nodes run the same version of dsys',
  fenced: 'stop: another client holds the lock now; take the lock again before you continue',
  'lease-gone': 'take the lock again',
  'lock-held': advice`wait for it, or see who holds it: ${dsys`locks`}`,
  compacted: 'read the present values with scan, then watch without a cursor',
};

function hintFor({ operation }: Call, reason: Refusal['reason']): Advice {
  if (reason === 'invalid' && operation.kind === 'watch')
    return 'use the cursor of an earlier change, or none to begin with the next one';
  if (reason === 'overloaded' && leasesOf(operation).length > 0)
    return 'check the id of the lease, or try again later';
  if (reason === 'memory-full' && !storesValue(operation))
    return advice`start the nodes that are down, or ${largerHeap}`;
  return hints[reason] ?? '';
}

export const leaseLost = {
  code: 'lease-lost',
  hint: 'begin another lease, and put its keys again',
} as const;

/** The error for a refusal that is not retried. */
export function refused(call: Call, refusal: Refusal): DsysError {
  const { reason, effect, message, version, replicas, missing } = refusal;
  const isCommitted = effect === 'committed';
  const acks = isCommitted ? { acks: replicas.filter((node) => !missing.includes(node)) } : {};
  const why = (notation: Notation): string =>
    reason === 'condition-failed' ? conditionOf(call, refusal, notation) : message;
  return failureIn(call, (notation) => ({
    code: codes[reason] ?? 'unavailable',
    message: `${verbOf(call)}: ${why(notation)}`,
    hint: hintFor(call, reason),
    ...(reason === 'lease-gone' && isWrite(call) && leaseLost),
    outcome: effect === 'none' ? 'failed' : 'unknown',
    details: { version, missing, committed: isCommitted, ...acks },
  }));
}

function conditionOf({ operation }: Call, { version }: Refusal, notation: Notation): string {
  const expected = 'ifVersion' in operation ? operation.ifVersion : null;
  if (expected === null) return 'the key has a concurrent value that the context has not seen';
  const found =
    version === null || version.index === 0 ? 'does not exist' : `has version ${version.index}`;
  return `${notation.ifVersion(expected)} does not match: the key ${found}`;
}

/** Does the node that refused reach fewer replicas than the consistency level needs? */
export function lacksReplicas(call: Call, refusal: Refusal): boolean {
  const { replicas, reachable } = refusal;
  if (isUndecidedRead(call, refusal)) return reachable.length < majority(replicas.length);
  return replicas.length > 0 && reachable.length < neededOf(call, replicas.length);
}

function neededOf({ consistency }: Call, replicas: number): number {
  if (consistency === 'one') return 1;
  return consistency === 'all' ? replicas : majority(replicas);
}

const verbs: Readonly<Partial<Record<Call['operation']['kind'], string>>> = {
  delete: 'del',
  'delete-range': 'del',
  increment: 'incr',
  transact: 'transaction',
  'lease-begin': 'lease',
  'lease-renew': 'lease',
  'lease-end': 'release',
  'lock-ask': 'lock',
};

/** The name of the operation in the command line and the library. */
export function verbOf({ operation: { kind } }: Call): string {
  return verbs[kind] ?? kind;
}

function timeoutOf({ timeoutMs }: Call): string {
  return `${Math.round(timeoutMs)} ms`;
}

function nodeOf({ attempt, via }: Call, preposition: 'to' | 'from'): string {
  const node = attempt?.connection.node ?? via;
  return node === null ? '' : ` ${preposition} ${node}`;
}

function partitionOf({ group }: Call): string {
  if (group === null) return 'the partition';
  return group === 0 ? 'the control group' : `partition ${group}`;
}

/** Suggests a weaker consistency level that would succeed now, if the operation supports one. */
function alternativeTo(call: Call, { replicas, reachable }: Refusal, notation: Notation): string {
  if (call.operation.kind !== 'scan' && 'group' in call.operation) return '';
  if (isAdministration(call)) return '';
  if ('ifVersion' in call.operation && call.operation.ifVersion !== null) return '';
  if (call.consistency === 'all' && reachable.length >= majority(replicas.length))
    return `, or use ${notation.consistency('quorum')}`;
  const worksAtOne = ['put', 'get', 'delete', 'scan'].includes(call.operation.kind);
  const needsOrder = call.fence !== undefined || 'ttlMs' in call.operation;
  if (reachable.length === 0 || !worksAtOne || needsOrder) return '';
  return `, or ${isWrite(call) ? 'write' : 'read'} with ${notation.consistency('one')}`;
}
