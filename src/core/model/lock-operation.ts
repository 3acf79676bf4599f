// Requests for locks and leases, and what the control group reports of them.

import type { LogIndex } from './ids.ts';

export interface LockHolder {
  readonly lease: LogIndex;
  /** The log index at which the lock was granted. */
  readonly token: LogIndex;
  /** What the holder says about itself, for elections. */
  readonly value: string;
  /** The physical time at which the lock was granted. */
  readonly since: number;
}

/** Locks and leases, executed by the leader of the control group. All may be repeated. */
export type LockOperation =
  | { readonly kind: 'lease-begin'; readonly ttlMs: number; readonly client: string }
  | { readonly kind: 'lease-renew'; readonly lease: LogIndex }
  /** Releases the lock that the lease holds. */
  | { readonly kind: 'lease-end'; readonly lease: LogIndex }
  | {
      readonly kind: 'lock-ask';
      readonly name: string;
      readonly lease: LogIndex;
      readonly value: string;
      /** False: refused when another client holds the lock. */
      readonly waits: boolean;
    }
  /** Waits until the holder's token differs from `after` (0: no holder). With null, returns at once. */
  | { readonly kind: 'observe'; readonly name: string; readonly after: LogIndex | null };

/** A lock with its holder, or one that is granted again soon. */
export interface LockStatus {
  readonly name: string;
  readonly holder: LockHolder | null;
  /** The client that holds it; empty when there is none. */
  readonly client: string;
  /** Clients that wait for it. */
  readonly waiting: number;
  /** When it is granted again unless its holder renews it. Only the leader of the control group knows. */
  readonly freeInMs?: number;
}
