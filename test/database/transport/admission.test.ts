// Which connections and frames a node accepts.

import { describe, expect, test } from 'vitest';
import type { Member } from '../../../src/core/model/control-row.ts';
import { nodeId, storageId } from '../../../src/core/model/ids.ts';
import {
  Admission,
  keyHashOf,
  routingIdOf,
  senderOf,
} from '../../../src/database/transport/admission.ts';

const node1 = nodeId('node-1.a_b');
const member = (publicKey: string): Member => ({
  node: node1,
  storageId: storageId('s'),
  addresses: { peer: '', client: '', bulk: '' },
  publicKey,
  zone: '',
});
const idWith = (publicKey: string): string =>
  routingIdOf({ node: node1, publicKey, instance: '1a2b3c4d' });

describe('a routing id', () => {
  test('contains the name of the node and a hash of its key', () => {
    expect(senderOf(idWith('a/-key'))).toEqual({ node: node1, keyHash: keyHashOf('a/-key') });
    expect(keyHashOf('a/-key')).not.toBe(keyHashOf('a/-kez'));
  });

  test.each(['', 'node1', '/x', 'a/b/c', 'node1/', 'node1/zz-1', '\u0000\u0001'])(
    'is invalid: %j',
    (text) => expect(senderOf(text)).toBeNull(),
  );
});

describe('admission', () => {
  test('is granted to the current keys of the members, and to clients', () => {
    const admission = new Admission('client');
    const { peerKeys, clientKeys } = admission;
    expect([...clientKeys, ...peerKeys]).toEqual([]);
    admission.setMembers([member('old')]);
    expect([[...peerKeys], [...clientKeys]]).toEqual([['old'], ['old', 'client']]);
    expect([admission.admits(idWith('old')), admission.admits(idWith('new'))]).toEqual([
      true,
      false,
    ]);
    admission.setMembers([member('new')]);
    expect([[...peerKeys], [...clientKeys]]).toEqual([['new'], ['new', 'client']]);
    expect([admission.admits(idWith('old')), admission.admits(idWith('new'))]).toEqual([
      false,
      true,
    ]);
    admission.setMembers([]);
    expect(admission.admits(idWith('new'))).toBe(false);
  });

  test('needs the hash of a key', () => {
    const admission = new Admission('client');
    admission.setMembers([member('key')]);
    expect(admission.admits('node-1.a_b/1a2b3c4d')).toBe(false);
    expect(admission.admits('node2/1a2b3c4d')).toBe(false);
    expect(admission.admits('')).toBe(false);
  });
});
