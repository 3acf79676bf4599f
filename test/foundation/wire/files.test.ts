// The JSON files of a cluster are read as they were written, and every error names the file, the
// field, and what to do.

import { describe, expect, test } from 'vitest';
import { featureLevelOfThisBuild } from '../../../src/core/model/control-row.ts';
import { clusterId, incarnation, nodeId, storageId } from '../../../src/core/model/ids.ts';
import { DsysError } from '../../../src/foundation/errors.ts';
import {
  bootstrapOf,
  type ClusterFile,
  formatClusterFile,
  newClusterFile,
  parseClusterFile,
  withMember,
  withoutMember,
} from '../../../src/foundation/wire/cluster-file.ts';
import {
  formatIdentityFile,
  formatKeyFile,
  parseIdentityFile,
  parseKeyFile,
} from '../../../src/foundation/wire/json-file.ts';
import { cluster } from './samples.ts';

const publicKey = 'rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7';
const secretKey = 'D:)Q[IlAW!ahhC2ac:9*A}h:p?([4%wOTJ%JR%cs';

const otherStorage = '22222222-2222-4333-8444-555555555555';
const member = {
  node: nodeId('node1'),
  storageId: storageId('11111111-2222-4333-8444-555555555555'),
  addresses: {
    peer: 'tcp://127.0.0.1:7400',
    client: 'tcp://127.0.0.1:7401',
    bulk: 'tcp://127.0.0.1:7402',
  },
  publicKey,
  zone: '',
};
const file: ClusterFile = newClusterFile({
  name: 'lab',
  clusterId: cluster,
  createdAt: '2026-01-02T03:04:05.678Z',
  seed: 'a seed',
  basePort: 7400,
  settings: { replicationFactor: 3, partitions: 64, resolver: 'lww', deadNodeTimeoutMs: 60_000 },
  clientPublicKey: publicKey,
  members: [member, { ...member, node: nodeId('node2') }],
});
const path = '/lab/cluster.json';
const newcomer = { ...member, node: nodeId('node3'), storageId: storageId(otherStorage) };
const at = '2026-02-03T04:05:06.000Z';
const identity = {
  schema: 1,
  clusterId: clusterId(cluster),
  node: nodeId('node1'),
  storageId: member.storageId,
  incarnation: incarnation(3),
  stops: 2,
} as const;

function errorOf(read: () => unknown): DsysError {
  try {
    read();
  } catch (error) {
    if (error instanceof DsysError) return error;
    throw error;
  }
  throw new Error('expected an error');
}

/** The text of the file with one field changed. */
function changed(place: readonly (string | number)[], value: unknown): string {
  const copy = structuredClone(file) as unknown as Record<string | number, unknown>;
  let inner = copy;
  for (const step of place.slice(0, -1)) inner = inner[step] as Record<string | number, unknown>;
  inner[place.at(-1) ?? ''] = value;
  return JSON.stringify(copy);
}

describe('cluster.json', () => {
  test('is read as it was written, and ends with a line break', () => {
    const text = formatClusterFile(file);
    expect(parseClusterFile(text, path)).toEqual(file);
    expect(text.endsWith('}\n')).toBe(true);
  });

  test('is rejected if a single bit has changed', () => {
    const text = formatClusterFile(file);
    const places = ['64', '3,', 'lab', '7400', 'seed"'].map((found) => text.lastIndexOf(found));
    for (const place of places) {
      const flipped = String.fromCharCode(text.charCodeAt(place) ^ 1);
      const damaged = text.slice(0, place) + flipped + text.slice(place + 1);
      const { code, message, hint } = errorOf(() => parseClusterFile(damaged, path));
      expect(code).toBe('config-invalid');
      expect(message).toContain(`${path}: the file is damaged or was edited`);
      expect(hint).toContain('remove its line "checksum"');
    }
  });

  test('can be edited if the checksum is removed', () => {
    const text = formatClusterFile(file).replaceAll('"partitions": 64', '"partitions": 32');
    expect(() => parseClusterFile(text, path)).toThrow('checksum');
    const without = text.replace(/^ *"checksum".*\n/m, '');
    expect(parseClusterFile(without, path).settings.partitions).toBe(32);
  });

  test('contains the initial state of every node, with the feature level of the version that wrote it', () => {
    const { members, settings } = file;
    const featureLevel = featureLevelOfThisBuild;
    expect(bootstrapOf(file)).toEqual({ clusterId: cluster, members, settings, featureLevel });
  });

  test('has a signing key for every node of a PBFT cluster', () => {
    const names = ['node1', 'node2', 'node3', 'node4'];
    const members = names.map((name) => ({ ...member, node: nodeId(name) }));
    const pbft = Object.fromEntries(names.map((name, at) => [name, String(at).repeat(64)]));
    const text = (keys: object): string => {
      const { checksum: _, ...content } = JSON.parse(
        formatClusterFile(newClusterFile({ ...file, members }, { pbft })),
      );
      return JSON.stringify({ ...content, birth: { ...content.birth, pbft: keys } });
    };
    expect(parseClusterFile(text(pbft), path).birth.pbft).toEqual(pbft);
    for (const keys of [{}, { ...pbft, node4: 'x' }, { ...pbft, node5: pbft.node1 }])
      expect(errorOf(() => parseClusterFile(text(keys), path))).toMatchObject({
        code: 'config-invalid',
        message: expect.stringContaining('birth.pbft'),
      });
  });

  test('names the etcd cluster and all addresses of its members, which older files do not', () => {
    const older = { url: 'etcd://a:2379', isAttached: true };
    const etcd = { ...older, id: '34d206e8da86c8d', others: { node1: ['[fd00::1]:2379'] } };
    for (const facts of [older, etcd])
      expect(parseClusterFile(formatClusterFile({ ...file, etcd: facts }), path).etcd).toEqual(
        facts,
      );
    for (const wrong of [{ id: 'x' }, { others: { node1: ['a'] } }])
      expect(
        errorOf(() => parseClusterFile(changed(['etcd'], { ...etcd, ...wrong }), path)).code,
      ).toBe('config-invalid');
  });

  test('keeps the initial state when members join and leave', () => {
    const joined = withMember(file, newcomer);
    const left = withoutMember(joined, { node: member.node, at });
    const again = parseClusterFile(formatClusterFile(left), path);
    expect(again.members.map(({ node }) => node)).toEqual(['node2', 'node3']);
    expect(again.removed).toEqual([{ node: 'node1', storageId: member.storageId, at }]);
    expect(bootstrapOf(again)).toEqual(bootstrapOf(file));
  });

  test('replaces a member with the same name, but does not accept a removed storage id', () => {
    const moved = { ...newcomer, zone: 'b' };
    expect(withMember(withMember(file, newcomer), moved).members.at(-1)).toEqual(moved);
    expect(withMember(withMember(file, newcomer), moved).members).toHaveLength(3);
    const left = withoutMember(file, { node: member.node, at });
    expect(() => withMember(left, member)).toThrow('was removed');
    const replaced = withMember(left, { ...newcomer, node: member.node });
    expect(replaced.members.map(({ node }) => node)).toEqual(['node2', 'node1']);
  });

  test('ignores the removal of an unknown member, and keeps the last member', () => {
    expect(withoutMember(file, { node: nodeId('node9'), at })).toBe(file);
    const alone = withoutMember(file, { node: member.node, at });
    expect(() => withoutMember(alone, { node: nodeId('node2'), at })).toThrow('last member');
  });

  test('remembers the last 256 removed members', () => {
    let many = file;
    for (let number = 1; number <= 300; number++) {
      const node = nodeId(`n${number}`);
      const uuid = storageId(otherStorage.replace('22222222', `${10_000_000 + number}`));
      many = withoutMember(withMember(many, { ...newcomer, node, storageId: uuid }), { node, at });
    }
    expect(many.removed).toHaveLength(256);
    expect(many.removed.at(-1)?.node).toBe('n300');
    expect(parseClusterFile(formatClusterFile(many), path)).toEqual(many);
  });

  test('of the first version has default values for the missing fields', () => {
    const { birth: _, removed: __, ...old } = file;
    const settings = { replicationFactor: 3, partitions: 64, resolver: 'lww' } as const;
    const read = parseClusterFile(JSON.stringify({ ...old, settings }), path);
    const now = { ...settings, deadNodeTimeoutMs: 600_000 };
    expect(read).toMatchObject({ settings: now, removed: [] });
    const { members } = file;
    expect(read.birth).toEqual({ members, settings: now, featureLevel: 1 });
    const rewritten = parseClusterFile(formatClusterFile(withMember(read, newcomer)), path);
    expect(rewritten.birth).toEqual(read.birth);
  });

  test('may have unknown fields', () => {
    const text = changed(['color'], 'blue');
    expect(parseClusterFile(text, path)).toEqual(file);
  });

  test.each([
    [['schema'], 2, 'schema: expected a whole number from 1 to 1, found 2'],
    [['name'], '', 'name: expected the name of the cluster, found ""'],
    [['clusterId'], 'lab', 'clusterId: expected a UUID in lower case, found "lab"'],
    [['createdAt'], 'yesterday', 'createdAt: expected a time in ISO 8601, found "yesterday"'],
    [['basePort'], 70_000, 'basePort: expected a whole number from 1 to 65535, found 70000'],
    [['seed'], undefined, 'seed: expected text, found nothing'],
    [['settings'], [], 'settings: expected an object, found []'],
    [
      ['settings', 'partitions'],
      0,
      'settings.partitions: expected a whole number from 1 to 65536, found 0',
    ],
    [['settings', 'resolver'], 'x', 'settings.resolver: expected lww, found "x"'],
    [
      ['settings', 'deadNodeTimeoutMs'],
      0,
      'settings.deadNodeTimeoutMs: expected a whole number from 1 to 31536000000, found 0',
    ],
    [['birth'], null, 'birth: expected an object, found null'],
    [['birth', 'members'], [], 'birth.members: expected 1 to 1024 members, found []'],
    [
      ['birth', 'featureLevel'],
      0,
      'birth.featureLevel: expected a whole number from 1 to 65535, found 0',
    ],
    [['removed'], {}, 'removed: expected a list, found {}'],
    [
      ['removed'],
      [{}],
      'removed[0].node: expected a name of letters, digits, . _ -, found nothing',
    ],
    [['clientPublicKey'], 'k', 'clientPublicKey: expected a key of 40 characters (Z85), found "k"'],
    [['members'], [], 'members: expected 1 to 1024 members, found []'],
    [['members'], {}, 'members: expected a list, found {}'],
    [
      ['members', 1, 'node'],
      'a b',
      'members[1].node: expected a name of letters, digits, . _ -, found "a b"',
    ],
    [['members', 1, 'node'], 'node1', 'members: expected unique names, found'],
    [
      ['members', 0, 'storageId'],
      5,
      'members[0].storageId: expected a UUID in lower case, found 5',
    ],
    [
      ['members', 0, 'addresses', 'bulk'],
      'x',
      'members[0].addresses.bulk: expected tcp://HOST:PORT, found "x"',
    ],
    [
      ['members', 0, 'zone'],
      null,
      'members[0].zone: expected text of at most 64 characters, found null',
    ],
  ])('%j = %j is rejected', (place, value, message) => {
    const error = errorOf(() => parseClusterFile(changed(place, value), path));
    expect(error.code).toBe('config-invalid');
    expect(error.message).toContain(`/lab/cluster.json: ${message}`);
    expect(error.hint).toContain('dsys rm NAME');
  });

  test.each(['', '{', 'null', '[]', '7'])('%j is rejected', (text) => {
    const error = errorOf(() => parseClusterFile(text, path));
    expect(error.code).toBe('config-invalid');
    expect(error.message).toMatch(/^\/lab\/cluster\.json: (expected|not valid JSON)/);
  });
});

describe('identity.json', () => {
  test('is read as it was written', () => {
    expect(parseIdentityFile(formatIdentityFile(identity), '/lab/node1/identity.json')).toEqual(
      identity,
    );
  });

  test('is rejected with the name of the invalid field', () => {
    const text = formatIdentityFile({ ...identity, incarnation: incarnation(-1) });
    const error = errorOf(() => parseIdentityFile(text, '/lab/node1/identity.json'));
    expect(error.message).toContain('/lab/node1/identity.json: incarnation: expected');
    expect(error.hint).toContain('dsys replace');
  });
});

describe('a key file', () => {
  test('is read as it was written', () => {
    const pair = { publicKey, secretKey };
    expect(parseKeyFile(formatKeyFile(pair), '/lab/keys/node1.json')).toEqual(pair);
  });

  test('is not quoted in error messages', () => {
    for (const text of [JSON.stringify({ secretKey }), `{"secretKey":"${secretKey}`, 'null', '']) {
      const error = errorOf(() => parseKeyFile(text, '/lab/keys/node1.json'));
      expect(error.code).toBe('config-invalid');
      expect(error.message).toContain('/lab/keys/node1.json');
      expect(
        JSON.stringify([error.message, error.hint, error.details, String(error.cause)]),
      ).not.toContain(secretKey.slice(0, 8));
    }
  });
});
