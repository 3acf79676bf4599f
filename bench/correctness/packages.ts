// `npm run bench -- packages`: packages from npm in the simulator, unchanged and under the default faults. A
// published bug must be found in the last version that has it, and the first version without it must pass
// `--rounds` seeds. Correct programs with current versions must pass, and repeat exactly in another process.
// An open bug has no fixed version, and must be found under the kinds of faults that its test names.
// With `--program`, the searches use another build.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type Cleanup, type Flags, type Outcome, runProgram } from '../lib/runner.ts';
import {
  correctPrograms,
  type OpenBug,
  openBugs,
  type PublishedBug,
  pgPackage,
  postgresClients,
  publishedBugs,
} from './packages-cases.ts';
import {
  compileAddon,
  installPackages,
  simulatorOf,
  withPackages,
  withVersion,
} from './packages-project.ts';
import type { Search } from './packages-search.ts';

/** A bug is searched for several times, each time in the next block of seeds. */
const searchesPerBug = 5;
const seedsPerSearch = 1000;
const runsUntilBugMax = 100;
const correctSeedsMax = 200;
const repeatedSeedsMax = 25;

const searchProgram = fileURLToPath(new URL('packages-search.js', import.meta.url));

interface Context extends Flags {
  readonly project: string;
  readonly cleanup: Cleanup;
}

/** The seconds are those of the whole process, with loading and shrinking. */
type TimedSearch = Search & { readonly seconds: number };

interface Row extends Pick<Outcome, 'broken' | 'missed'> {
  readonly line: string;
  readonly searches: readonly TimedSearch[];
}

await runProgram({
  defaults: { seconds: 60, rounds: 1000, seed: '1', nodes: 3 },
  async run(flags, { say, cleanup }): Promise<Outcome> {
    const cases = casesNamed(flags.only);
    const project = mkdtempSync(join(tmpdir(), 'dsys-packages-'));
    cleanup(() => rm(project, { recursive: true, force: true }));
    installPackages(project);
    const rows = new Map<string, Row>();
    for (const [name, measure] of cases) {
      const row = await measure({ ...flags, project, cleanup });
      rows.set(name, row);
      say(`${name}: ${row.line}`);
    }
    const named = (textsOf: (row: Row) => readonly string[]): string[] =>
      [...rows].flatMap(([name, row]) => textsOf(row).map((text) => `${name}: ${text}`));
    return {
      json: { cases: Object.fromEntries(rows) },
      text: named(({ line }) => [line]).join('\n'),
      broken: named(({ broken }) => broken),
      missed: named(({ missed }) => missed),
    };
  },
});

function casesNamed(only: string | undefined) {
  const cases = new Map<string, (context: Context) => Promise<Row>>();
  for (const bug of publishedBugs) cases.set(`bugs/${bug.name}`, (context) => ofBug(bug, context));
  for (const bug of openBugs)
    cases.set(`bugs/open/${bug.name}`, (context) => ofOpenBug(bug, context));
  for (const name of correctPrograms)
    cases.set(`correct/${name}`, (context) => ofCorrectProgram(name, context));
  for (const [name, packages] of Object.entries(postgresClients))
    cases.set(`postgres/${name}`, (context) => {
      const directory = withPackages(context.project, name, [pgPackage, ...packages]);
      return ofPassingTest(join(directory, `postgres/${name}.mjs`), context);
    });
  const beginnings = only?.split(',') ?? [''];
  const names = [...cases.keys()];
  const unknown = beginnings.find((each) => !names.some((name) => name.startsWith(each)));
  if (unknown !== undefined) throw new Error(`there is no ${unknown}; use ${names.join(', ')}`);
  return [...cases].filter(([name]) => beginnings.some((each) => name.startsWith(each)));
}

async function ofBug(bug: PublishedBug, context: Context): Promise<Row> {
  const [brokenVersion, fixedVersion] = bug.versions;
  const testWith = (version: string): string =>
    join(withVersion(context.project, bug.package, version), `bugs/${bug.name}.mjs`);
  const found = await findBug(testWith(brokenVersion), bug.symptom, context);
  const fixed = await search(testWith(fixedVersion), context.rounds, context);
  return {
    line: `${brokenVersion} ${found.line}; ${fixedVersion} ${summaryOf(fixed)}`,
    searches: [...found.searches, fixed],
    broken: [...found.broken, ...failureOf(fixed)],
    missed: found.missed,
  };
}

async function ofOpenBug(bug: OpenBug, context: Context): Promise<Row> {
  const test = join(
    withPackages(context.project, bug.name, bug.packages),
    `bugs/open/${bug.name}.mjs`,
  );
  const found = await findBug(test, bug.symptom, context);
  return { ...found, line: `${bug.packages[0]} ${found.line}` };
}

/** Each search must fail with the symptom. */
async function findBug(test: string, symptom: RegExp, context: Context): Promise<Row> {
  const searches: TimedSearch[] = [];
  for (let at = 0; at < (context.hasGoals ? searchesPerBug : 1); at++) {
    const seed = String(Number(context.seed) + at * seedsPerSearch);
    searches.push(await search(test, seedsPerSearch, { ...context, seed }));
  }
  const isFound = (each: Search): boolean => !each.hasPassed && symptom.test(each.thrown);
  const runs = searches.map((each) => (each.hasPassed ? null : each.runs));
  const list = (key: 'seeds' | 'seconds'): string => searches.map((each) => each[key]).join(', ');
  const effort = runs.includes(null) ? `${list('seeds')} seeds` : `${runs.join(', ')} runs`;
  const isLate = searches.some(({ seconds }) => seconds > context.seconds);
  const needsMany = runs.some((count) => Number(count) > runsUntilBugMax);
  return {
    line:
      `shows the bug in ${searches.filter(isFound).length} of ${searches.length} searches, ` +
      `after ${effort} and ${list('seconds')} s`,
    searches,
    broken: searches
      .filter((each) => !isFound(each))
      .map((each) => (each.hasPassed ? 'not found' : `fails for another reason: ${each.message}`)),
    missed: [
      ...(isLate ? [`a search has taken more than ${context.seconds} s`] : []),
      ...(needsMany ? [`a search has needed more than ${runsUntilBugMax} runs`] : []),
    ],
  };
}

function ofCorrectProgram(name: string, context: Context): Promise<Row> {
  if (name === 'better-sqlite3') compileAddon(context.project, name);
  return ofPassingTest(join(context.project, `correct/${name}.mjs`), context);
}

/** `simulate` itself fails if no fault takes effect. */
async function ofPassingTest(test: string, context: Context): Promise<Row> {
  const seeds = Math.min(context.rounds, correctSeedsMax);
  const repeatedSeeds = Math.min(seeds, repeatedSeedsMax);
  const all = await search(test, seeds, context);
  const first = repeatedSeeds === seeds ? all : await search(test, repeatedSeeds, context);
  const again = await search(test, repeatedSeeds, context);
  const repeats = first.hasPassed && again.hasPassed && first.traceHash === again.traceHash;
  return {
    line: `${summaryOf(all)}; ${repeatedSeeds} seeds ${repeats ? 'repeat' : 'do not repeat'}`,
    searches: [all, first, again],
    broken: all.hasPassed && !repeats ? ['another process has other traces'] : failureOf(all),
    missed: [],
  };
}

async function search(test: string, seeds: number, context: Context): Promise<TimedSearch> {
  const args = [searchProgram, simulatorOf(context.program), test, context.seed, String(seeds)];
  const env = { ...process.env, DSYS_HOME: join(context.project, 'home') };
  const startedAt = performance.now();
  const running = promisify(execFile)(process.execPath, args, { env, cwd: join(test, '../..') });
  const { child } = running;
  context.cleanup(async () => void (child.kill() && (await once(child, 'close'))));
  const found = JSON.parse((await running).stdout) as Search;
  return { ...found, seconds: Math.round((performance.now() - startedAt) / 100) / 10 };
}

function summaryOf(search: TimedSearch): string {
  if (!search.hasPassed) return 'fails';
  const { seeds, undecided, faults, seconds } = search;
  return `passes ${seeds} seeds (${undecided} undecided) with ${faults} faults in ${seconds} s`;
}

function failureOf(search: Search): readonly string[] {
  return search.hasPassed ? [] : [search.message];
}
