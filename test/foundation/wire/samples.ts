// A cluster, a sender, and frames with any body behind a correct header.

import { clusterId, incarnation, nodeId, storageId } from '../../../src/core/model/ids.ts';
import {
  encodePeerFrame,
  frameKinds,
  type PeerHeader,
  sealFrame,
} from '../../../src/foundation/wire/frame.ts';
import { pack } from '../../../src/foundation/wire/msgpack.ts';

export const cluster = clusterId('6f1c2b9e-0b6a-4c3e-9d2f-0123456789ab');
export const otherCluster = clusterId('00000000-0000-4000-8000-000000000001');

export const header: PeerHeader = {
  clusterId: cluster,
  sender: nodeId('node1'),
  storageId: storageId('11111111-2222-4333-8444-555555555555'),
  incarnation: incarnation(7),
  receivedBytes: 123_456_789_012,
};

const headerBytes = 61 + header.sender.length;

/** A frame between nodes with these bytes as its body. */
export function peerFrameAround(body: Uint8Array): Buffer {
  const start = encodePeerFrame(header, []).subarray(0, headerBytes);
  return resealed(Buffer.concat([start, body]));
}

/** A frame between nodes with this value, encoded, as its body. */
export function peerFrameOf(body: unknown): Buffer {
  return peerFrameAround(pack(body));
}

/** Corrects the checksum after a change of the frame. */
export function resealed(frame: Buffer): Buffer {
  return sealFrame(frame, { clusterId: cluster, kind: frameKinds.peer, headerBytes });
}

/** The number of each kind. */
export function numbersOf<Kind extends string>({
  kinds,
}: {
  readonly kinds: Readonly<Record<Kind, readonly [number, unknown]>>;
}): Record<Kind, number> {
  const numbers = Object.entries<readonly [number, unknown]>(kinds).map(([kind, [number]]) => [
    kind,
    number,
  ]);
  return Object.fromEntries(numbers);
}
