// The leases of all clients, and the locks and elections of etcd's own clients. Each of their candidates puts
// the key `NAME/LEASE`, and the oldest of these keys holds the lock.

import { logIndex } from '../../core/model/ids.ts';
import type { LockStatus } from '../../core/model/lock-operation.ts';
import type { LeaseList } from '../client/api.ts';
import { deadlineOf } from './leases.ts';
import {
  KVService,
  LeaseLeasesRequest,
  LeaseService,
  LeaseTimeToLiveRequest,
  RangeRequest,
  RangeRequest_SortTarget,
} from './rpc.ts';
import { withoutPermission } from './rpc-failures.ts';
import type { EtcdCall, Servers } from './servers.ts';
import { bytesOf, endOfPrefix, keyText } from './values.ts';

/** Each lease takes a request, and `status` must stay quick. */
const listedMax = 100;
const shownKeysMax = 10;

export async function listLeases(
  servers: Servers,
  call: EtcdCall,
): Promise<{ readonly leases: LeaseList; readonly locks: readonly LockStatus[] }> {
  const { response } = await servers.ask(call, [
    LeaseService.leaseLeases,
    LeaseLeasesRequest.create(),
  ]);
  const ids = response.leases.map(({ ID }) => ID).filter((id) => deadlineOf(id) === null);
  const asked = ids
    .toSorted()
    .slice(0, listedMax)
    .map(async (ID) => {
      const request = LeaseTimeToLiveRequest.create({ ID, keys: true });
      const found = await servers
        .ask(call, [LeaseService.leaseTimeToLive, request])
        .catch(withoutPermission(null));
      return found?.response;
    });
  const known = (await Promise.all(asked)).filter((each) => each !== undefined);
  const alive = known.filter(({ TTL }) => TTL >= 0n);
  const names = alive.flatMap(({ ID, keys }) => {
    // Go writes the lease in hexadecimal, and the npm package etcd3 in decimal.
    const candidate = new RegExp(`^(.+)/(?:${ID.toString(16)}|${ID})$`, 's');
    return keys.flatMap((key) => candidate.exec(keyText(key))?.[1] ?? []);
  });
  const locks = await Promise.all(
    [...new Set(names)].sort().map((name) => findLock(servers, call, name)),
  );
  const listed = alive.map(({ ID, TTL, keys }) => ({
    id: ID.toString(16),
    leftMs: Number(TTL) * 1000,
    keyCount: keys.length,
    keys: keys.sort(Buffer.compare).slice(0, shownKeysMax).map(keyText),
  }));
  return { leases: { listed, unlisted: ids.length - known.length }, locks: locks.flat() };
}

async function findLock(servers: Servers, call: EtcdCall, name: string): Promise<LockStatus[]> {
  const request = RangeRequest.fromPartial({
    key: bytesOf(`${name}/`),
    rangeEnd: endOfPrefix(`${name}/`),
    sortTarget: RangeRequest_SortTarget.CREATE,
    limit: 1n,
  });
  const found = await servers.ask(call, [KVService.range, request]).catch(withoutPermission(null));
  return (found?.response.kvs ?? []).map(({ lease, createRevision, value }) => ({
    name,
    holder: {
      lease: logIndex(0),
      token: logIndex(Number(createRevision)),
      value: value.toString(),
      since: 0,
    },
    client: `lease ${lease.toString(16)}`,
    waiting: Number(found?.response.count) - 1,
  }));
}
