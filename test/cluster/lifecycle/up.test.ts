// Tests concurrent commands that create and start the same cluster. None may remove files of
// another.

import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createCluster, type NewCluster } from '../../../src/cluster/lifecycle/create.ts';
import { openStoppable } from '../../../src/cluster/lifecycle/down.ts';
import { executePlan } from '../../../src/cluster/lifecycle/up.ts';
import { planUp, type UpOptions } from '../../../src/cluster/lifecycle/up-plan.ts';
import { withStartLock } from '../../../src/cluster/lock-files.ts';
import { processFacts, writePidRecord } from '../../../src/cluster/processes/processes.ts';
import { noProgress } from '../../../src/cluster/wait-until.ts';
import {
  clusterPaths,
  nodePaths,
  resolveCluster,
  useCluster,
} from '../../../src/foundation/home/home.ts';

const options: UpOptions = { name: 'lab', nodes: 1, wait: 'none', limit: { timeoutMs: 1000 } };
const before = process.env.DSYS_HOME;

beforeEach(() => {
  process.env.DSYS_HOME = mkdtempSync(join(tmpdir(), 'dsys-up-'));
});
afterEach(() => {
  rmSync(process.env.DSYS_HOME ?? '', { recursive: true, force: true });
  process.env.DSYS_HOME = before;
});

/** Creates the cluster and runs `meanwhile` just before its nodes are started. */
async function upWith(meanwhile: () => void): Promise<unknown> {
  const plan = await planUp(options);
  const progress = { ...noProgress, begin: meanwhile };
  return executePlan(plan, { options, progress }).catch((cause: unknown) => cause);
}

describe('up without a name', () => {
  const unnamed: UpOptions = { ...options, name: undefined };
  const create = async (name: string, isTemporary = false): Promise<unknown> =>
    createCluster((await planUp({ ...options, name, isTemporary })).create as NewCluster);

  it('resumes the only cluster, as all other commands use it', async () => {
    await create('shop');
    await expect(planUp(unnamed)).resolves.toMatchObject({ name: 'shop', create: null });
  });

  it('leaves the temporary cluster of another command alone, as down does', async () => {
    await create('search', true);
    await expect(planUp(unnamed)).resolves.toMatchObject({ name: 'lab' });
    await expect(openStoppable(undefined)).rejects.toMatchObject({ code: 'cluster-not-found' });
    expect((await openStoppable('search')).paths.name).toBe('search');
    expect((await resolveCluster(undefined)).name).toBe('search');
    await create('lab', true);
    await expect(planUp(unnamed)).rejects.toThrow('lab is the temporary cluster');
    await create('shop');
    await expect(planUp(unnamed)).resolves.toMatchObject({ name: 'shop' });
    expect((await openStoppable(undefined)).paths.name).toBe('shop');
  });

  it('creates none beside several, of which no one is selected', async () => {
    await create('shop');
    await create('two');
    await expect(planUp(unnamed)).rejects.toMatchObject({
      code: 'cluster-not-found',
      hint: expect.stringContaining('dsys up --name shop'),
    });
    useCluster('two');
    await expect(planUp(unnamed)).resolves.toMatchObject({ name: 'two', create: null });
    expect(useCluster('shop')).toBe('two');
  });
});

describe('up --consensus pbft', () => {
  const pbft: UpOptions = { ...options, nodes: undefined, consensus: 'pbft' };

  it('creates four nodes, and a key for each with which it signs', async () => {
    const plan = await planUp(pbft);
    expect(plan.create).toMatchObject({ nodes: 4, partitions: 1, replication: 4 });
    const { file } = await createCluster(plan.create as NewCluster);
    expect(Object.keys(file.birth.pbft ?? {})).toEqual(['node1', 'node2', 'node3', 'node4']);
    await expect(planUp(pbft)).resolves.toMatchObject({ create: null });
  });

  it('needs 4, 7, 10, … nodes', async () => {
    const errorFor = (nodes: number) => planUp({ ...pbft, nodes }).catch((cause: unknown) => cause);
    expect(await errorFor(3)).toMatchObject({
      exitCode: 64,
      message: 'PBFT needs 4, 7, 10, … nodes; with 3, none of them may lie',
      hint: 'use more: dsys up --consensus pbft --nodes 4',
    });
    expect(await errorFor(6)).toMatchObject({
      message: 'PBFT needs 4, 7, 10, … nodes; 6 tolerate no more lies than 4',
      hint: 'use 4 or 7: dsys up --consensus pbft --nodes 7',
    });
    expect(await errorFor(30)).toMatchObject({
      hint: 'use 28: dsys up --consensus pbft --nodes 28',
    });
  });

  it('refuses settings that only Raft has', async () => {
    for (const other of [{ replication: 3 }, { partitions: 2 }, { engine: 'etcd' as const }])
      await expect(planUp({ ...pbft, ...other })).rejects.toMatchObject({
        code: 'unsupported',
        exitCode: 64,
        message: `a PBFT cluster does not support the setting ${Object.keys(other)[0]}`,
      });
  });

  it('does not change the algorithm of a cluster', async () => {
    await createCluster((await planUp(options)).create as NewCluster);
    await expect(planUp({ ...pbft, nodes: 4 })).rejects.toMatchObject({
      exitCode: 5,
      message: 'cluster lab already exists with consensus raft, not pbft',
      hint: expect.stringContaining('dsys up --name NAME --consensus pbft'),
    });
  });
});

describe('up', () => {
  it.each([
    [{ '': 'siblings' }, 'siblings'],
    [{ 'n:': 'counter', 'cart:': 'siblings' }, '{"cart:":"siblings","n:":"counter"}'],
  ] as const)('names other conflict rules %j as the flag takes them', async (conflicts, text) => {
    await createCluster((await planUp(options)).create as NewCluster);
    await expect(planUp({ ...options, conflicts })).rejects.toMatchObject({
      message: `cluster lab already exists with conflicts lww, not ${text}`,
    });
  });

  it.each([
    [{ zones: ['a', 'b'] }, 'zones none, not a,b', 'up --name NAME --zones a,b'],
    [{ deadNodeTimeout: 90_000 }, 'dead-node-timeout 10m, not 1m30s', 'configure --dead-node'],
  ])('does not ignore %j for a cluster that exists', async (other, message, hint) => {
    await createCluster((await planUp(options)).create as NewCluster);
    await expect(planUp({ ...options, ...other })).rejects.toMatchObject({
      message: `cluster lab already exists with ${message}`,
      hint: expect.stringContaining(hint),
    });
  });

  it('accepts the zones and the timeout with which the cluster was created', async () => {
    const same = { ...options, zones: ['a', 'b', 'c', 'unused'], deadNodeTimeout: 90_000 };
    await createCluster((await planUp(same)).create as NewCluster);
    expect((await planUp(same)).create).toBeNull();
  });

  it('does not remove its new cluster if another command has started the nodes first', async () => {
    const paths = clusterPaths('lab');
    const { pid } = process;
    const startTime = processFacts(pid).startTime ?? '';
    const error = await upWith(() =>
      writePidRecord(nodePaths(paths, 'node1'), { pid, startTime, startedAt: Date.now() }),
    );
    expect(error).toMatchObject({ code: 'still-running', exitCode: 5 });
    expect(existsSync(paths.clusterFile)).toBe(true);
  });

  it('reports that the cluster was removed while it was starting', async () => {
    const paths = clusterPaths('lab');
    const error = await upWith(() => rmSync(paths.root, { recursive: true }));
    expect(error).toMatchObject({ code: 'cluster-not-found' });
    await expect(withStartLock(paths, async () => 'alone')).rejects.toMatchObject({ exitCode: 4 });
  });
});
