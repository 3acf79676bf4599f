// The three etcd requests that the comparison needs (etcd v3 API, rpc.proto).

import type { Session } from '../lib/store.ts';
import { GrpcChannel } from './grpc-channel.ts';
import { bytesField, readFields } from './protobuf.ts';

export class EtcdClient implements Session {
  readonly #channel: GrpcChannel;

  /** `address` is for example `127.0.0.1:2379`. */
  constructor(address: string) {
    this.#channel = new GrpcChannel(address);
  }

  async put(key: string, value: Uint8Array): Promise<void> {
    const request = Buffer.concat([bytesField(1, key), bytesField(2, value)]);
    await this.#channel.call('/etcdserverpb.KV/Put', request);
  }

  /** Range requests are linearizable by default. */
  async get(key: string): Promise<boolean> {
    const answer = await this.#channel.call('/etcdserverpb.KV/Range', bytesField(1, key));
    return readFields(answer).some((field) => field.number === 2);
  }

  /** Compares the member id of the answering node with that of the leader. */
  async isLeader(): Promise<boolean> {
    const answer = await this.#channel.call('/etcdserverpb.Maintenance/Status', new Uint8Array());
    const fields = readFields(answer);
    const header = fields.find((field) => field.number === 1);
    const leader = fields.find((field) => field.number === 4)?.value;
    if (header?.kind !== 'bytes' || leader === undefined) return false;
    return readFields(header.value).find((field) => field.number === 2)?.value === leader;
  }

  async close(): Promise<void> {
    this.#channel.close();
  }
}
