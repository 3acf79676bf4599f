// etcd in the bulk benchmark: etcdctl for the commands, and plain HTTP/2 in place of a library.

import { readFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { connect } from '../../../src/database/client/connect.ts';
import {
  RangeRequest,
  RangeRequest_SortOrder,
  RangeResponse,
  TxnRequest,
} from '../../../src/database/etcd/rpc.ts';
import { EtcdStore } from '../etcd-store.ts';
import { GrpcChannel } from '../grpc-channel.ts';
import { prefix as allKeys, type Data, type Pair, Tally } from './data.ts';
import { runInto, type Side } from './side.ts';

/** etcd's limit for a transaction. */
const putsMax = 128;
const transactionsAtOnce = 16;
/** etcd times out on a larger delete, so a reset takes several. */
const deletedMax = 100_000;

export async function startEtcd(version: string, nodes: number): Promise<Side> {
  const store = await EtcdStore.prepare(version, nodes);
  await store.start();
  let address = await store.leaderAddress();
  let channel = new GrpcChannel(address);
  let loaded = 0;
  const run = (file: string, ...words: string[]) =>
    runInto(file, ['etcdctl', `--endpoints=${address}`, '--command-timeout=10m', ...words], {});
  const range = async (fields: Partial<RangeRequest>) => {
    const request = RangeRequest.encode(RangeRequest.fromPartial(fields)).finish();
    return RangeResponse.decode(await channel.call('/etcdserverpb.KV/Range', request));
  };
  return {
    name: store.name,
    connect: () => connect({ url: `etcd://${address}` }),
    put: (pairs) => putAll(channel, pairs),
    get: async (key) => (await range({ key: Buffer.from(key) })).kvs[0]?.value,
    load(data) {
      loaded = data.keys;
      return load(channel, data);
    },
    async scan(prefix) {
      const tally = new Tally();
      for (const { key, value } of (await range(rangeOf(prefix))).kvs) tally.add(key, value);
      return tally;
    },
    async scanLast(prefix, limit) {
      const sortOrder = RangeRequest_SortOrder.DESCEND;
      const { kvs } = await range({ ...rangeOf(prefix), limit: BigInt(limit), sortOrder });
      return kvs.map(({ key }) => `${key}`);
    },
    count: async (prefix) => Number((await range({ ...rangeOf(prefix), countOnly: true })).count),
    async scanByCommand(prefix, file) {
      await run(file, 'get', '--prefix', prefix);
      return () => tallyOfLines(readFileSync(file, 'utf8').trimEnd().split('\n'));
    },
    async scanOverHttp(prefix) {
      const { key, rangeEnd } = rangeOf(prefix);
      const range = { key: key.toString('base64'), range_end: rangeEnd.toString('base64') };
      const request = { method: 'POST', body: JSON.stringify(range) };
      const body = await (await fetch(`http://${address}/v3/kv/range`, request)).text();
      return () => tallyOfJson(body);
    },
    async exportJson(prefix, file) {
      await run(file, 'get', '--prefix', prefix, '-w', 'json');
      return () => tallyOfJson(readFileSync(file, 'utf8'));
    },
    save: (file) => run(devNull, 'snapshot', 'save', file),
    async restore(file) {
      channel.close();
      await store.restore(file);
      address = await store.leaderAddress();
      channel = new GrpcChannel(address);
    },
    deletePrefix: (prefix) => run(devNull, 'del', '--prefix', prefix),
    async reset() {
      for (let part = 0; part * deletedMax < loaded; part++)
        await run(devNull, 'del', '--prefix', allKeys + String(part).padStart(3, '0'));
    },
    stop() {
      channel.close();
      return store.stop();
    },
  };
}

async function load(channel: GrpcChannel, data: Data): Promise<void> {
  const pairs = data.pairs();
  const write = async (): Promise<void> => {
    for (;;) {
      // `take` would close the generator, which the other writers share.
      const next = Array.from({ length: putsMax }, () => pairs.next().value).filter(Boolean);
      if (next.length === 0) return;
      await putAll(channel, next);
    }
  };
  await Promise.all(Array.from({ length: transactionsAtOnce }, write));
}

function putAll(channel: GrpcChannel, pairs: readonly Pair[]): Promise<unknown> {
  const success = pairs.map(([key, value]) => ({
    request: {
      $case: 'requestPut' as const,
      value: { key: Buffer.from(key), value: Buffer.from(value) },
    },
  }));
  const request = TxnRequest.encode(TxnRequest.fromPartial({ success })).finish();
  return channel.call('/etcdserverpb.KV/Txn', request);
}

function rangeOf(prefix: string) {
  const next = String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
  return { key: Buffer.from(prefix), rangeEnd: Buffer.from(prefix.slice(0, -1) + next) };
}

function tallyOfLines(lines: readonly string[]): Tally {
  const tally = new Tally();
  for (let at = 0; at < lines.length; at += 2) tally.add(lines[at] ?? '', lines[at + 1] ?? '');
  return tally;
}

function tallyOfJson(text: string): Tally {
  const tally = new Tally();
  for (const { key, value } of JSON.parse(text).kvs)
    tally.add(Buffer.from(key, 'base64'), Buffer.from(value, 'base64'));
  return tally;
}
