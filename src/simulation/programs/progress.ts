// Tells the user on stderr that a search is still working: in one line that changes on a terminal, and
// everywhere if a single run takes long.

import { monotonicMs } from '../../foundation/real-time.ts';
import type { Step } from '../../verification/trace/steps.ts';
import { outside } from '../guest/guest.ts';
import { loopIn } from './execution/watchdog.ts';
import type { Settings } from './settings.ts';

const firstLineMs = 1000;
const lineMs = 200;
const slowRunMs = 5000;
const slowRunSteps = 1000;
const eraseLine = '\r\x1b[K';

export class Progress {
  readonly #settings: Settings;
  readonly #startMs = monotonicMs();
  #dueMs = this.#startMs + firstLineMs;
  #isShown = false;
  #runs = 0;
  #hasWarned = false;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  /** Called before each run. */
  onRun({ seeds, failed }: { readonly seeds: number; readonly failed: number }): void {
    const runs = this.#runs++;
    const { budgetMs, seedCount } = this.#settings;
    const seconds = (monotonicMs() - this.#startMs) / 1000;
    this.show([
      budgetMs === null ? `${seeds} of ${seedCount} seeds` : `${seeds} seeds`,
      budgetMs === null ? '' : `${Math.floor(seconds)} of ${Math.ceil(budgetMs / 1000)} s`,
      `${(runs / seconds).toFixed(1)} runs per second`,
      failed === 0 ? '' : `${failed} failed`,
    ]);
  }

  show(parts: readonly string[]): void {
    const nowMs = monotonicMs();
    const { isTTY, columns } = process.stderr;
    if (!isTTY || process.env.TERM === 'dumb' || nowMs < this.#dueMs) return;
    // A line that wraps could not be erased.
    const line = `simulate: ${parts.filter(Boolean).join(', ')}`.slice(0, (columns || 80) - 1);
    process.stderr.write(eraseLine + line);
    this.#isShown = true;
    this.#dueMs = nowMs + lineMs;
  }

  /** Prints a failure at once, because the timeout of a test runner may end the search while it shrinks. */
  onShrink(seed: string, why: string): void {
    this.erase();
    process.stderr.write(`simulate is shrinking seed ${seed}, which fails with: ${why}\n`);
  }

  /** Prints the warnings of the first run, whether or not the search passes. */
  warn(warnings: readonly string[]): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.erase();
    for (const warning of warnings) process.stderr.write(`simulate: ${warning}\n`);
  }

  erase(): void {
    if (this.#isShown) process.stderr.write(eraseLine);
    this.#isShown = false;
  }

  /** Returns a function to call after each step of a run. */
  watchRun(seed: string): (steps: readonly Step[]) => void {
    let dueMs = monotonicMs() + slowRunMs;
    const report = (steps: readonly Step[]): void => {
      if (monotonicMs() < dueMs) return;
      dueMs = monotonicMs() + slowRunMs;
      this.erase();
      process.stderr.write(`seed ${seed} is at step ${steps.length}${loopIn(steps)}\n`);
    };
    return (steps) => {
      if (steps.length % slowRunSteps === 0) outside(() => report(steps));
    };
  }
}
