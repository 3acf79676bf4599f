// What the tests of `simulate` share: a place for replay files, and ways to look at all runs of a search.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect } from 'vitest';
import {
  type Program,
  type SimulateOptions,
  simulate,
} from '../../../src/simulation/programs/simulate.ts';

export const out = mkdtempSync(join(tmpdir(), 'dsys-sim-'));
afterAll(() => rmSync(out, { recursive: true }));

/** The error of a search that must fail. */
export function failure(options: SimulateOptions, program?: Program) {
  return simulate({ out, ...options }, program).then(
    () => expect.unreachable('it has passed'),
    (error) => error,
  );
}

/** The different values that the test has returned. */
export async function outcomes(options: SimulateOptions, program: Program): Promise<string[]> {
  const seen = new Set<string>();
  await simulate({ out, seeds: 40, ...options }, async (world) =>
    seen.add(String(await program(world))),
  );
  return [...seen].sort();
}

/** How many seeds ended with an excused error, even if they are too many for a pass. A failure rejects. */
export function countUndecided(options: SimulateOptions, program: Program): Promise<number> {
  return simulate({ out, ...options }, program).then(
    ({ undecided }) => undecided,
    (error) => error.details.undecided ?? Promise.reject(error),
  );
}
