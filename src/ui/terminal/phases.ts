// Progress output on stderr: a spinner with a bar on a terminal, plain lines otherwise, nothing for
// scripts. The only file that imports `ora`, which is loaded only for terminals.

import type { WaitProgress } from '../../cluster/wait-until.ts';
import { formatDuration } from '../../foundation/units.ts';
import { bar, paletteFor } from './text.ts';

export interface Phases extends WaitProgress {
  /** Like `begin`, but without a spinner, it prints a line whenever `text` changes. */
  report(text: string, details: readonly string[]): void;
  fail(text: string): void;
  /** Removes the spinner; the caller prints the error. */
  stop(): void;
}

const barWidth = 20;
/** Without a terminal, the work is divided into this many parts, with a progress line between them. */
const parts = 4;

export async function phases(options: { readonly silent: boolean }): Promise<Phases> {
  if (options.silent) return silent;
  // A pseudo-terminal may report 0 columns, with which ora would clear lines forever.
  const { isTTY, columns } = process.stderr;
  return isTTY && columns > 0 && !process.env.NO_COLOR ? spinner() : plainLines();
}

const silent: Phases = {
  begin: () => {},
  count: () => {},
  done: () => {},
  warn: () => {},
  report: () => {},
  fail: () => {},
  stop: () => {},
};

async function spinner(): Promise<Phases> {
  const { default: ora } = await import('ora');
  const line = ora({ stream: process.stderr, discardStdin: false });
  return {
    begin: (text) => void line.start(text),
    count: (text, done, total) =>
      void line.start(`${bar(done, total, barWidth)} ${done}/${total} ${text}`),
    done: (text) => void line.succeed(text),
    warn: (text) => void line.warn(text),
    report: (text, details) => void line.start([text, ...details].join(', ')),
    fail: (text) => void line.fail(text),
    stop: () => void line.stop(),
  };
}

function plainLines(): Phases {
  const { green, yellow, red } = paletteFor(process.stderr);
  let shown = '';
  return {
    begin: () => {},
    count: (text, done, total) => {
      const part = total === 0 ? 0 : Math.floor((done * parts) / total);
      const now = `${text} ${part}`;
      if (part > 0 && part < parts && now !== shown)
        process.stderr.write(`  ${bar(done, total, barWidth)} ${done}/${total} ${text}\n`);
      shown = now;
    },
    done: (text) => void process.stderr.write(`${green('✔')} ${text}\n`),
    warn: (text) => void process.stderr.write(`${yellow('⚠')} ${text}\n`),
    report: (text, details) => {
      if (text !== shown) process.stderr.write(`  ${[text, ...details].join(', ')}\n`);
      shown = text;
    },
    fail: (text) => void process.stderr.write(`${red('✖')} ${text}\n`),
    stop: () => {},
  };
}

/** Progress of many simulated runs: a spinner on a terminal, otherwise a line after every tenth. */
export class RunProgress {
  readonly #phases: Phases;
  readonly #note: (line: string) => void;
  readonly #total: number;
  readonly #startedAt = performance.now();
  #done = 0;
  #failed = 0;

  constructor(total: number, to: { phases: Phases; note: (line: string) => void }) {
    this.#total = total;
    this.#phases = to.phases;
    this.#note = to.note;
  }

  advance(failure: string | null): void {
    this.#done += 1;
    if (failure !== null) this.#fail(failure);
    if (this.#total === 1) return;
    this.#phases.begin(this.#words);
    const tenth = Math.ceil(this.#total / 10);
    if (!process.stderr.isTTY && this.#done % tenth === 0) this.#note(this.#words);
  }

  /** Shows this text instead of the count until the next run has ended. */
  remark(text: string): void {
    if (process.stderr.isTTY) this.#phases.begin(text);
    else this.#note(text);
  }

  end(): void {
    this.#phases.stop();
  }

  #fail(failure: string): void {
    this.#failed += 1;
    this.#phases.stop();
    this.#note(failure);
  }

  get #words(): string {
    const elapsedMs = performance.now() - this.#startedAt;
    const leftMs = (elapsedMs / this.#done) * (this.#total - this.#done);
    const left = this.#done === this.#total ? '' : `, about ${formatDuration(leftMs)} left`;
    return `${this.#done} of ${this.#total} seeds, ${this.#failed} failed${left}`;
  }
}
