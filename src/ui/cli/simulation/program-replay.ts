// `dsys replay` for the failures of `dsys test --simulate` and of `dsys/sim`.

import { existsSync } from 'node:fs';
import { advice, dsys, usageError } from '../../../foundation/errors.ts';
import { count, listSome } from '../../../foundation/phrases.ts';
import { wrapWords } from '../../../foundation/wrapping.ts';
import type { SimulatedTestPlan } from '../../../harness/maelstrom/simulated/fault-strategies.ts';
import { scriptIn } from '../../../harness/maelstrom/simulated/script.ts';
import { recordPlan } from '../../../harness/maelstrom/simulated/search.ts';
import { replayInTest } from '../../../simulation/programs/test-runner.ts';
import { changedCode, firstDifferentStep } from '../../../simulation/search/fingerprints.ts';
import {
  type ProgramReplay,
  type RecordedResult,
  relocated,
} from '../../../simulation/search/replay-file.ts';
import { hashOf, withoutNumbers } from '../../../simulation/search/search.ts';
import { evidenceLines } from '../../../verification/checkers/evidence.ts';
import { oneLine, verdictText } from '../../terminal/text.ts';
import { interruptible } from '../interrupt.ts';
import { type CommandResult, verdictCodes } from '../output.ts';
import { eventsOf, storyLines } from './program.ts';

/**
 * Replays a program's failure. `command` runs the test that called `simulate`; if it is empty, the original
 * command is used. If `port` is set, it waits for a debugger.
 */
export async function replayProgram(
  saved: ProgramReplay,
  command: readonly string[],
  port: number | null,
): Promise<RecordedResult> {
  const { plan, directory } = saved;
  const locate = (word: string): string => relocated(word, saved);
  const caller = saved.caller && { ...saved.caller, args: saved.caller.args.map(locate) };
  const stored = caller?.args ?? (plan as SimulatedTestPlan).test.command;
  // With a mask in place of an argument, another program would run, and its pass would mean nothing.
  if (command.length === 0 && stored.some((word) => word.includes('REDACTED')))
    throw usageError(
      'the command in this file contained a secret, which was replaced by REDACTED',
      advice`pass the command again: ${dsys`replay FILE -- COMMAND`}`,
    );
  return interruptible(async (signal) => {
    if (caller !== null)
      return replayInTest(
        { caller, plan, steps: saved.steps, port },
        { command, directory, signal },
      );
    const { test } = plan as SimulatedTestPlan;
    const words = command.length > 0 ? command : ['node', ...test.command.map(locate)];
    const { run, played } = await recordPlan(
      { ...(plan as SimulatedTestPlan), test: { ...test, command: scriptIn(words) } },
      signal,
      port,
    );
    return { ...played, events: eventsOf(run) };
  });
}

/** How a replay compares with the run in its file. */
interface Comparison {
  readonly isSameRun: boolean;
  /** The first step that differs, from 1. Null if none does, or if the file has no step hashes. */
  readonly firstDifferentStep: number | null;
  /** The files and packages that have changed, or null if the file has no code hashes. */
  readonly changedCode: readonly string[] | null;
  readonly unreachedFaults: number;
}

const verdictWords = {
  passes: 'no longer fails',
  'fails-as-before': 'still fails in the same way',
  'fails-otherwise': 'fails differently',
  undecided: 'proves nothing',
};
const namesShown = 3;

/** Formats the result of a replay. `command` is the same as for `replayProgram`. */
export function presentProgramReplay(
  file: string,
  { before, command }: { readonly before: ProgramReplay; readonly command: readonly string[] },
  run: RecordedResult,
): CommandResult {
  const { why, story, evidence } = run;
  const { seed } = before.plan;
  const traceHash = hashOf(run);
  const directory = command.length === 0 && existsSync(before.directory) ? before.directory : '.';
  const comparison = compare(before, run, directory);
  // If the replay took different steps although the code is unchanged, a pass does not show that the bug is
  // fixed. Report it as undecided.
  const isUnexplained = !comparison.isSameRun && comparison.changedCode?.length === 0;
  const outcome = isUnexplained && run.verdict === 'valid' ? 'unknown' : run.verdict;
  const failing = failsAsBefore(before, run) ? 'fails-as-before' : 'fails-otherwise';
  const verdict = ({ valid: 'passes', invalid: failing, unknown: 'undecided' } as const)[outcome];
  const failure = run.verdict === 'valid' ? null : { seed, message: why, story };
  const json = {
    file,
    seed,
    verdict,
    failure,
    before: { message: before.why },
    traceHash,
    evidence,
    ...(run.search && { search: run.search }),
  };
  return {
    json: { ...json, ...comparison },
    text: (detail) => [
      ...storyLines(story, before.caller === null ? why : ''),
      '',
      `${verdictText(outcome)}  seed ${seed} ${verdictWords[verdict]}`,
      ...[...evidenceLines(evidence, detail), ...describe(comparison, run)].map((line) =>
        wrapWords(line, { indent: '    ' }),
      ),
    ],
    names: [verdict],
    exitCode: verdictCodes[outcome],
  };
}

function compare(before: ProgramReplay, run: RecordedResult, directory: string): Comparison {
  const { steps, code } = before;
  return {
    isSameRun: hashOf(run) === before.traceHash,
    firstDifferentStep: steps === undefined ? null : firstDifferentStep(steps, run.trace),
    changedCode: code === undefined ? null : changedCode(code, directory),
    unreachedFaults: run.unreachedFaults ?? 0,
  };
}

function describe(comparison: Comparison, run: RecordedResult): readonly string[] {
  const { firstDifferentStep: step, changedCode: changed, unreachedFaults } = comparison;
  if (comparison.isSameRun) return [`trace ${hashOf(run)}, as before`];
  const now = step === null ? undefined : run.trace.split('\n', step)[step - 1];
  const where = step === null ? '' : `: it differs from step ${step} on`;
  const lines = [
    `trace ${hashOf(run)}, which is not the same run${where}${now ? ` (${oneLine(now)})` : ''}`,
    ...(unreachedFaults > 0
      ? [`${count(unreachedFaults, 'fault')} of the file never happened`]
      : []),
    ...describeSearch(run),
  ];
  if (changed === null) return [...lines, 'try all seeds again'];
  if (changed.length === 0)
    return [
      ...lines,
      'none of your code has changed, so the run depends on something else: state from earlier runs or ' +
        'from a test that the replay skips, the environment, a file with data, or the version of Node.js, ' +
        'PostgreSQL or dsys; try all seeds again',
    ];
  return [...lines, `changed: ${listSome(changed, namesShown)}; try all seeds again`];
}

function describeSearch({ search, verdict }: RecordedResult): readonly string[] {
  if (search === undefined) return [];
  const seeds = `${count(search.seeds, 'seed')} with ${search.faults.join(', ')}`;
  const result = verdict === 'valid' ? 'no failure' : 'the run above';
  return [`the saved faults may have missed; a search of ${seeds} found ${result}`];
}

/**
 * True if the replay fails in the same way as the saved run, by symptom or by message. The symptom alone is
 * not enough: for an assertion it is a source location, which changes when the program is edited. Older files
 * have only `invalid` or `error` as the symptom, and are compared by message, ignoring numbers.
 */
function failsAsBefore(before: ProgramReplay, run: RecordedResult): boolean {
  if (run.symptom === before.symptom || run.why === before.why) return true;
  const isGeneric = before.symptom === 'invalid' || before.symptom === 'error';
  return isGeneric && withoutNumbers(run.why) === withoutNumbers(before.why);
}
