// Tests the names, ports, keys and directories of nodes that are added and removed. No process is
// started.

import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Cluster, changeCluster } from '../../../src/cluster/cluster.ts';
import { createCluster } from '../../../src/cluster/lifecycle/create.ts';
import { portsOf } from '../../../src/cluster/lifecycle/start.ts';
import { isMemberLocked, lockMember } from '../../../src/cluster/lock-files.ts';
import { draftJoin, draftReplacement } from '../../../src/cluster/membership/drafts.ts';
import { removedWhileJoining } from '../../../src/cluster/membership/join.ts';
import {
  isJoining,
  joiningMember,
  markJoined,
  removeNode,
} from '../../../src/cluster/membership/member-files.ts';
import { blocksOf, portsOfAddresses } from '../../../src/cluster/ports/port-blocks.ts';
import { nodeId } from '../../../src/core/model/ids.ts';
import { clusterPaths, nodePaths } from '../../../src/foundation/home/home.ts';
import { withMember, withoutMember } from '../../../src/foundation/wire/cluster-file.ts';
import { controlRow } from '../status/report-facts.ts';

const before = process.env.DSYS_HOME;
const basePort = 11_000;
let cluster: Cluster;

beforeEach(async () => {
  process.env.DSYS_HOME = mkdtempSync(join(tmpdir(), 'dsys-members-'));
  cluster = await createCluster({
    paths: clusterPaths('lab'),
    nodes: 3,
    basePort,
    replication: 3,
    partitions: 4,
    deadNodeTimeoutMs: 600_000,
    leaders: 'together',
    zones: ['a', 'b'],
    seed: '1',
  });
});
afterEach(() => {
  rmSync(process.env.DSYS_HOME ?? '', { recursive: true, force: true });
  process.env.DSYS_HOME = before;
});

const out = (node: string) => ({ node: nodeId(node), at: '2026-01-01T00:00:00.000Z' });

describe('a new cluster', () => {
  it('assigns zones to its nodes in turn', () => {
    expect(cluster.file.members.map(({ zone }) => zone)).toEqual(['a', 'b', 'a']);
  });
});

describe('preparing a new node', () => {
  it('uses the next free name and the next free ports of the block', async () => {
    const draft = await draftJoin(cluster.paths, null, 'b');
    expect(draft).toMatchObject({ name: 'node4', isNew: true, kept: null });
    expect(draft.member.zone).toBe('b');
    expect(portsOfAddresses(draft.member.addresses)).toEqual([11_009, 11_010, 11_011]);
    expect(existsSync(nodePaths(cluster.paths, 'node4').identity)).toBe(true);
    draft.release();
  });

  it('reuses the name and the ports of a removed node', async () => {
    await changeCluster(cluster.paths, (file) => withoutMember(file, out('node2')));
    removeNode(cluster.paths, 'node2');
    const draft = await draftJoin(cluster.paths, null, '');
    expect(draft.name).toBe('node2');
    expect(portsOfAddresses(draft.member.addresses)[0]).toBe(basePort + 3);
    draft.release();
  });

  it('gives two concurrent commands different nodes', async () => {
    const drafts = await Promise.all([
      draftJoin(cluster.paths, null, ''),
      draftJoin(cluster.paths, null, ''),
    ]);
    expect(drafts.map(({ name }) => name).sort()).toEqual(['node4', 'node5']);
    const ports = drafts.flatMap(({ member }) => portsOfAddresses(member.addresses));
    expect(new Set(ports).size).toBe(6);
    for (const { release } of drafts) release();
  });

  it('continues after an interruption with the same storage id and keys, with or without a name', async () => {
    const first = await draftJoin(cluster.paths, 'node9', 'c');
    first.release();
    for (const word of ['node9', null]) {
      const again = await draftJoin(cluster.paths, word, '');
      expect(again).toMatchObject({ name: 'node9', isNew: false, member: first.member });
      again.release();
    }
  });

  it('refuses the name of a member', async () => {
    await expect(draftJoin(cluster.paths, 'node2', '')).rejects.toMatchObject({
      code: 'already-exists',
      exitCode: 5,
      hint: expect.stringContaining('dsys start node2'),
    });
  });

  const refused = ['client', 'Client', 'keys', 'starts', 'leader', 'all'];
  it.each([...refused, 'a,b', '../x', 'node.1', ''])(
    'refuses the name %j and does not change the keys of the cluster',
    async (name) => {
      const key = join(cluster.paths.keys, 'client.json');
      const before = readFileSync(key, 'utf8');
      await expect(draftJoin(cluster.paths, name, '')).rejects.toMatchObject({ exitCode: 64 });
      expect(readFileSync(key, 'utf8')).toBe(before);
    },
  );

  it('refuses a name that differs from another only in case', async () => {
    await expect(draftJoin(cluster.paths, 'NODE1', '')).rejects.toMatchObject({
      code: 'already-exists',
      details: { node: 'node1' },
    });
  });

  it('is possible for one command at a time', async () => {
    const draft = await draftJoin(cluster.paths, 'node4', '');
    expect(isMemberLocked(cluster.paths, 'node4')).toBe(true);
    await expect(draftJoin(cluster.paths, '4', '')).rejects.toMatchObject({
      code: 'still-running',
    });
    draft.release();
    lockMember(cluster.paths, 'node4')();
    expect(isMemberLocked(cluster.paths, 'node4')).toBe(false);
  });
});

describe('a node that was removed while it was joining', () => {
  const row = controlRow({ members: [], placement: [[]] });

  it('is to be replaced if it is listed in cluster.json', () => {
    expect(removedWhileJoining(cluster, 'node1', row).hint).toContain('dsys replace node1');
  });

  it('is to join again otherwise, and then gets new storage', async () => {
    const first = await draftJoin(cluster.paths, 'node4', '');
    first.release();
    expect(removedWhileJoining(cluster, 'node4', row).hint).toContain('dsys join node4');
    const second = await draftJoin(cluster.paths, 'node4', '');
    second.release();
    expect(second.member.storageId).not.toBe(first.member.storageId);
  });
});

describe('replacing a node', () => {
  it('keeps its ports and zone, but creates a new storage id and new keys', async () => {
    const old = cluster.file.members[1];
    if (old === undefined) throw new Error('node2');
    mkdirSync(nodePaths(cluster.paths, 'node2').wal);
    const release = lockMember(cluster.paths, 'node2');
    const { member, kept } = await draftReplacement(cluster, old, release);
    expect(member).toMatchObject({ node: 'node2', addresses: old.addresses, zone: 'b' });
    expect(member.storageId).not.toBe(old.storageId);
    expect(member.publicKey).not.toBe(old.publicKey);
    expect(kept).toMatch(/node2\.replaced-\d{4}-/);
    expect(existsSync(join(kept ?? '', 'wal'))).toBe(true);
    expect((await draftReplacement(cluster, old, release)).member).toEqual(member);
    release();
  });

  it('does not keep a directory without data', async () => {
    const old = cluster.file.members[1];
    if (old === undefined) throw new Error('node2');
    const { kept } = await draftReplacement(cluster, old, () => {});
    expect(kept).toBeNull();
  });
});

describe('the members in cluster.json', () => {
  it('have the ports of their addresses and are sorted by number', async () => {
    const { member, release } = await draftJoin(cluster.paths, 'node10', '');
    const after = await changeCluster(cluster.paths, (file) =>
      withMember(withoutMember(file, out('node1')), member),
    );
    release();
    expect(after.nodes).toEqual(['node2', 'node3', 'node10']);
    expect(portsOf(after, 'node10')).toEqual(portsOfAddresses(member.addresses));
    expect(portsOf(after, 'node3')).toEqual([11_006, 11_007, 11_008]);
  });

  it('are no longer marked as joining when they have joined, and an incomplete preparation is ignored', async () => {
    const { name, release } = await draftJoin(cluster.paths, null, '');
    expect(isJoining(cluster.paths, name)).toBe(true);
    writeFileSync(join(nodePaths(cluster.paths, name).root, 'joining.json'), 'half');
    expect(joiningMember(cluster.paths, name)).toBeNull();
    markJoined(cluster.paths, name);
    expect(isJoining(cluster.paths, name)).toBe(false);
    release();
  });
});

describe('the port blocks', () => {
  it('are the first one and those of later members', () => {
    expect(blocksOf(7400, [7400, 7401, 7402])).toEqual([{ basePort: 7400, nodes: 10 }]);
    expect(blocksOf(7400, [7400, 7490, 7491, 7492, 7493])).toEqual([
      { basePort: 7400, nodes: 10 },
      { basePort: 7490, nodes: 10 },
    ]);
  });
});
