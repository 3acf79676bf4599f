// The columns of the table. A verb throws unless it succeeds, or is refused for a reason that follows from
// the injected fault. Operations use a client that was connected before the fault; commands connect anew.

import assert from 'node:assert/strict';
import type { ClusterReport } from '../../../src/cluster/status/report.ts';
import { waitUntil } from '../../../src/cluster/wait-until.ts';
import type { Changes } from '../../../src/database/client/api.ts';
import { DsysError } from '../../../src/foundation/errors.ts';
import type { BenchCluster } from '../../lib/cluster.ts';
import type { LastingFault, Victim } from './faults.ts';

export interface RowContext extends Victim {
  readonly cluster: BenchCluster;
  readonly fault: LastingFault;
  /** Returns a key with this prefix, in the partition of `key`. */
  readonly keyFor: (prefix: string) => string;
  /** Another node with a replica of `key`. */
  readonly peer: string;
  /** Every `get` takes over half of its default timeout. */
  readonly isSlow: boolean;
  /** One key of each partition. */
  readonly partitionKeys: readonly string[];
  /** A watch of the prefix `watched`, which began before the fault. */
  readonly changes: Changes;
}

/** Resolves to `refused` after a correct refusal, and to `unknown` if the fault hides the outcome. */
export type Verb = (row: RowContext) => Promise<unknown>;

/** These keys have the value `stored` before the fault begins. */
export const storedKeys = Array.from({ length: 20 }, (_, number) => `stored:${number}`);

/** An election may take this long on a busy machine. */
export const electionMs = 6000;
const timeoutMs = 15_000;
const patient = ['--timeout', '40s'];
/** A refusal must come long before the timeout, even on a busy machine. */
const refusalMsMax = 12_000;

const lacksReplica = ({ fault }: RowContext) => fault.harm === 'down' || fault.harm === 'useless';

function atEachLevel(
  name: string,
  run: (
    row: RowContext,
    options: { consistency: 'one' | 'quorum' | 'all'; timeoutMs: number },
  ) => Promise<unknown>,
): Record<string, Verb> {
  return {
    [`${name} one`]: (row) =>
      run(row, { consistency: 'one', timeoutMs }).catch((error: unknown) => {
        // A node that resets connections accepts new ones, and a write at `one` is never sent twice.
        const isUnknown = error instanceof DsysError && error.code === 'outcome-unknown';
        if (isUnknown && row.fault.name === 'clients-reset') return 'unknown';
        throw error;
      }),
    [`${name} quorum`]: (row) => run(row, { consistency: 'quorum', timeoutMs }),
    [`${name} all`]: async (row) => {
      try {
        await run(row, {
          consistency: 'all',
          // The leader waits for a replica that it still hears from, and refuses just before the timeout.
          timeoutMs: lacksReplica(row) ? 5000 : timeoutMs,
        });
        return assert(name === 'get' || !lacksReplica(row), 'it succeeded without a replica');
      } catch (error) {
        if (!(error instanceof DsysError) || !lacksReplica(row)) throw error;
        if (['unavailable', 'not-at-all'].includes(error.code)) return 'refused';
        throw error;
      }
    },
  };
}

async function expectChange({ db }: RowContext, changes: Changes, key: string): Promise<void> {
  await changes.ready;
  await db.put(key, 'changed', { timeoutMs });
  assert.equal((await changes.next()).value?.key, key);
}

/** These run at the same time. */
export const operations: Readonly<Record<string, Verb>> = {
  ...atEachLevel('put', ({ db, keyFor }, options) =>
    db.put(keyFor(options.consistency), 'x', options),
  ),
  ...atEachLevel('get', async ({ db, keyFor }, options) =>
    assert.equal((await db.get(keyFor('read'), options)).text, 'stored'),
  ),
  del: async ({ db, keyFor }) => {
    await db.del(keyFor('deleted'), { timeoutMs });
    assert.equal((await db.get(keyFor('deleted'), { timeoutMs })).found, false);
  },
  incr: async ({ db, keyFor }) =>
    assert.equal((await db.incr(keyFor('counter'), 1, { timeoutMs })).value, 1),
  scan: async ({ db }) => {
    const keys: string[] = [];
    for await (const { key } of db.scan({ prefix: 'stored:', timeoutMs })) keys.push(key);
    assert.deepEqual(keys, [...storedKeys].sort());
  },
  txn: async ({ db, keyFor }) => {
    const keys = [keyFor('txn'), 'txn:a', 'txn:b', 'txn:c'];
    await db.transaction((tx) => Promise.all(keys.map((key) => tx.incr(key))), { timeoutMs });
    const values = await Promise.all(keys.map((key) => db.get(key, { timeoutMs })));
    assert(values.every(({ text }) => text === '1'));
  },
  'old watch': (row) => expectChange(row, row.changes, row.keyFor('watched')),
  'new watch': (row) => expectChange(row, row.db.watch({ prefix: 'new' }), row.keyFor('new')),
  lock: async ({ db }) => (await db.lock('lock', { waitMs: timeoutMs })).release(),
  elect: async ({ db }) => (await db.elect('election', 'me', { waitMs: timeoutMs })).resign(),
  expiry: async ({ db, keyFor }) => {
    await db.put(keyFor('ttl'), 'x', { ttlMs: 300, timeoutMs });
    const ask = async () => !(await db.get(keyFor('ttl'), { timeoutMs })).found || null;
    assert(await waitUntil({ ask, everyMs: 100, timeoutMs }), 'the value did not expire');
  },
};

/** These also run at the same time, after all writes. */
export const queries: Readonly<Record<string, Verb>> = {
  'dsys get': ({ cluster, keyFor }) => cluster.dsys('get', keyFor('read'), ...patient),
  'snapshot save': async ({ cluster, fault, node }) => {
    const save = ['save', 'saved'];
    const { exitCode, output } = await cluster.attempt('snapshot', ...save);
    // The faulty node may have a write at `one` that it cannot merge, and that the snapshot would lack.
    const { error } = output as { error?: Pick<DsysError, 'code' | 'details'> };
    const isRightRefusal =
      fault.harm !== 'none' &&
      error?.code === 'invalid-argument' &&
      String(error.details.refused) === 'unmerged' &&
      String(error.details.nodes) === node;
    assert(exitCode === 0 || isRightRefusal, JSON.stringify(output));
    const saved =
      exitCode === 0 ? output : await cluster.dsys('snapshot', ...save, '--allow', 'unmerged');
    assert((saved as { consistent: boolean }).consistent, 'the snapshot is not one point in time');
    return exitCode === 0 ? 'ok' : 'refused';
  },
  'wait leader, status': async (row) => {
    await row.cluster.dsys('wait', '--for', 'leader', ...patient);
    const { data, healthReason } = await readStatusAfterElections(row);
    assert.equal(data.unavailable, 0, `status calls partitions unavailable: ${healthReason}`);
    assert(!lacksReplica(row) || data.underReplicated > 0, 'status counts a useless replica');
  },
  'wait all-up': (row) =>
    row.fault.harm === 'none'
      ? row.cluster.dsys('wait', '--for', 'all-up', ...patient)
      : mayBeRefused(row, ['wait', '--for', 'all-up', '--timeout', '1s'], 'not-ready'),
  'wait converged': async (row) => {
    const { cluster, fault, node } = row;
    if (fault.harm === 'useless')
      return mayBeRefused(row, ['wait', '--for', 'converged', '--timeout', '1s'], 'not-ready');
    const result = await cluster.dsys('wait', '--for', 'converged', ...patient);
    const { leftOut } = result as { leftOut: { nodes: { name: string }[] } | null };
    return assert.deepEqual(
      leftOut?.nodes.map(({ name }) => name) ?? [],
      fault.harm === 'none' ? [] : [node],
    );
  },
};

/** These run one after the other. */
export const changesOfMembers: Readonly<Record<string, Verb>> = {
  join: async (row) => {
    await row.cluster.dsys('join', 'extra', ...patient);
    assert(shareAPartition(await readStatus(row), ['extra']), 'the new node has no replica');
  },
  leave: async (row) => {
    const report = await readStatus(row);
    const other = otherNode(row, report);
    if (lacksReplica(row) && shareAPartition(report, [row.node]))
      return mayBeRefused(row, ['leave', other, ...patient], 'member-needed');
    return row.cluster.dsys('leave', other, ...patient);
  },
  replace: async (row) => {
    const { cluster } = row;
    const report = await readStatus(row);
    const other = otherNode(row, report);
    await cluster.dsys('kill', other);
    if (!lacksReplica(row) || !shareAPartition(report, [row.node, other]))
      return cluster.dsys('replace', other, ...patient);
    // A partition has now lost two of its three replicas.
    assert.equal(await mayBeRefused(row, ['replace', other, ...patient], 'unavailable'), 'refused');
    await cluster.start(other);
    return 'refused';
  },
  'remove the faulty node': async (row) => {
    const { cluster, fault, node } = row;
    if (['kill', 'stop'].includes(fault.name)) return cluster.dsys('replace', node, ...patient);
    // A node that cannot hand its data over has to be given up.
    if (fault.harm === 'useless') await cluster.dsys('kill', node);
    return cluster.dsys('leave', node, '--force', ...patient);
  },
  'scan afterwards': async (row) => operations.scan?.(row),
};

function readStatus({ cluster }: RowContext): Promise<ClusterReport> {
  return cluster.dsys('status') as Promise<ClusterReport>;
}

/**
 * Lost messages can cause an election at any time, so a partition may lack a leader if it soon has one again.
 * The term need not rise, because the first status can already have the candidate's. So this also accepts a
 * status that wrongly omits a leader for a moment, which only the rows of other faults detect.
 */
async function readStatusAfterElections(row: RowContext): Promise<ClusterReport> {
  const first = await readStatus(row);
  const electing = first.consensus.partitions.filter(({ available }) => !available);
  const isElection = electing.length > 0 && electing.every(({ leader }) => leader === null);
  if (row.fault.name !== 'flaky' || !isElection) return first;
  const ask = () => readStatus(row).then((each) => (each.data.unavailable === 0 ? each : null));
  const later = (await waitUntil({ ask, everyMs: 500, timeoutMs: electionMs })) ?? first;
  const termOf = (id: number) => later.consensus.partitions.find((each) => each.id === id)?.term;
  return electing.every(({ id, term }) => Number(termOf(id)) >= term) ? later : first;
}

function otherNode({ node }: RowContext, { nodes }: ClusterReport): string {
  return nodes.find(({ name }) => name !== node && name !== 'extra')?.name ?? '';
}

function shareAPartition({ consensus }: ClusterReport, nodes: readonly string[]): boolean {
  return consensus.partitions.some(({ replicas }) =>
    nodes.every((node) => replicas.includes(node)),
  );
}

/** A refusal must have this code, come early, and name the faulty node or its fault. */
async function mayBeRefused(
  { cluster, fault, node }: RowContext,
  [command = '', ...rest]: readonly string[],
  code: string,
): Promise<'ok' | 'refused'> {
  const begin = performance.now();
  const { exitCode, output } = await cluster.attempt(command, ...rest);
  if (exitCode === 0) return 'ok';
  const { error } = output as {
    error: { code: string; details: { nodes?: string[]; faults?: string[] } };
  };
  const shown = JSON.stringify(error);
  const { nodes = [], faults = [] } = error.details;
  assert(error.code === code, shown);
  assert(
    fault.harm === 'down' ? nodes.includes(node) : faults.includes('f1'),
    `wrong cause: ${shown}`,
  );
  assert(performance.now() - begin < refusalMsMax, `late refusal: ${shown}`);
  return 'refused';
}
