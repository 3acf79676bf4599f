// Asks etcd whether it would accept some writes, without making them. They are put into the failure branch of
// a transaction that has no conditions. etcd never executes that branch, but it checks the permissions, the
// size of the request and the space of the whole transaction.

import { logIndex } from '../../core/model/ids.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import type { ClusterFile, EtcdFacts } from '../../foundation/wire/cluster-file.ts';
import { newCall } from '../client/dispatch/call.ts';
import { parseEtcdUrl } from './address.ts';
import { KVService, TxnRequest } from './rpc.ts';
import { Servers } from './servers.ts';
import { bytesOf } from './values.ts';

interface Write {
  readonly key: string;
  readonly value: Uint8Array;
}

export class WriteCheck {
  readonly #servers: Servers;

  constructor({ url, id, others }: EtcdFacts, { members }: Pick<ClusterFile, 'members'>) {
    const servers = members.map(({ node, addresses }) => {
      return { node, server: addresses.client.replace('tcp://', ''), others: others?.[node] ?? [] };
    });
    this.#servers = new Servers(parseEtcdUrl(url), servers, id);
  }

  /** Rejects with the error that the writes would get. Only the lengths of the values are sent. */
  async ask(writes: readonly Write[], timeoutMs: number): Promise<void> {
    const failure = writes.map(({ key, value: { length } }) => {
      const value = { key: bytesOf(key), value: Buffer.alloc(length) };
      return { request: { $case: 'requestPut', value } } as const;
    });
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
