// The file with which `dsys replay` repeats a program's failure, and where replay files are saved.

import { existsSync, mkdirSync } from 'node:fs';
import { isAbsolute, join, relative, resolve } from 'node:path';
import { writeFileWhole } from '../../foundation/atomic-files.ts';
import { homeDirectory } from '../../foundation/home/home.ts';
import { assertIntact, formatCheckedFile, parseJsonFile } from '../../foundation/wire/json-file.ts';
import type { TimelineEvent } from '../../timeline/event.ts';
import { type CodeFingerprint, hashSteps, shortHash } from './fingerprints.ts';
import { hashOf } from './search.ts';
import { decodePlan, type FaultPlan, type PlanOfSchema1 } from './stored-plan.ts';
import type { Attempt, RunResult } from './target.ts';

export interface ProgramReplay extends Pick<RunResult, 'why' | 'symptom' | 'story'> {
  readonly kind: 'program';
  readonly directory: string;
  /** The test that called `simulate`. Null for a plan of `dsys test`, which names its own program. */
  readonly caller: TestCall | null;
  readonly traceHash: string;
  readonly plan: FaultPlan;
  /** A hash of each step. Older files have none. */
  readonly steps?: string;
  /** Hashes of the loaded code. Absent in older files, and for `dsys test`, whose runs share no modules. */
  readonly code?: readonly CodeFingerprint[] | undefined;
}

/** Identifies a call of `simulate`, and says how to run its test again. */
export interface TestCall {
  /** The arguments of Node.js. */
  readonly args: readonly string[];
  /** The name of the test. Empty if the test runner does not expose it. */
  readonly test: string;
  /** The number of this call within the test, from 1. */
  readonly call: number;
  /** The numbers of the test's earlier calls that failed, which may have kept it from making other calls. */
  readonly failedCalls?: readonly number[];
  /** The source location of the call. Set only if `test` is empty. */
  readonly place?: CallPlace;
}

export interface CallPlace {
  /** The hashes of the user's lines on the stack. */
  readonly lines: readonly string[];
  /** The number of this call among those made from these lines, from 1. */
  readonly call: number;
}

/** The result of a run, with its timeline events for the web UI. */
export interface RecordedResult extends RunResult {
  readonly events: readonly TimelineEvent[];
  /** For `simulate`: the faults of the plan whose injection points the run has not reached. */
  readonly unreachedFaults?: number;
  /** For `simulate`: the search that followed a pass. If it has failed, the result is that of its failure. */
  readonly search?: { readonly faults: readonly string[]; readonly seeds: number };
  /** For `simulate`: all steps, with as much detail as those of the counterexample. */
  readonly fullTrace?: string;
}

type StoredProgramReplay = Omit<ProgramReplay, 'kind' | 'plan'> &
  ({ schema: 1; plan: PlanOfSchema1 } | { schema: 2; plan: FaultPlan });

/** Parses a replay file. Its checksum ensures that it was written by dsys and not edited. */
export function parseProgramReplay(text: string, path: string): ProgramReplay {
  const root = parseJsonFile(text, { path, hint: 'run the test again for a new file' });
  root.at('schema').whole(1, 2);
  root.at('checksum').text('a checksum', () => true);
  assertIntact(root);
  const stored = root.value as StoredProgramReplay;
  const plan = stored.schema === 1 ? decodePlan(stored.plan) : stored.plan;
  return { ...stored, kind: 'program', plan };
}

/**
 * Adapts a path in a replay file from another machine. If the path does not exist here, it is looked up
 * relative to the current directory instead of the recorded `directory`.
 */
export function relocated(word: string, { directory }: Pick<ProgramReplay, 'directory'>): string {
  if (!isAbsolute(word) || existsSync(word)) return word;
  const here = resolve(relative(directory, word));
  return existsSync(here) ? here : word;
}

export function formatProgramReplay(
  { plan, run }: Attempt<FaultPlan, RunResult>,
  caller: TestCall | null,
  code?: ProgramReplay['code'],
): string {
  const { why, symptom, story } = run;
  const facts = {
    directory: process.cwd(),
    caller,
    traceHash: hashOf(run),
    plan,
    steps: hashSteps(run.trace),
    code,
  };
  const stored: StoredProgramReplay = { schema: 2, why, symptom, story, ...facts };
  return formatCheckedFile(stored);
}

/** Saves a replay file and returns its path. The name is a hash of the text. */
export function saveReplay(
  text: string,
  extension: string,
  folder = join(homeDirectory(), 'test.replays'),
): string {
  const name = shortHash(text, 8);
  const path = resolve(folder, `${name}.${extension}`);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  writeFileWhole(path, text);
  return path;
}
