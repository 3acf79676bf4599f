// Compares merges of tentative writes with a simple reference model, after each entry. Several
// owners merge in any order, with duplicates, restarts and purges.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type ReferenceItem, referenceState } from './reference-model.ts';
import { text } from './script.ts';
import { keys, World } from './world.ts';

const kinds = [
  'one',
  'quorum',
  'remember',
  'propose',
  'repeat',
  'apply',
  'mark',
  'save',
  'restart',
  'leave',
  'release',
  'come-back',
] as const;

interface Step {
  readonly kind: (typeof kinds)[number];
  readonly owner: number;
  readonly key: (typeof keys)[number];
  readonly isDelete: boolean;
  readonly position: number;
}

const stepOf = (weights: Record<(typeof kinds)[number], number>, deletes: number) =>
  fc.record<Step>({
    kind: fc.oneof(
      ...kinds.map((kind) => ({ arbitrary: fc.constant(kind), weight: weights[kind] })),
    ),
    owner: fc.nat({ max: 2 }),
    key: fc.constantFrom(...keys),
    isDelete: fc.nat({ max: 9 }).map((n) => n < deletes),
    position: fc.nat({ max: 6 }),
  });

function applyStep(world: World, step: Step, number: number): void {
  const { kind, key, position } = step;
  const owner = world.owner(step.owner);
  const value = step.isDelete ? null : `${kind}${number}`;
  if (kind === 'one') world.one(owner, key, value);
  else if (kind === 'quorum') world.quorum({ owner, key, value, position });
  else if (kind === 'remember') world.remember(owner, key);
  else if (kind === 'propose') world.propose(owner, position);
  else if (kind === 'repeat') world.repeat(position);
  else if (kind === 'apply') world.apply(owner, position + 1);
  else if (kind === 'mark') world.watermark(owner);
  else if (kind === 'save') world.save(owner);
  else if (kind === 'leave') world.leave(owner);
  else if (kind === 'release') world.release(owner);
  else if (kind === 'come-back') world.return(owner);
  else world.restart(owner);
}

const shownBy = (item: ReferenceItem | undefined | null) => item?.value ?? null;

/**
 * Checks that every owner shows what the reference model computes from its prefix of the log, with
 * its own pending writes on top.
 */
function expectViewsAreTrue(world: World): void {
  for (const owner of world.owners) {
    for (const key of keys) {
      expect(world.valueAt(owner, key)).toBe(shownBy(world.seenBy(owner, key)));
    }
  }
}

/**
 * Proposes every pending write and applies it everywhere. Each owner must have predicted the
 * result.
 */
function mergeAll(world: World): void {
  for (const owner of world.owners) {
    world.apply(owner, Number.POSITIVE_INFINITY);
    const foreseen = keys.map((key) => world.valueAt(owner, key));
    while (owner.journal.pendingCount > 0) {
      world.propose(owner, 0);
      world.apply(owner, 1);
    }
    expect(keys.map((key) => world.valueAt(owner, key))).toEqual(foreseen);
  }
  for (const owner of world.owners) world.apply(owner, Number.POSITIVE_INFINITY);
}

function expectConverged(world: World): void {
  const { items, outcomes } = referenceState(world.referenceLog());
  const hashes = new Set(world.owners.map(({ partition }) => partition.hash()));
  expect(hashes.size).toBe(1);
  for (const { partition } of world.owners) {
    const live = [...items].filter(([, item]) => item.value !== null);
    expect(partition.keys).toBe(live.length);
    for (const key of keys) {
      expect(text(partition.read(key)?.value)).toBe(shownBy(items.get(key)));
    }
  }
  expect(new Map([...world.outcomes].sort(([a], [b]) => a - b))).toEqual(outcomes);
}

const run = (steps: readonly Step[], afterEach: (world: World) => void = () => {}): World => {
  const world = new World();
  steps.forEach((step, number) => {
    applyStep(world, step, number);
    afterEach(world);
  });
  return world;
};

const balanced = {
  one: 6,
  quorum: 4,
  remember: 2,
  propose: 6,
  repeat: 1,
  apply: 8,
  mark: 2,
  save: 2,
  restart: 1,
  leave: 1,
  release: 2,
  'come-back': 1,
};

describe('merges of tentative writes', () => {
  it('converge to the result of the reference model, in any order and with duplicates and restarts', async () => {
    const steps = fc.array(stepOf(balanced, 2), { minLength: 20, maxLength: 80 });
    await fc.assert(
      fc.property(steps, (all) => {
        const world = run(all);
        mergeAll(world);
        expectConverged(world);
      }),
      { numRuns: 150 },
    );
  });

  it('take effect exactly once per dot, and no accepted write is lost', async () => {
    const steps = fc.array(stepOf({ ...balanced, repeat: 6 }, 2), { minLength: 20, maxLength: 60 });
    await fc.assert(
      fc.property(steps, (all) => {
        const world = run(all);
        mergeAll(world);
        const firsts = new Set<string>();
        world.log.forEach(({ reference }, position) => {
          if (reference.kind !== 'tentative') return;
          const event = `${reference.write.dot.origin}:${reference.write.dot.counter}`;
          if (firsts.has(event)) expect(world.outcomes.get(position + 1)).toBe('known');
          firsts.add(event);
        });
        expect(firsts).toEqual(new Set(world.accepted.keys()));
        for (const { write } of world.accepted.values()) {
          expect(world.owner(0).partition.hasMerged(write.dot)).toBe(true);
        }
      }),
      { numRuns: 60 },
    );
  });

  it('are always predicted correctly by their owner', async () => {
    const steps = fc.array(stepOf(balanced, 3), { minLength: 10, maxLength: 40 });
    await fc.assert(
      fc.property(steps, (all) => {
        run(all, expectViewsAreTrue);
      }),
      { numRuns: 60 },
    );
  });

  it('replace a quorum write only if they had seen it or are later by the rule for conflicts', async () => {
    const steps = fc.array(stepOf({ ...balanced, quorum: 8 }, 2), { minLength: 20, maxLength: 60 });
    await fc.assert(
      fc.property(steps, (all) => {
        const world = run(all);
        mergeAll(world);
        world.log.forEach(({ reference }, position) => {
          if (reference.kind !== 'quorum') return;
          const { items } = referenceState(world.referenceLog(position + 1));
          expect(items.get(reference.key)?.event).toBe(`log:${position + 1}`);
          expect(items.get(reference.key)?.value).toBe(reference.value);
        });
        expectOvertakenByRule(world);
      }),
      { numRuns: 100 },
    );
  });
});

/**
 * Checks before and after each merge that a write was replaced only by one that is newer or had
 * seen it.
 */
function expectOvertakenByRule(world: World): void {
  const fresh = new World();
  fresh.log.push(...world.log);
  const owner = fresh.owner(0);
  for (const { command } of world.log) {
    const before = command?.kind === 'merge' ? owner.partition.read(command.write.key) : null;
    fresh.apply(owner, 1);
    if (command?.kind !== 'merge' || before === null || before.dot !== null) continue;
    const after = owner.partition.read(command.write.key);
    if (after?.dot === null) continue;
    const hasSeen = (command.write.context as Record<string, number>).log ?? 0;
    const { wallMs, logical } = command.write.hlc;
    const { hlc, index } = before.version;
    const isLater = wallMs > hlc.wallMs || (wallMs === hlc.wallMs && logical >= hlc.logical);
    expect(hasSeen >= index || isLater).toBe(true);
  }
}

/** Every owner reports its watermark. The first `savers` owners have saved their state before. */
function purge(world: World, savers: number): void {
  mergeAll(world);
  world.owners.forEach((owner, position) => {
    if (position < savers) world.save(owner);
    world.watermark(owner);
  });
  for (const owner of world.owners) world.apply(owner, Number.POSITIVE_INFINITY);
  expectConverged(world);
}

/**
 * Runs rounds of steps with a purge at the end of each. Returns how many situations were covered.
 */
async function expectNoPurgeIsNoticed(weights: Parameters<typeof stepOf>[0]) {
  const steps = fc.array(stepOf(weights, 6), { minLength: 10, maxLength: 40 });
  const round = fc.record({ steps, savers: fc.nat({ max: 3 }), restarts: fc.boolean() });
  let purged = 0;
  let released = 0;
  await fc.assert(
    fc.property(fc.array(round, { minLength: 2, maxLength: 3 }), (rounds) => {
      const world = new World();
      for (const { steps, savers, restarts } of rounds) {
        steps.forEach((step, number) => {
          applyStep(world, step, number);
        });
        purge(world, savers);
        if (restarts) for (const owner of world.owners) world.restart(owner);
      }
      purge(world, world.owners.length);
      for (const { partition } of world.owners) {
        for (const key of keys) expect(partition.read(key)?.value).not.toBeNull();
      }
      purged += world.purged;
      released += world.released;
    }),
    { numRuns: 100 },
  );
  return { purged, released };
}

describe('a purge', () => {
  const eventful = { ...balanced, apply: 10, mark: 4, save: 4, restart: 3, repeat: 10 };

  it('never changes a result: no deleted key returns, and all outcomes are the same as without it', async () => {
    const stay = { leave: 0, release: 0, 'come-back': 0 };
    const { purged } = await expectNoPurgeIsNoticed({ ...eventful, ...stay });
    expect(purged).toBeGreaterThan(200);
  });

  it('never changes a result when owners leave with pending writes, are released and return', async () => {
    const go = { one: 9, mark: 9, leave: 5, release: 4, 'come-back': 2 };
    const { purged, released } = await expectNoPurgeIsNoticed({ ...eventful, ...go });
    expect(purged).toBeGreaterThan(200);
    expect(released).toBeGreaterThan(20);
  });
});
