// Tests that a power failure right after a command loses no file that cannot be created again.

import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { type Cluster, changeCluster, readCluster } from '../../../src/cluster/cluster.ts';
import { createCluster } from '../../../src/cluster/lifecycle/create.ts';
import { draftJoin } from '../../../src/cluster/membership/drafts.ts';
import { joiningMember } from '../../../src/cluster/membership/member-files.ts';
import { clusterPaths } from '../../../src/foundation/home/home.ts';
import { withMember } from '../../../src/foundation/wire/cluster-file.ts';
import { SyncedDisk } from './synced-disk.ts';

let home: string;
let disk: SyncedDisk;

beforeEach(async () => {
  home = mkdtempSync(join(tmpdir(), 'dsys-power-'));
  vi.stubEnv('DSYS_HOME', home);
  disk = await SyncedDisk.watch();
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  rmSync(home, { recursive: true, force: true });
});

function create(): Promise<Cluster> {
  return createCluster({
    paths: clusterPaths('lab'),
    nodes: 3,
    basePort: 11_000,
    replication: 3,
    partitions: 4,
    deadNodeTimeoutMs: 600_000,
    leaders: 'together',
    zones: [],
    seed: '1',
  });
}

/** All files below DSYS_HOME with their text. */
function files(): Record<string, string> {
  const paths = readdirSync(home, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  return Object.fromEntries(paths.sort().map((path) => [path, readFileSync(path, 'utf8')]));
}

describe.runIf(existsSync('/proc/self/fd'))('a power failure', () => {
  it('after creating a cluster keeps its file, its keys and the identity of each node', async () => {
    await create();
    const before = files();
    expect(Object.keys(before)).toHaveLength(8);
    disk.cutPower(home);
    expect(files()).toEqual(before);
  });

  it('after preparing a node keeps everything that a second `join` needs', async () => {
    const { paths } = await create();
    const { name, member, release } = await draftJoin(paths, null, '');
    release();
    disk.cutPower(home);
    expect(joiningMember(paths, name)).toEqual(member);
  });

  it('after changing the members keeps the new cluster.json', async () => {
    const { paths } = await create();
    const { member, release } = await draftJoin(paths, null, '');
    release();
    await changeCluster(paths, (file) => withMember(file, member));
    disk.cutPower(home);
    expect(readCluster(paths).nodes).toEqual(['node1', 'node2', 'node3', 'node4']);
  });
});

describe('a directory without cluster.json', () => {
  it('is recreated if `up` was interrupted before it had created the cluster', async () => {
    const { paths } = await create();
    rmSync(paths.clusterFile);
    expect((await create()).nodes).toHaveLength(3);
  });

  it('is not changed if it contains anything else', async () => {
    const { paths } = await create();
    rmSync(paths.clusterFile);
    writeFileSync(join(paths.root, 'node1', 'notes.txt'), 'mine');
    await expect(create()).rejects.toMatchObject({ code: 'already-exists' });
    expect(readFileSync(join(paths.root, 'node1', 'notes.txt'), 'utf8')).toBe('mine');
  });
});
