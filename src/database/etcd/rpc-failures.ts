// Converts failed requests to an etcd server into errors for the caller.

import type { Refusal } from '../../core/model/operation.ts';
import { advice, DsysError, dsys, type ErrorCode } from '../../foundation/errors.ts';
import { type Call, isWrite, mayHaveEffect } from '../client/dispatch/call.ts';
import { leaseLost, outcomeUnknown, refused, verbOf } from '../client/dispatch/failures.ts';
import type { RpcError } from './rpc-connection.ts';
import { lockPrefix } from './values.ts';

const freeSpace = 'compact and defragment it, then clear the alarm: etcdctl alarm disarm';

/**
 * Maps the messages of etcd to error codes and hints. Any other message is a refusal that is not worth
 * retrying.
 */
const refusals: readonly (readonly [RegExp, ErrorCode, string])[] = [
  [/not enabled/, 'unauthorized', 'leave out the user and password: this cluster has no users'],
  [/^Received message larger/, 'invalid-argument', 'read fewer keys at once'],
  [
    /^no leader/,
    'unavailable',
    'start more of its servers; reads with consistency one still work, unless they need a login',
  ],
  [/for learner/, 'unavailable', 'add the address of a member that votes'],
  [/too many requests/, 'overloaded', 'send fewer requests at once'],
  [
    /has been compacted/,
    'compacted',
    'read the present values with scan, then watch without a cursor',
  ],
  [/lease not found/, 'lock-lost', 'take the lock again'],
  [/database space exceeded/, 'disk-full', freeSpace],
  [
    /too many operations/,
    'invalid-argument',
    'use smaller transactions: by default, etcd allows 128 gets, puts and deletes together, and 128 checks',
  ],
  [/request is too large/, 'invalid-argument', 'use several smaller transactions'],
  [
    /authentication failed/,
    'unauthorized',
    'check the user and the password; if the address has no password, set DSYS_ETCD_PASSWORD',
  ],
  [
    /user name (is empty|not found)/,
    'unauthorized',
    'set DSYS_ETCD_PASSWORD to the password of root, or attach the cluster as etcd://USER:PASSWORD@HOST',
  ],
  [
    /authentication|permission|auth token|auth store/,
    'unauthorized',
    'connect as a user who may do this: etcd://USER:PASSWORD@HOST',
  ],
  [/unknown (service|method)|unimplemented/i, 'protocol-mismatch', 'dsys needs etcd 3.4 or newer'],
];

/** `at`: the server, with its name and address. */
export function failureOf({ kind, message }: RpcError, call: Call, at: string): DsysError {
  const verb = call.operation.kind === 'topology' ? 'connect' : verbOf(call);
  const details = { reason: kind === 'refused' ? message : kind };
  if (mayHaveEffect(call))
    return isFull(message)
      ? executedWhenFull(verb, at)
      : outcomeUnknown(call, `the response of ${at} is missing`);
  switch (kind) {
    case 'unreachable':
      return new DsysError({
        code: 'not-running',
        message: `${verb}: no etcd server can be reached; the last one was ${at}: ${message}`,
        hint: 'start it, or check the address and whether it needs TLS: ?ca=FILE&cert=FILE&key=FILE',
        details,
      });
    case 'foreign':
      return new DsysError({
        code: 'unauthorized',
        message: `${verb}: ${at} ${message}`,
        hint: 'nothing was changed there: start the servers of your cluster, or attach it again',
        details,
      });
    case 'silent':
    case 'lost':
      return new DsysError({
        code: 'timeout',
        message: `${verb}: ${at} did not answer within ${Math.round(call.timeoutMs)} ms`,
        hint: advice`see ${dsys`status`}, or allow more time`,
        details,
      });
    case 'oversized':
    case 'refused': {
      const [, code, hint] = refusals.find(([pattern]) => pattern.test(message)) ?? [];
      return new DsysError({
        code: code ?? 'protocol-mismatch',
        message: `${verb}: etcd at ${at} refused: ${message}`,
        hint: lockPermissionHint(call, message) ?? hint ?? 'see the log of the etcd server',
        ...(code === 'lock-lost' && isWrite(call) && leaseLost),
        details,
      });
    }
  }
}

/** Users do not choose the keys of locks, so they cannot know which permission is missing. */
function lockPermissionHint({ operation, fence }: Call, message: string): string | null {
  const usesLocks = ['lock-ask', 'observe'].includes(operation.kind) || fence !== undefined;
  if (!usesLocks || !/^permission denied/.test(message)) return null;
  return `locks are keys too, so the user also needs readwrite permission for the prefix ${lockPrefix}`;
}

/**
 * True for etcd's error that its database is full. The write that fills the database gets this error too,
 * although it was executed.
 */
export function isFull(message: string): boolean {
  return /database space exceeded/.test(message);
}

function executedWhenFull(verb: string, at: string): DsysError {
  return new DsysError({
    code: 'outcome-unknown',
    outcome: 'unknown',
    message: `${verb}: the database of ${at} is full: the write may have been executed nevertheless`,
    hint: `read the key before you write it again; ${freeSpace}`,
    details: { reason: 'database space exceeded' },
  });
}

export function notExecutedWhenFull(call: Call): DsysError {
  return new DsysError({
    code: 'disk-full',
    message: `${verbOf(call)}: the database of etcd is full`,
    hint: `nothing was changed; ${freeSpace}`,
    details: { reason: 'database space exceeded' },
  });
}

/** Did etcd refuse a request for this reason, or was the response `oversized`? */
export function hasReason(error: unknown, reason: RegExp): boolean {
  return error instanceof DsysError && reason.test(String(error.details.reason));
}

/** Returns an error handler that yields `instead` if the user lacks the permission. */
export function withoutPermission<Value>(instead: Value): (error: unknown) => Value {
  return (error) => {
    if (hasReason(error, /^permission denied/)) return instead;
    throw error;
  };
}

/** Creates the same errors as for dsys nodes, so that programs can handle both engines alike. */
export function refusal(
  call: Call,
  reason: Refusal['reason'],
  { message = '', version = null }: Partial<Pick<Refusal, 'message' | 'version'>> = {},
): DsysError {
  const nobody = { leader: null, replicas: [], reachable: [], missing: [], issueAfter: null };
  return refused(call, { reason, effect: 'none', message, version, ...nobody });
}
