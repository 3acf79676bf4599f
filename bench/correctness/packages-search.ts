// One search of `npm run bench -- packages`, in a process of its own. The arguments are the module
// `dsys/sim` of a build, a test file, the first seed and the number of seeds. The file exports the `options`
// and the `test` for `simulate`.

import { pathToFileURL } from 'node:url';
import type { DsysError } from '../../src/foundation/errors.ts';
import type { Program, SimulateOptions, simulate } from '../../src/simulation/programs/simulate.ts';

/** Printed as JSON. */
export type Search = Passed | Failed;

interface Passed {
  readonly hasPassed: true;
  readonly seeds: number;
  readonly undecided: number;
  /** How many took effect. */
  readonly faults: number;
  readonly traceHash: string;
}

interface Failed {
  readonly hasPassed: false;
  /** Up to the counterexample; null: the search has failed without one. */
  readonly seeds: number | null;
  /** The executed runs up to the first that has failed; null if the build does not count them. */
  readonly runs: number | null;
  /** What the test or the package has thrown. */
  readonly thrown: string;
  /** With the counterexample. */
  readonly message: string;
}

const [simulator = '', file = '', seed = '', seedCount] = process.argv.slice(2);
const build: { simulate: typeof simulate } = await import(pathToFileURL(simulator).href);

async function search(seeds: number): Promise<Search> {
  const { options, test }: { options: SimulateOptions; test?: Program } = await import(
    pathToFileURL(file).href
  );
  // A named seed runs with all its extensions, which a user's first search does not do.
  const range = seed === '1' ? { seeds } : { seed, seeds };
  try {
    const { undecided, traceHash, evidence } = await build.simulate({ ...options, ...range }, test);
    const counts = Object.values(evidence.faults?.effective ?? {});
    const faults = counts.reduce((sum, count) => sum + count, 0);
    return { hasPassed: true, seeds, undecided, faults, traceHash };
  } catch (error) {
    const { details, message, cause = '' } = error as Partial<DsysError>;
    if (details === undefined || message === undefined) throw error;
    const searched = details.verdict === 'invalid' ? Number(details.seeds) : null;
    const runs = Number(details.runsUntilFailure) || null;
    return { hasPassed: false, seeds: searched, runs, thrown: String(cause), message };
  }
}

process.stdout.write(JSON.stringify(await search(Number(seedCount))));
