// Creates a node of a PBFT cluster. Its signing key is derived from the key of its sockets.

import type { NodeOptions } from '../../core/contract.ts';
import { assert } from '../../core/model/assert.ts';
import { PbftNode } from '../../core/pbft-node.ts';
import type { KeyFile } from '../../foundation/wire/json-file.ts';
import { Seals, StateDigest, signingKeyOf } from '../../foundation/wire/seals.ts';
import { PbftForge } from '../faults/byzantine.ts';

export function createPbftNode({ secretKey }: KeyFile, options: NodeOptions) {
  const { clusterId, pbft: members } = options.bootstrap;
  assert(members !== undefined, 'a PBFT cluster has a signing key for each member');
  const seals = new Seals({ clusterId, members, key: signingKeyOf(secretKey) });
  const node = new PbftNode({ ...options, seals, newDigester: () => new StateDigest() });
  return { node, forge: new PbftForge(seals, options.self) };
}
