// Locks and elections. A lock is a key that only exists while the lease of its holder does; the revision of
// its creation is the token. Fences compare it (txn.ts).

import { type LogIndex, logIndex } from '../../core/model/ids.ts';
import type { LockHolder, LockOperation, LockStatus } from '../../core/model/lock-operation.ts';
import { jsonObjectIn } from '../../foundation/atomic-files.ts';
import { monotonicMs, wallMs } from '../../foundation/real-time.ts';
import type { Success } from '../client/dispatch/call.ts';
import { beginLease, endLease } from './leases.ts';
import {
  type KeyValue,
  KVService,
  LeaseKeepAliveRequest,
  LeaseService,
  RangeRequest,
} from './rpc.ts';
import { refusal } from './rpc-failures.ts';
import type { EtcdCall, Servers } from './servers.ts';
import { EtcdTransaction } from './txn.ts';
import { bytesOf, keyText, lockKey, lockPrefix, lockRange, revisionIn } from './values.ts';
import type { EtcdWatches } from './watches.ts';

type Of<Kind> = Extract<LockOperation, { readonly kind: Kind }>;

export class Locks {
  readonly #servers: Servers;
  readonly #watches: EtcdWatches;
  /** The name of the client that created each lease of this process. */
  readonly #clients = new Map<LogIndex, string>();

  constructor(servers: Servers, watches: EtcdWatches) {
    this.#servers = servers;
    this.#watches = watches;
  }

  async execute(call: EtcdCall, operation: LockOperation): Promise<Success> {
    switch (operation.kind) {
      case 'lease-begin': {
        const lease = logIndex(await beginLease(this.#servers, call, operation.ttlMs));
        this.#clients.set(lease, operation.client);
        return { kind: 'lease', lease };
      }
      case 'lease-renew':
        await this.#renew(call, operation.lease);
        return { kind: 'lease', lease: operation.lease };
      case 'lease-end':
        this.#clients.delete(operation.lease);
        await endLease(this.#servers, call, BigInt(operation.lease));
        return { kind: 'lease', lease: operation.lease };
      case 'lock-ask':
        return { kind: 'holder', holder: await this.#acquire(call, operation) };
      case 'observe':
        return { kind: 'holder', holder: await this.#observe(call, operation) };
    }
  }

  /** The locks that are held, sorted by name. */
  async list(call: EtcdCall): Promise<readonly LockStatus[]> {
    const { response } = await this.#servers.ask(call, [
      KVService.range,
      RangeRequest.fromPartial(lockRange),
    ]);
    return response.kvs.map((found) => {
      const { client, ...holder } = holderIn(found);
      return { name: keyText(found.key).slice(lockPrefix.length), holder, client, waiting: 0 };
    });
  }

  async #acquire(
    call: EtcdCall,
    { name, lease, value, waits }: Of<'lock-ask'>,
  ): Promise<LockHolder> {
    const client = this.#clients.get(lease) ?? '';
    for (;;) {
      const since = wallMs();
      const done = await new EtcdTransaction(this.#servers, call)
        .expect(lockKey(name), logIndex(0))
        .put(lockKey(name), bytesOf(JSON.stringify({ client, value, since })), { lease })
        // A retry is safe. If an earlier attempt has taken the lock, the check below finds our own lease.
        .commit({ isRepeatable: true });
      if (done.why === null) return { lease, token: done.version.index, value, since };
      const { holder, revision } = await this.#read(call, name);
      if (holder?.lease === lease) return holder;
      if (holder === null) continue;
      if (!waits) throw refusal(call, 'lock-held', { message: `another client holds ${name}` });
      await this.#watches.next(call, { what: 'key', text: lockKey(name) }, revision);
      if (monotonicMs() + 100 >= call.deadline)
        throw refusal(call, 'timeout', { message: `another client still holds ${name}` });
    }
  }

  /** Returns when the holder's token differs from `after`, or shortly before the call times out. */
  async #observe(call: EtcdCall, { name, after }: Of<'observe'>): Promise<LockHolder | null> {
    const { holder, revision } = await this.#read(call, name);
    if (after === null || (holder?.token ?? 0) !== after) return holder;
    await this.#watches.next(call, { what: 'key', text: lockKey(name) }, revision);
    return (await this.#read(call, name)).holder;
  }

  async #read(call: EtcdCall, name: string) {
    const request = RangeRequest.fromPartial({ key: bytesOf(lockKey(name)) });
    const { response } = await this.#servers.ask(call, [KVService.range, request]);
    const [found] = response.kvs;
    return {
      holder: found === undefined ? null : holderIn(found),
      revision: revisionIn(response.header),
    };
  }

  async #renew(call: EtcdCall, lease: LogIndex): Promise<void> {
    const request = LeaseKeepAliveRequest.create({ ID: BigInt(lease) });
    const ask = [LeaseService.leaseKeepAlive, request] as const;
    const { response } = await this.#servers.ask(call, ask, { isStream: true });
    if (response.TTL <= 0n) throw refusal(call, 'lease-gone', { message: 'the lease has ended' });
  }
}

function holderIn({ value, lease, createRevision }: KeyValue): LockHolder & { client: string } {
  const stored = jsonObjectIn(value.toString()) ?? {};
  return {
    lease: logIndex(Number(lease)),
    token: logIndex(Number(createRevision)),
    value: String(stored.value ?? ''),
    since: Number(stored.since ?? 0),
    client: String(stored.client ?? ''),
  };
}
