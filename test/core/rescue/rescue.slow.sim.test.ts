// Rescues from the disks of simulated clusters under faults. Each partition is taken from random disks at
// random moments, and the result is compared with what the cluster has really committed.

import { expect, test } from 'vitest';
import type { ItemRow } from '../../../src/core/model/applied-state.ts';
import { type GroupId, logIndex } from '../../../src/core/model/ids.ts';
import { contains, intervalOf } from '../../../src/core/model/key-intervals.ts';
import type { Change } from '../../../src/core/model/operation.ts';
import { pick, seededRandom } from '../../../src/core/model/random.ts';
import { transactionName } from '../../../src/core/model/transaction.ts';
import {
  endOfLog,
  listDeletedRanges,
  type RescuedPartition,
  type SurvivingReplica,
} from '../../../src/core/rescue/partition.ts';
import { type Rescue, rescue } from '../../../src/core/rescue/rescue.ts';
import { hashText } from '../../../src/foundation/wire/key-hash.ts';
import { createInvariants } from '../../../src/simulation/cluster/invariants/invariants.ts';
import type { Invariant } from '../../../src/simulation/cluster/invariants/observations.ts';
import { readDisk } from '../../../src/simulation/cluster/machines/disk.ts';
import { bootstrapOf } from '../../../src/simulation/cluster/machines/initial-cluster.ts';
import type { Machine } from '../../../src/simulation/cluster/machines/machine.ts';
import { DefaultMap } from '../../../src/simulation/cluster/observers/observers.ts';
import { generatePlan } from '../../../src/simulation/cluster/plans/generate-plan.ts';
import { simulate } from '../../../src/simulation/cluster/simulator.ts';

interface Image extends SurvivingReplica {
  readonly stored: readonly ItemRow[];
  /** The last index that a client knew to be on all replicas, including this one. */
  readonly acknowledged: number;
}

const seeds = [1, 2, 3, 4, 5, 6, 7, 8];
const rescuesPerSeed = 400;
const seen = { values: 0, atAll: 0, merged: 0, completed: 0, partial: 0, undecided: 0, whole: 0 };

function readImages({ name, disk }: Machine, acknowledged: Map<string, number>): Image[] {
  return readDisk(disk.files.copy(), () => undefined).groups.map(({ items, ...replica }) => {
    const tombstones = items.takeTombstones();
    const stored = items.takeRest();
    const find = (key: string) => stored.find((row) => row.key === key) ?? null;
    const index = acknowledged.get(`${name} ${replica.group}`) ?? 0;
    const ranges = listDeletedRanges(replica);
    const rangeKeys = stored
      .map(({ key }) => key)
      .filter((key) => ranges.some((each) => contains(intervalOf(each), key)))
      .sort();
    return { ...replica, node: name, tombstones, rangeKeys, stored, find, acknowledged: index };
  });
}

/** Runs a cluster, and returns the images of its disks over time and its committed changes. */
async function record(seed: string) {
  // A rescue applies entries with the limits of a real node.
  const plan = {
    ...generatePlan(seed, { members: 'fixed', ticks: 1500 }),
    partitions: 3,
    limits: {},
  };
  const machines = new Set<Machine>();
  const acknowledged = new Map<string, number>();
  const moments: Image[][] = [];
  const recorder: Invariant = {
    onStart: (machine) => void machines.add(machine as Machine),
    onResponse(_, { request, group }, result) {
      if (request.consistency !== 'all' || result.kind !== 'written') return;
      for (const node of result.acks) acknowledged.set(`${node} ${group}`, result.version.index);
    },
    onTick(tick) {
      const intact = [...machines].filter(({ diskSurvived }) => diskSurvived);
      if (tick % 29 === 0) moments.push(intact.flatMap((each) => readImages(each, acknowledged)));
    },
  };
  const { watch, references, commits } = createInvariants(plan, () => [recorder]);
  const changes = new DefaultMap<GroupId, Change[]>(() => []);
  references.onApplied((applied) => changes.get(applied.group).push(...applied.changes));
  expect((await simulate(plan, { observers: [watch] })).failure).toBeNull();
  return { plan, moments, changes, commits };
}

type Run = Awaited<ReturnType<typeof record>>;

const hex = (value: Uint8Array) => Buffer.from(value).toString('hex');
const madeBy = ({ state }: RescuedPartition) => state.changes.after(logIndex(0));

function checkPartition(partition: RescuedPartition, all: readonly Image[], run: Run): void {
  const image = partition.replica as Image;
  const { group, stored } = image;
  const end = endOfLog(image);
  const isCommitted = ({ index, term }: typeof end) =>
    run.commits.of(group).at(index)?.entry.term === term;
  const committed = [image.start, ...image.entries].findLast(isCommitted)?.index ?? 0;
  for (const { acknowledged, tentative } of all.filter((each) => each.group === group)) {
    expect(committed).toBeGreaterThanOrEqual(acknowledged);
    expect(tentative.filter(({ dot }) => !partition.state.hasMerged(dot))).toEqual([]);
    seen.atAll += Number(acknowledged > 0);
    seen.merged += tentative.length;
  }
  const expected = new Map<string, string>();
  const real = run.changes.get(group).filter(({ version }) => version.index <= committed);
  const later = madeBy(partition).filter(({ version }) => version.index > committed);
  for (const { key, value } of [...real, ...later])
    if (value === null) expected.delete(key);
    else expected.set(key, hex(value));
  const unchanged = stored.flatMap((row) => partition.unchangedEntry(row) ?? []);
  const entries = [...partition.loadedEntries(), ...unchanged];
  expect(entries.map(({ key, value }) => [key, hex(value)]).sort()).toEqual([...expected].sort());
  seen.values += entries.length;
  seen.completed += later.filter(({ txn, version }) => txn && version.index > end.index).length;
}

function checkTransactions({ partitions, gaps }: Rescue, { changes }: Run): void {
  const writers = new DefaultMap<string | null, Set<GroupId>>(() => new Set());
  const present = new DefaultMap<string | null, Set<GroupId>>(() => new Set());
  const logged = new Set<string | null>();
  for (const [group, list] of changes) for (const { txn } of list) writers.get(txn).add(group);
  for (const [group, partition] of partitions) {
    const { point, start } = partition.replica;
    const saved = changes.get(group).filter(({ version }) => version.index <= (point?.index ?? 0));
    for (const { txn, version } of [...saved, ...madeBy(partition)]) {
      present.get(txn).add(group);
      if (version.index > start.index) logged.add(txn);
    }
  }
  // Once logs are compacted, a transaction can still be checked if its `commit` entry is left.
  const checkable = [...partitions.values()]
    .flatMap(({ replica }) => replica.entries)
    .flatMap(({ payload }) =>
      payload.kind === 'command' && payload.command.kind === 'commit'
        ? transactionName(payload.command.txn)
        : [],
    );
  const named = [...gaps.partialTransactions, ...gaps.undecidedTransactions];
  for (const [txn, groups] of present) {
    if (txn === null) continue;
    const doubt = named.find(({ name }) => name === txn);
    const isPartial = [...writers.get(txn)].some((group) => !groups.has(group));
    const mustBeNamed = isPartial && (gaps.hasWholeLogs || checkable.includes(txn));
    if (mustBeNamed) expect(doubt, `${txn} is partial`).toBeDefined();
    // An anchor may have forgotten a transaction that it has applied. It is undecided then; see below.
    const partial = gaps.partialTransactions.find(({ name }) => name === txn);
    expect(partial?.missing.filter((group) => groups.has(group)) ?? [], txn).toEqual([]);
    seen.partial += Number(mustBeNamed);
    seen.whole += Number(doubt === undefined && groups.size > 1);
  }
  for (const { name } of gaps.undecidedTransactions) expect(logged).not.toContain(name);
  seen.undecided += gaps.undecidedTransactions.length;
}

test.each(seeds)(
  'a rescue keeps what its replicas have, and names partial transactions: %i',
  async (seed) => {
    const run = await record(`rescue ${seed}`);
    const random = seededRandom(`disks ${seed}`);
    for (let round = 0; round < rescuesPerSeed; round++) {
      const at = random.below(run.moments.length);
      const images = run.moments.slice(at, at + pick(random, [1, 1, 2, 8])).flat();
      const survivors = images.filter(() => random.chance(7 / images.length));
      const rescued = rescue(survivors, bootstrapOf(run.plan), hashText);
      for (const partition of rescued.partitions.values())
        checkPartition(partition, survivors, run);
      for (const { group, acknowledged } of survivors)
        if (acknowledged > 0) expect(rescued.gaps.lostPartitions).not.toContain(group);
      expect(rescued.gaps.incompletePartitions).toEqual([]);
      checkTransactions(rescued, run);
    }
  },
);

test('the rescues have met every case', () => {
  for (const [what, count] of Object.entries(seen)) expect(count, what).toBeGreaterThan(0);
});
