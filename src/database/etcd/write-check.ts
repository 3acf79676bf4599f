// Asks etcd whether it would accept some writes, without making them. They are put into the failure branch of
// a transaction that has no conditions. etcd never executes that branch, but it checks the permissions and
// the size of the whole request.
//
// The branch has deletes, which need the same permission as puts. Puts would count toward etcd's quota even
// there, and one that does not fit raises an alarm that stops the writes of all clients.

import { logIndex } from '../../core/model/ids.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import type { ClusterFile, EtcdFacts } from '../../foundation/wire/cluster-file.ts';
import { newCall } from '../client/dispatch/call.ts';
import { accessTo } from './address.ts';
import { KVService, TxnRequest } from './rpc.ts';
import { withoutPermission } from './rpc-failures.ts';
import { Servers } from './servers.ts';
import { keyBytes } from './values.ts';

/** A generous timeout, because the servers may be busy for a while. */
const timeoutMs = 30_000;

export class WriteCheck {
  readonly #servers: Servers;

  constructor(facts: EtcdFacts, { members }: Pick<ClusterFile, 'members'>) {
    const { id, others } = facts;
    const servers = members.map(({ node, addresses }) => {
      return { node, server: addresses.client.replace('tcp://', ''), others: others?.[node] ?? [] };
    });
    this.#servers = new Servers(accessTo(facts), servers, id);
  }

  async checkPermission(keys: readonly string[]): Promise<void> {
    await this.#ask(keys.map(keyBytes));
  }

  /** etcd checks the size first. A lack of permission then only concerns the key that is made up here. */
  async checkSize(bytes: number): Promise<void> {
    await this.#ask([Buffer.alloc(bytes)]).catch(withoutPermission(null));
  }

  async #ask(keys: readonly Buffer[]): Promise<void> {
    const failure = keys.map(
      (key) => ({ request: { $case: 'requestDeleteRange', value: { key } } }) as const,
    );
    // The operation only gives the errors their wording.
    const put = { key: '', value: new Uint8Array(), context: null, ifVersion: null };
    const operation = { kind: 'put', ...put } as const;
    const options = {
      operation,
      consistency: 'quorum',
      group: null,
      via: null,
      timeoutMs,
    } as const;
    const call = newCall(options, { resolve: () => {}, reject: () => {} }, monotonicMs());
    await this.#servers.ask(
      { ...call, hasEnded: false, revisionBefore: logIndex(0), unanswered: 0 },
      [KVService.txn, TxnRequest.fromPartial({ failure })],
    );
  }

  close(): void {
    this.#servers.close();
  }
}
