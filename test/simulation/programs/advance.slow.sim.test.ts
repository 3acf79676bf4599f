// The rules of jumps of time, on simulated clusters under faults. Each rule has a mutant that breaks it.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, describe, expect, test, vi } from 'vitest';
import * as jumps from '../../../src/cluster/faults/time-jump.ts';
import { Leases } from '../../../src/core/calls/administration.ts';
import { ClusterTime } from '../../../src/core/clocks/hlc.ts';
import * as platforms from '../../../src/database/client/platform/platform.ts';
import {
  type FaultName,
  type Program,
  simulate,
} from '../../../src/simulation/programs/simulate.ts';

const out = mkdtempSync(join(tmpdir(), 'dsys-sim-'));
afterAll(() => rmSync(out, { recursive: true }));
afterEach(() => vi.restoreAllMocks());

const minute = 60_000;
const timeoutMs = 20_000;
const ofCluster: readonly FaultName[] = ['kill', 'split', 'slow'];
const { heard } = ClusterTime.prototype;
const { advance: advanceLeases } = Leases.prototype;

const values: Program = async ({ connect, advance }) => {
  const db = await connect();
  await db.put('short', 'x', { ttlMs: 60 * minute, timeoutMs });
  await db.put('long', 'x', { ttlMs: 62 * minute, timeoutMs });
  await advance('1h');
  expect((await db.get('short', { timeoutMs })).found, 'late').toBe(false);
  await db.batch(
    ['a', 'b', 'c'].map((put) => ({ put, value: 'x', ttlMs: 2 * minute })),
    { timeoutMs },
  );
  await advance('1m');
  for (const key of ['long', 'a', 'b', 'c'])
    expect((await db.get(key, { timeoutMs })).found, 'early').toBe(true);
};

const lostLock: Program = async ({ connect, advance }) => {
  const db = await connect();
  const other = await connect();
  const held = await db.lock('job', { ttlMs: minute });
  const next = other.lock('job', { waitMs: 2000 }).then(
    () => held.lost.aborted,
    () => 'never',
  );
  await advance('1h');
  expect(await next, 'holder').toBe(true);
};

const keptLock: Program = async ({ connect, advance }) => {
  const db = await connect();
  const held = await db.lock('job', { ttlMs: minute });
  for (let jump = 0; jump < 4; jump++) await advance('25s');
  const isTaken = await db.lock('job', { waitMs: 0 }).then(Boolean, () => false);
  expect([held.lost.aborted, isTaken], 'taken').toEqual([false, false]);
};

describe.each([
  {
    rule: 'what is due is gone when the jump returns',
    program: values,
    faults: ofCluster,
    symptom: /^seed \d+: late/,
    plant: () => vi.spyOn(jumps, 'unsettledGroups').mockReturnValue(0),
  },
  {
    rule: 'nothing expires early',
    program: values,
    faults: ofCluster,
    symptom: /^seed \d+: early/,
    // The clocks of peers get the jump twice.
    plant: () =>
      vi.spyOn(ClusterTime.prototype, 'heard').mockImplementation(function (
        this: ClusterTime,
        peer,
        wallMs,
      ) {
        heard.call(this, peer, wallMs + this.aheadMs);
      }),
  },
  {
    rule: 'a lock that is due goes to the next client',
    program: lostLock,
    faults: [],
    symptom: /holder: expected 'never'/,
    plant: () => vi.spyOn(Leases.prototype, 'advance').mockReturnValue(),
  },
  {
    rule: 'its holder knows that first',
    program: lostLock,
    faults: [],
    symptom: /holder: expected false/,
    plant: () => vi.spyOn(platforms, 'withJumps').mockImplementation((platform) => platform),
  },
  {
    rule: 'a lock survives jumps between which it is renewed',
    program: keptLock,
    faults: [],
    symptom: /^seed \d+: taken/,
    plant: () =>
      vi.spyOn(Leases.prototype, 'advance').mockImplementation(function (this: Leases, ticks) {
        advanceLeases.call(this, 10 * ticks);
      }),
  },
])('$rule', ({ program, faults, symptom, plant }) => {
  test('holds', async () => {
    expect((await simulate({ out, faults, seeds: 40 }, program)).undecided).toBeLessThan(10);
  });

  test('is broken by a mutant', async () => {
    plant();
    await expect(simulate({ out, faults }, program)).rejects.toThrow(symptom);
  });
});
