// Samples of what older versions wrote: rows, commands and messages with fewer fields than today. The
// missing fields get the values that they had implicitly.

import { describe, expect, test } from 'vitest';
import { command, decodeEntry, payload } from '../../../src/foundation/wire/entry.ts';
import { decodePeerFrame } from '../../../src/foundation/wire/frame.ts';
import { pack } from '../../../src/foundation/wire/msgpack.ts';
import { peerMessage } from '../../../src/foundation/wire/peer-message.ts';
import { decodeRow, stateRow } from '../../../src/foundation/wire/state-row.ts';
import { cluster, numbersOf, peerFrameOf } from './samples.ts';

const commandKinds = numbersOf(command);
const payloadKinds = numbersOf(payload);
const peerKinds = numbersOf(peerMessage);
const rowKinds = numbersOf(stateRow);

const storage = '11111111-2222-4333-8444-555555555555';
const key = 'rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7';
const peer = 'tcp://127.0.0.1:1';
const client = 'tcp://127.0.0.1:2';
const bulk = 'tcp://127.0.0.1:3';
const hlc = [5, 0];

describe('the first version', () => {
  test('wrote control rows without departures, removed members and feature levels', () => {
    const members = [['node1', storage, peer, client, bulk, key, '']];
    const started = [['node1', 3]];
    const settings = [3, 64, 1];
    const bytes = pack([rowKinds.control, members, started, settings, 7, [['node1'], ['node1']]]);
    expect(decodeRow(bytes)).toMatchObject({
      kind: 'control',
      members: [{ node: 'node1', storageId: storage }],
      incarnations: [{ node: 'node1', incarnation: 3, featureLevel: 1 }],
      settings: { replicationFactor: 3, partitions: 64, deadNodeTimeoutMs: 600_000 },
      epoch: 7,
      departures: [],
      removed: [],
      featureLevel: 1,
    });
  });

  test('wrote machine rows without departed replicas', () => {
    const bytes = pack([rowKinds.machine, hlc, [], [['node2', 1, 9]], hlc, 4, 5]);
    expect(decodeRow(bytes)).toMatchObject({ nextOrder: 4, nextConflict: 5, departed: [] });
  });

  test('logged the start of a member without its feature level', () => {
    const command = [commandKinds['member-started'], 'node1', storage, 3];
    const entry = decodeEntry(pack([1, 1, 0, payloadKinds.command, command]));
    expect(entry.payload).toEqual({
      kind: 'command',
      command: {
        kind: 'member-started',
        node: 'node1',
        storageId: storage,
        incarnation: 3,
        featureLevel: 1,
      },
    });
  });

  test('logged a departure without the storage id of the member', () => {
    const command = [commandKinds['member-departing'], 'node1', 1, true];
    const { payload } = decodeEntry(pack([1, 1, 0, payloadKinds.command, command]));
    expect(payload).toEqual({
      kind: 'command',
      command: { kind: 'member-departing', node: 'node1', how: expect.any(String), force: true },
    });
  });

  test('announced its start without its feature level', () => {
    const frame = peerFrameOf([[peerKinds['announce-start'], 3, storage]]);
    expect(decodePeerFrame(frame, { clusterId: cluster })).toMatchObject({
      messages: [{ kind: 'announce-start', incarnation: 3, storageId: storage, featureLevel: 1 }],
    });
  });
});
