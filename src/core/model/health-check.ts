// The requests with which a client finds out whether a group works. They are ordinary operations that cannot
// change anything, so they take the same way as a user's request, on every kind of cluster.

import type { Command } from './command.ts';
import { logIndex } from './ids.ts';
import type { Operation } from './operation.ts';

export const healthPrefix = '~dsys-health/';
/** A lease is named by the index of the entry that began it, and logs begin at 1. */
const noLease = logIndex(0);

export interface HealthRequests {
  /** Goes through the log, and has no effect there. */
  readonly write: Operation;
  readonly read: Operation;
}

export const controlRequests: HealthRequests = {
  write: { kind: 'lease-end', lease: noLease },
  read: { kind: 'observe', name: healthPrefix, after: null },
};

/** `key` begins with `healthPrefix`. The write fails its condition, which is evaluated after the commit. */
export function partitionRequests(key: string): HealthRequests {
  const ifVersion = logIndex(Number.MAX_SAFE_INTEGER);
  return { write: { kind: 'delete', key, ifVersion, context: null }, read: { kind: 'get', key } };
}

export function isHealthCheck(request: Operation | Command): boolean {
  switch (request.kind) {
    case 'write':
      return isHealthCheck(request.operation);
    case 'get':
    case 'delete':
      return request.key.startsWith(healthPrefix);
    case 'lease-end':
      return request.lease === noLease;
    case 'observe':
      return request.name === healthPrefix;
    default:
      return false;
  }
}
