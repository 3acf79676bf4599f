// The property of an interrupted restore: afterwards the name belongs to the unchanged old cluster or to the
// complete new one, the next command works, and no process or file is left over.

import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, onTestFinished } from 'vitest';
import { eventually, Lab } from '../../commands/lab.ts';

const patiently = ['--timeout', '3m'];
const keys = Array.from({ length: 150 }, (_, at) => `new:${at}`).sort();

export interface Interruption {
  /** As kill-at-step.cjs names it. */
  readonly step: string;
  readonly signal: 'SIGINT' | 'SIGKILL';
  readonly killsReaper: boolean;
  readonly hasOld: boolean;
  readonly next: 'up' | 'rm' | 'restore';
}

/** Runs a command with kill-at-step.cjs, and returns the steps that it reached. */
export async function runUntil(lab: Lab, words: readonly string[], at: Partial<Interruption>) {
  const preload = join(import.meta.dirname, 'kill-at-step.cjs');
  const entry = join(import.meta.dirname, '../../../bin/dsys.js');
  const command = [process.execPath, '-r', preload, entry, ...words].map((word) => `'${word}'`);
  const run = await lab.shell(`KILL_AT='${JSON.stringify(at)}' ${command.join(' ')}`);
  return { ...run, steps: [...(run.stderr.match(/(?<=^step: ).*/gm) ?? [])] };
}

/** Creates a stopped cluster with the key `old`, and a snapshot with other keys. */
export async function prepareRestore(flags: string) {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const root = join(lab.home, 'lab');
  const original = join(lab.home, 'original', 'lab');
  const file = join(lab.home, 'new.jsonl');
  expect(await lab.up(...flags.split(' '))).toMatchObject({ code: 0 });
  await lab.succeed(['put', 'old', 'x', ...patiently]);
  await lab.succeed(['snapshot', 'save', file]);
  await lab.succeed(['down', ...patiently]);
  cpSync(root, original, { recursive: true });
  const header = JSON.parse(readFileSync(file, 'utf8').split('\n')[0] ?? '');
  const lines = [
    { ...header, keys: keys.length },
    ...keys.map((key) => ({ key, text: 'x'.repeat(1000) })),
  ];
  writeFileSync(file, lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
  const isUnchanged = async () => (await lab.shell(`diff -r '${original}' '${root}'`)).code === 0;
  const words = ['snapshot', 'restore', file, '--yes', ...patiently];
  return { lab, root, original, file, words, isUnchanged };
}
type Prepared = Awaited<ReturnType<typeof prepareRestore>>;

export function leftovers(lab: Lab): string[] {
  return [...readdirSync(lab.home), ...lab.commands()].filter((text) =>
    /\.\d+-\d+\.tmp/.test(text),
  );
}

/** Returns which cluster had the name after the interruption. */
export async function checkInterruption(prepared: Prepared, at: Interruption): Promise<string> {
  const { lab, root, original, words, isUnchanged } = prepared;
  await lab.succeed(['down', '--all', ...patiently]);
  expect(lab.commands()).toEqual([]);
  rmSync(root, { recursive: true, force: true });
  if (at.hasOld) cpSync(original, root, { recursive: true });
  const { code, stderr } = await runUntil(lab, words, at);
  if (!at.killsReaper) await eventually(() => leftovers(lab).length === 0);
  const listed = (await lab.succeed(['ls', '-q'])).stdout.trim();
  const found = !existsSync(root) ? 'none' : (await isUnchanged()) ? 'old' : 'new';
  const before = at.hasOld ? 'old' : 'none';
  expect(listed).toBe(found === 'none' ? '' : 'lab');
  expect([before, 'new']).toContain(found);
  if (code === 0) expect(found).toBe('new');
  if (stderr.includes('nothing was restored'))
    expect([found, lab.commands()]).toEqual([before, []]);
  if (found === 'old' && at.next === 'rm') await lab.succeed(['rm', 'lab', '--yes']);
  else {
    const isRepeated = found !== 'new' && at.next === 'restore';
    expect(await (isRepeated ? lab.run(words) : lab.up())).toMatchObject({ code: 0 });
    const { stdout } = await lab.succeed(['scan', '-q', ...patiently]);
    const wanted = { none: [], old: ['old'], new: keys }[isRepeated ? 'new' : found];
    expect(stdout.split('\n').filter(Boolean).sort()).toEqual(wanted);
  }
  expect(leftovers(lab)).toEqual([]);
  return found;
}

/** Interrupts a restore once at each kind of step. The seed chooses the occurrence and the circumstances. */
export async function checkEveryStep(flags: string): Promise<void> {
  const seed = Number(process.env.CI_SEED ?? 1);
  const prepared = await prepareRestore(flags);
  const { steps } = await runUntil(prepared.lab, prepared.words, {});
  const kindOf = (step: string) => step.split('#')[0];
  const interruptions = [...new Set(steps.map(kindOf))].map((kind) =>
    fc.record<Interruption>({
      step: fc.constantFrom(...steps.filter((step) => kindOf(step) === kind)),
      signal: fc.constantFrom('SIGKILL', 'SIGKILL', 'SIGINT'),
      killsReaper: fc.boolean(),
      hasOld: fc.constantFrom(true, true, true, false),
      next: fc.constantFrom('up', 'rm', 'restore'),
    }),
  );
  const outcomes: string[] = [];
  const options = { seed, numRuns: 1 };
  for (const each of (await fc.sample(fc.noBias(fc.tuple(...interruptions)), options)).flat()) {
    // Ctrl-C does not reach the reaper, which has a session of its own.
    const at = { ...each, killsReaper: each.killsReaper && each.signal === 'SIGKILL' };
    const outcome = await checkInterruption(prepared, at).catch((cause: unknown) => {
      throw new Error(`CI_SEED=${seed}: ${JSON.stringify(at)}`, { cause });
    });
    outcomes.push(outcome);
  }
  expect(outcomes).toEqual(expect.arrayContaining(['old', 'new']));
}
