// The leases of etcd, and how a TTL is stored in one.
//
// etcd counts in seconds, ends a lease late, and starts every lease again after an election. So each value
// with a TTL has a lease of its own, whose id contains the deadline. The value itself stays as it was given,
// and a client treats it as missing from the deadline on. In hexadecimal, such an id is
//
//   64 SS 4 DDDDDDDDDDD      S: tells leases with the same deadline apart; D: milliseconds since 1970
//
// etcd's own ids have the time of the server's start from the fifth digit on, which is not 4 before 2048.

import { randomInt } from 'node:crypto';
import { limits } from '../../core/model/limits.ts';
import { forEachConcurrently } from '../../foundation/concurrency.ts';
import { ignoreFailure } from '../../foundation/errors.ts';
import { monotonicMs, wallMs } from '../../foundation/real-time.ts';
import {
  type KeyValue,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  LeaseService,
  LeaseTimeToLiveRequest,
} from './rpc.ts';
import { hasReason } from './rpc-failures.ts';
import type { EtcdCall, Servers } from './servers.ts';

const ttlMark = 0x6400_4000_0000_0000n;
const ttlMarkMask = 0xff00_f000_0000_0000n;
const deadlineMask = 0x0000_0fff_ffff_ffffn;
const revocationsAtOnce = 256;
let serial = randomInt(256);

/** null if the lease is not that of a TTL. */
export function deadlineOf(lease: bigint): number | null {
  if ((lease & ttlMarkMask) !== ttlMark) return null;
  const deadline = Number(lease & deadlineMask);
  // Another program may choose its ids at random.
  return Math.abs(deadline - wallMs()) < 2 * limits.ttlMsMax ? deadline : null;
}

export function unlessExpired(found: KeyValue | undefined): KeyValue | undefined {
  const deadline = deadlineOf(found?.lease ?? 0n);
  return deadline !== null && deadline <= wallMs() ? undefined : found;
}

export async function beginTtl(servers: Servers, call: EtcdCall, ttlMs: number): Promise<bigint> {
  for (;;) {
    const id = ttlMark | (BigInt(serial++ % 256) << 48n) | BigInt(Math.ceil(wallMs() + ttlMs));
    // A lease that exists may be another value's, which would be deleted together with it.
    if (await grant(servers, call, id, ttlMs)) return id;
  }
}

/**
 * Revokes the leases of TTLs that these keys no longer have. The write has happened or failed by then, so
 * this has its own time and never fails: a lease that is left expires by itself.
 */
export async function endTtls(
  servers: Servers,
  call: EtcdCall,
  former: readonly Pick<KeyValue, 'key' | 'lease'>[],
): Promise<void> {
  const unused = former.filter(({ lease }) => deadlineOf(lease) !== null);
  if (unused.length === 0) return;
  await forEachConcurrently(unused, revocationsAtOnce, async ({ key, lease }) => {
    const own = { ...call, unresolved: 0, deadline: monotonicMs() + call.timeoutMs };
    const request = LeaseTimeToLiveRequest.create({ ID: lease, keys: true });
    const { response } = await servers.ask(own, [LeaseService.leaseTimeToLive, request]);
    // Another program may have given the lease to further keys. The leader may not have applied our write.
    if (response.TTL < 0n || response.keys.some((other) => !other.equals(key))) return;
    await endLease(servers, own, lease).catch((error: unknown) => {
      if (!hasReason(error, /lease not found/)) throw error;
    });
  }).catch(ignoreFailure);
}

/** The id is chosen here, because etcd's own ids may not fit into a JavaScript number. */
export async function beginLease(servers: Servers, call: EtcdCall, ttlMs: number): Promise<number> {
  const id = randomInt(1, 2 ** 48 - 1);
  // If the lease exists, an earlier attempt created it and its response was lost.
  await grant(servers, call, BigInt(id), ttlMs);
  return id;
}

export async function endLease(servers: Servers, call: EtcdCall, lease: bigint): Promise<void> {
  const request = LeaseRevokeRequest.create({ ID: lease });
  const { tries } = call;
  await servers.ask(call, [LeaseService.leaseRevoke, request]).catch((error: unknown) => {
    const isRepeated = call.tries > tries;
    if (!isRepeated || !hasReason(error, /lease not found/)) throw error;
  });
}

/** Returns false if the lease exists. */
async function grant(
  servers: Servers,
  call: EtcdCall,
  id: bigint,
  ttlMs: number,
): Promise<boolean> {
  const request = LeaseGrantRequest.create({ ID: id, TTL: BigInt(Math.ceil(ttlMs / 1000)) });
  try {
    await servers.ask(call, [LeaseService.leaseGrant, request]);
    return true;
  } catch (error) {
    if (hasReason(error, /lease already exists/)) return false;
    throw error;
  }
}
