// Turns the entries of the table into tests, which are the same for the simulator and for real processes.

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import type { Entry } from './table.ts';

export const service = fileURLToPath(new URL('service.cjs', import.meta.url));
const schema = readFileSync(new URL('schema.sql', import.meta.url), 'utf8');

export interface Subject extends Pick<Entry, 'failureQuery' | 'accept' | 'budgetMs'> {
  readonly setup: string;
  readonly env: Readonly<Record<string, string>>;
  readonly hasWorker: boolean;
  /** The requests of one step are sent at once. */
  readonly steps: readonly (readonly { method: string; target: string }[])[];
}

export interface Outcome {
  readonly verdict: string;
  readonly failures?: readonly { id: string }[];
  readonly doubts?: readonly { id: string }[];
  readonly warnings?: readonly { id: string }[];
}

export function testEntries(
  entries: readonly Entry[],
  search: (subject: Subject) => Promise<Outcome>,
): void {
  const run = async (entry: Entry, FIXED: string) => {
    const { verdict, failures, doubts, warnings } = await search(createSubject(entry, FIXED));
    return {
      verdict,
      failures: listIds(failures),
      doubts: listIds(doubts),
      warnings: listIds(warnings),
    };
  };
  for (const entry of entries)
    describe(entry.bug, () => {
      it('is reported', async () => {
        const { id, among = 'failures' } = entry;
        const outcome = await run(entry, '');
        expect(outcome[among]).toContain(id);
        if (among !== 'warnings')
          expect(outcome.verdict).toBe(among === 'doubts' ? 'unknown' : 'invalid');
      });

      it('has a twin that passes', async () => {
        const { twinWarnings: warnings = [] } = entry;
        expect(await run(entry, '1')).toEqual({
          verdict: 'valid',
          failures: [],
          doubts: [],
          warnings,
        });
      });
    });
}

export function pathOf({ id, path = id.split(':', 1) }: Entry): NonNullable<Entry['path']> {
  return path;
}

export function createSubject(entry: Entry, FIXED: string): Subject {
  const { setup = '', env, hasWorker = false } = entry;
  const steps = pathOf(entry).map((step) =>
    [step].flat().map((request) => {
      const [method = '', target = ''] = request.split(' ');
      return { method, target };
    }),
  );
  const budgetMs = FIXED ? undefined : entry.budgetMs;
  return { ...entry, setup: schema + setup, env: { ...env, FIXED }, hasWorker, steps, budgetMs };
}

export function listIds(findings: Outcome['failures'] = []): readonly string[] {
  return findings.map(({ id }) => id);
}
