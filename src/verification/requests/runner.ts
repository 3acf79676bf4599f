// What the search needs from whatever runs the service. The defaults suit the simulator, where every run has
// a clean start and can be repeated exactly. src/harness/requests/runner.ts replaces them.

import { checkTrial } from './checks/checks.ts';
import { tryLongerWait } from './checks/longer-wait.ts';
import type { References, TrialResult } from './checks/references.ts';
import type { Run, Runs } from './plans/trial.ts';
import type { Finding, Verdict } from './report/findings.ts';
import { ofLibrary } from './report/wording.ts';
import { trialTuning } from './tuning.ts';

export type Judge = (references: References, result: TrialResult) => Promise<readonly Verdict[]>;

export interface Runner extends Runs {
  open(references: References, verdicts: TargetVerdicts): TargetRunner;
}

export interface TargetVerdicts {
  add(verdict: Verdict): void;
  isAccepted(finding: Finding): boolean;
}

export function createRunner(run: Run): Runner {
  const open = (references: References) => new TargetRunner(references);
  return { run, runAlone: run, wording: ofLibrary, watchFactor: 2, open };
}

/** Makes the runs of one target. */
export class TargetRunner {
  /** Any method may replace them. */
  references: References;
  readonly check: Judge = checkTrial;

  constructor(references: References) {
    this.references = references;
  }

  /** May begin `work` again with other references. Returns null if it has given up on the target. */
  attempt<Result>(work: () => Promise<Result>): Promise<Result | null> {
    return work();
  }

  /** Called if the request fails without faults. It may throw, so that `attempt` begins again. */
  onFailure(_why: string): void {}

  /** The same, after the first controls. `skipped` says why the target is not tested. */
  async onPrepared(_references: References, _skipped: string | null): Promise<void> {}

  /** Returns the verdicts that count for a run. */
  review(result: TrialResult, judge: Judge): Promise<readonly Verdict[]> {
    return judge(this.references, result);
  }

  /** Called after the rounds of all targets. Returns true if the new references have further experiments. */
  beginLastRound(): boolean {
    return false;
  }

  waitLonger(finding: Finding): Promise<Finding | null> {
    const long = { settleMs: trialTuning.longSettleMs, unitMs: 60_000, repeatsMax: 0 };
    return tryLongerWait(this.references, finding, long);
  }
}
