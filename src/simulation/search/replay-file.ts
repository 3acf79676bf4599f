// The file with which `dsys replay` repeats a failure of a user's program, and what a replay finds.

import { createHash } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { runInThisContext } from 'node:vm';
import type { TimelineEvent } from '../../database/timeline/event.ts';
import { jsonObjectIn, writeFileWhole } from '../../foundation/atomic-files.ts';
import { homeDirectory } from '../../foundation/home/home.ts';
import { assertIntact, formatCheckedFile, parseJsonFile } from '../../foundation/wire/json-file.ts';
import { type Attempt, hashOf, type Played, type WorldPlan } from './search.ts';

/** A call of `simulate`, and how to get there again. */
export interface TestCall {
  /** The arguments of Node.js. */
  readonly args: readonly string[];
  /** Empty if the test runner does not tell it. */
  readonly test: string;
  /** Among the calls of that test, from 1. */
  readonly call: number;
}

export interface Case extends Pick<Played, 'why' | 'symptom' | 'story'> {
  readonly schema: 1;
  readonly directory: string;
  /** null: the plan is that of `dsys test`, and names its program. */
  readonly caller: TestCall | null;
  readonly traceHash: string;
  readonly plan: WorldPlan;
}

export interface Replayed extends Played {
  readonly events: readonly TimelineEvent[];
}

/** Returns the path. */
export function saveCase(
  { plan, run }: Attempt<WorldPlan, Played>,
  caller: TestCall | null,
  folder?: string,
): string {
  const { why, symptom, story } = run;
  const facts = { directory: process.cwd(), caller, traceHash: hashOf(run), plan };
  const text = formatCheckedFile({ schema: 1, why, symptom, story, ...facts } satisfies Case);
  return saveReplay(text, 'json', folder);
}

/** Returns the path. The same text gets the same one. */
export function saveReplay(
  text: string,
  extension: string,
  folder = join(homeDirectory(), 'test.replays'),
): string {
  const name = createHash('sha256').update(text).digest('hex').slice(0, 8);
  const path = resolve(folder, `${name}.${extension}`);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  writeFileWhole(path, text);
  return path;
}

/** null: it is a file of another kind. Only what dsys has written is accepted, which the checksum shows. */
export function parseCase(text: string, path: string): Case | null {
  if (jsonObjectIn(text)?.caller === undefined) return null;
  const root = parseJsonFile(text, { path, schema: 1, hint: 'run the test again for a new file' });
  root.at('checksum').text('a checksum', () => true);
  assertIntact(root);
  return root.value as Case;
}

/** Blocks until a debugger has attached. Node.js prints where it can. */
export function awaitDebugger(port: number): void {
  // Some builds of Node.js lack this module.
  const inspector: typeof import('node:inspector') = createRequire(import.meta.url)(
    'node:inspector',
  );
  inspector.open(port, '127.0.0.1', true);
  runInThisContext('debugger; // Set your breakpoints, then continue.', 'dsys-replay.js');
}
