// Counts what one run of `simulate` has tested.

import { DsysError } from '../../../foundation/errors.ts';
import { faultName } from '../../../foundation/faults/kinds.ts';
import { countsOf } from '../../../verification/checkers/evidence.ts';
import type { FaultName } from '../types.ts';
import type { Counts } from './contract.ts';

export class Tally {
  /** For each label of `sometimes`, whether its condition has been true. */
  readonly situations: Record<string, boolean> = Object.create(null);
  readonly #faults: string[] = [];
  #operations = 0;
  #answered = 0;

  addFault(kind: FaultName): void {
    this.#faults.push(kind);
  }

  /**
   * Counts an operation. `error` is null on success. After a connection error, the outcome counts as
   * unknown.
   */
  addOperation(error: unknown): void {
    if (error instanceof DsysError && error.code === 'invalid-argument') return;
    this.#operations += 1;
    this.#answered += Number(
      error instanceof DsysError
        ? error.outcome !== 'unknown'
        : error === null || error instanceof Error,
    );
  }

  addSituation(label: string, isReached: boolean): void {
    this.situations[label] ||= isReached;
  }

  counts(ofCluster: Counts['faults']): Counts {
    const more = Object.entries(ofCluster).flatMap(([kind, count]) =>
      Array<string>(count).fill(faultName(kind)),
    );
    const faults = countsOf([...this.#faults, ...more]);
    return { operations: this.#operations, answered: this.#answered, faults };
  }
}
