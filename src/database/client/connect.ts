// The library: `import { connect, DsysError } from 'dsys'`.
//
//   Database ──► Dispatcher ──► ConnectionPool ──► Connection (one for each node)
//   validation    retries,        reachability       batching
//   and results   deadlines
//
// Guarantee: every operation ends in a result, in a DsysError with the outcome `failed` (it
// certainly had no effect), or in one with the outcome `unknown`.

import type { ConnectOptions, Db } from './api.ts';
import { readDefaultLevel, withDefaultLevel } from './default-consistency.ts';
import { openClientWithFacts } from './open-client.ts';
import { connectOverride } from './platform/platform.ts';
import { withCallerErrors } from './validation/caller-errors.ts';
import { checkedDb } from './validation/checked-client.ts';
import { checkConnectOptions } from './validation/connect-options.ts';

export type { ControlRow, Member } from '../../core/model/control-row.ts';
export type { Timestamp, Version, VersionVector } from '../../core/model/ids.ts';
export type { Consistency, Topology } from '../../core/model/operation.ts';
export type { ReplicaState } from '../../core/model/replica-view.ts';
export type { GroupStatus, NodeStatus, PeerStatus, ReplicaHash } from '../../core/model/status.ts';
export type { ErrorCode, FailureOutcome } from '../../foundation/errors.ts';
export { DsysError } from '../../foundation/errors.ts';
export type { GroupCheck, Health, HealthReport } from '../status/health.ts';
export type {
  AdministerOptions,
  AllNodesOptions,
  BatchOperation,
  BatchResult,
  Change,
  Changes,
  ConfigureOptions,
  Conflict,
  ConflictingWrite,
  ConflictOptions,
  ConnectOptions,
  ControlState,
  Db,
  DeleteOptions,
  DeleteRangeOptions,
  Entries,
  Entry,
  ExpiryOptions,
  Fence,
  Holder,
  IncrementOptions,
  IncrementResult,
  JsonReadable,
  KeyPair,
  Lease,
  LeaseOptions,
  LeaveOptions,
  Lock,
  LockInfo,
  LockOptions,
  NodeAddress,
  NodeAnswer,
  Office,
  PutOptions,
  QueryOptions,
  RangeOptions,
  ReadOptions,
  ReadResult,
  ReplicasOptions,
  ScanOptions,
  StatusResult,
  Transaction,
  TransactionDeleteOptions,
  TransactionOptions,
  TransactionPutOptions,
  TransactionValue,
  Value,
  WatchOptions,
  WriteResult,
} from './api.ts';

/**
 * Opens a cluster in DSYS_HOME, or the nodes at `addresses`. Rejects with `cluster-not-found`,
 * `config-invalid` or `invalid-argument`. Connects to a node when the first operation needs it.
 */
export async function connect(options: ConnectOptions = {}): Promise<Db> {
  checkConnectOptions(options);
  const simulated = connectOverride.connect?.(options);
  if (simulated !== undefined) return simulated;
  const level = readDefaultLevel(options);
  const { db, kind, readFacts } = await openClientWithFacts(options);
  return withCallerErrors(checkedDb(withDefaultLevel(db, level, kind)), readFacts);
}
