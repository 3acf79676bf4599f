// Whole nodes of a PBFT cluster, for tests of what clients see.

import { featureLevelOfThisBuild } from '../../../src/core/model/control-row.ts';
import {
  clientId,
  incarnation,
  type NodeId,
  nodeId,
  storageId,
} from '../../../src/core/model/ids.ts';
import type { Consistency, Request } from '../../../src/core/model/operation.ts';
import { PbftNode } from '../../../src/core/pbft-node.ts';
import { hashText } from '../../../src/foundation/wire/key-hash.ts';
import {
  Seals,
  StateDigest,
  sealRequest,
  signingKeyOf,
} from '../../../src/foundation/wire/seals.ts';
import { memberOf } from '../node/world.ts';
import { cluster as clusterId } from './cluster.ts';

const wallMs = Date.UTC(2026, 0, 1);
export const dayMs = 24 * 60 * 60 * 1000;
const plain = { ifVersion: null, context: null };
const client = signingKeyOf('client');

export const names = [...'abcd'].map(nodeId);

export function newNode(self: NodeId): PbftNode {
  const keys = Object.fromEntries(
    names.map((name) => [name, Buffer.from(signingKeyOf(name).publicKey).toString('hex')]),
  );
  const members = names.map((name) => memberOf(name, `storage-${name}`));
  const settings = { replicationFactor: 4, partitions: 1, resolver: 'lww' } as const;
  return new PbftNode({
    self,
    storageId: storageId(`storage-${self}`),
    incarnation: incarnation(1),
    bootstrap: {
      clusterId,
      members,
      settings: { ...settings, deadNodeTimeoutMs: dayMs },
      featureLevel: featureLevelOfThisBuild,
    },
    members,
    recovered: { groups: [] },
    seed: 'wrong clocks',
    hash: hashText,
    wallMs,
    counters: () => ({}),
    seals: new Seals({ clusterId, members: keys, key: signingKeyOf(self) }),
    newDigester: () => new StateDigest(),
  });
}

/** A write of a client whose clock is so far ahead. */
export function writeIssued(daysAhead: number, consistency: Consistency = 'quorum'): Request {
  const issuedAt = { wallMs: wallMs + daysAhead * dayMs, logical: 0 };
  const session = {
    clientId: clientId(Buffer.from(client.publicKey).toString('hex')),
    seq: 1,
    firstUnanswered: 1,
    issuedAt,
  };
  const write = { kind: 'put', key: 'k', value: new Uint8Array(), ...plain } as const;
  const asked = { id: 1, consistency, timeoutMs: 1000, forward: false } as const;
  return sealRequest({ ...asked, operation: write, session }, { clusterId, key: client });
}
