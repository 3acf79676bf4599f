// One search of `npm run bench -- packages`, in a process of its own. The arguments are a test file, the
// first seed and the number of seeds. The file exports the `options` and the `test` for `simulate`.

import { pathToFileURL } from 'node:url';
import { DsysError } from '../src/foundation/errors.ts';
import {
  type Program,
  type SimulateOptions,
  simulate,
} from '../src/simulation/programs/simulate.ts';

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
  /** What the test or the package has thrown. */
  readonly thrown: string;
  /** With the counterexample. */
  readonly message: string;
}

async function search(file: string, seed: string, seeds: number): Promise<Search> {
  const { options, test }: { options: SimulateOptions; test?: Program } = await import(
    pathToFileURL(file).href
  );
  try {
    const { undecided, traceHash, evidence } = await simulate({ ...options, seed, seeds }, test);
    const counts = Object.values(evidence.faults?.effective ?? {});
    const faults = counts.reduce((sum, count) => sum + count, 0);
    return { hasPassed: true, seeds, undecided, faults, traceHash };
  } catch (error) {
    if (!(error instanceof DsysError)) throw error;
    const { details, message, cause = '' } = error;
    const searched = details.verdict === 'invalid' ? Number(details.seeds) : null;
    return { hasPassed: false, seeds: searched, thrown: String(cause), message };
  }
}

const [file = '', seed = '', seeds] = process.argv.slice(2);
process.stdout.write(JSON.stringify(await search(file, seed, Number(seeds))));
