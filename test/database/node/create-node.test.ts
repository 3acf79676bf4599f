// A node does not start if it is not a member of its cluster.

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Member } from '../../../src/core/model/control-row.ts';
import { clusterId, nodeId, storageId } from '../../../src/core/model/ids.ts';
import { openNode } from '../../../src/database/node/create-node.ts';
import { isRemoval, reportOf } from '../../../src/database/node/exit-report.ts';
import {
  formatClusterFile,
  newClusterFile,
  withMember,
  withoutMember,
} from '../../../src/foundation/wire/cluster-file.ts';

const publicKey = 'rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7';
const address = 'tcp://127.0.0.1:1';
const member = (number: number, generation = 1): Member => ({
  node: nodeId(`node${number}`),
  storageId: storageId(`0000000${generation}-0000-4000-8000-00000000000${number}`),
  addresses: { peer: address, client: address, bulk: address },
  publicKey,
  zone: '',
});
const created = newClusterFile({
  name: 'lab',
  clusterId: clusterId('11111111-1111-4111-8111-111111111111'),
  createdAt: '2026-01-02T03:04:05.678Z',
  seed: 'a seed',
  basePort: 7400,
  settings: { replicationFactor: 3, partitions: 4, resolver: 'lww', deadNodeTimeoutMs: 60_000 },
  clientPublicKey: publicKey,
  members: [1, 2, 3].map((number) => member(number)),
});
const withoutNode3 = withoutMember(created, {
  node: nodeId('node3'),
  at: '2026-02-03T04:05:06.000Z',
});

let home = '';
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'dsys-assembly-'));
});
afterEach(() => rmSync(home, { recursive: true, force: true }));

function start(name: string, file: typeof created): Promise<unknown> {
  writeFileSync(join(home, 'cluster.json'), formatClusterFile(file));
  const onFatal = (error: unknown): void => {
    throw error;
  };
  return openNode({ home, name, onFatal });
}

describe('a start', () => {
  test('of a removed node fails, and does not create any files', async () => {
    const error = await start('node3', withoutNode3).catch((cause: unknown) => cause);
    expect(error).toMatchObject({ code: 'member-removed', exitCode: 1 });
    expect(isRemoval(error)).toBe(true);
    expect(reportOf(error)).toMatchObject({ code: 'member-removed', exitCode: 1 });
    expect(readdirSync(home)).toEqual(['cluster.json']);
  });

  test('with the name of a removed node is a start of the new member with that name', async () => {
    const file = withMember(withoutNode3, member(3, 2));
    await expect(start('node3', file)).rejects.toMatchObject({ code: 'storage-wiped' });
  });

  test('of an unknown node fails with the names of the nodes', async () => {
    const error = await start('node9', withoutNode3).catch((cause: unknown) => cause);
    expect(error).toMatchObject({
      code: 'node-not-found',
      message: 'cluster lab has no node node9; its nodes are node1, node2',
    });
    expect(isRemoval(error)).toBe(false);
  });
});
