// What a request asks of the cluster beyond its keys.

import type { LogIndex } from './ids.ts';
import type { Operation } from './operation.ts';

/** True if the request needs the feature `keyspace`. An older node would ignore a part of it. */
export function needsKeyspace(operation: Operation): boolean {
  switch (operation.kind) {
    case 'scan':
      return (operation.before ?? operation.reverse ?? operation.counts) !== undefined;
    case 'put':
      return (operation.keepsTtl ?? operation.lease) !== undefined;
    case 'increment':
      return operation.ttlMs !== undefined;
    case 'transact':
      return leasesOf(operation).length > 0;
    default:
      return operation.kind === 'delete-range';
  }
}

/** True if the change needs the feature `resizing`. An older node would ignore a part of it. */
export function needsResizing(change: {
  readonly kind: string;
  readonly others?: readonly unknown[];
  readonly keepsPlace?: boolean;
  readonly leaders?: string;
}): boolean {
  return Boolean(change.others?.length || change.keepsPlace || change.leaders);
}

/** The leases to which the operation binds keys. */
export function leasesOf(operation: Operation): readonly LogIndex[] {
  if (operation.kind === 'put') return operation.lease === undefined ? [] : [operation.lease];
  if (operation.kind !== 'transact') return [];
  const leases: LogIndex[] = [];
  for (const { part } of operation.parts)
    for (const { lease } of part.writes) if (lease !== undefined) leases.push(lease);
  return leases;
}
