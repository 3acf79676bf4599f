// Implements `--artifacts DIR`. A command reports its failures as it finds them. When it ends, with a
// result or an error, its JUnit report is written and its output says where the files are.

import { stripVTControlCharacters } from 'node:util';
import { type DsysError, exitCodes } from '../../foundation/errors.ts';
import { logsOfError } from '../../harness/explain/failure-reports.ts';
import {
  artifactsDirectory,
  type FailureReport,
  reportOfError,
  writeArtifacts,
  writeJunit,
} from '../../verification/artifacts/artifacts.ts';
import type { TestCase } from '../../verification/artifacts/junit.ts';
import { asDsysError } from '../terminal/error-text.ts';
import { type CommandResult, noOutput, type Output } from './output.ts';

type Describe = (title: string) => FailureReport | Promise<FailureReport>;

export interface ReportingOutput extends Output {
  readonly keepsArtifacts: boolean;
  /** Writes the artifacts of a failure now, if any are wanted. Never rejects. */
  keep(describe: Describe): Promise<void>;
  /**
   * Like `keep`, for an error. `parts` supplies more data for the report, such as the cluster's logs, which
   * may be deleted by the time the command exits.
   */
  keepError(cause: unknown, parts: () => Partial<FailureReport>): Promise<void>;
}

interface ReportOptions {
  /** Such as `test lin-kv`. */
  readonly title: string;
  /** What the command works on, such as a file. It is added to the names of the test cases. */
  readonly subject?: () => string;
  readonly flags: { readonly artifacts: string | undefined };
  readonly output: Output;
  /** Plain data that is searched for secrets to mask. */
  readonly configuration?: unknown;
}

/**
 * Runs `work` and writes its artifacts. If it fails without reporting why, a report is made from its output
 * or error.
 */
export async function withArtifacts(
  options: ReportOptions,
  work: (output: ReportingOutput) => Promise<CommandResult>,
): Promise<CommandResult> {
  const { flags, output } = options;
  const directory = artifactsDirectory(flags.artifacts);
  const report = directory === null ? null : new CommandReport(directory, options);
  const reporting: ReportingOutput = {
    json: output.json,
    quiet: output.quiet,
    phases: () => output.phases(),
    note: (line) => output.note(line),
    line: (text) => output.line(text),
    item: (json, text) => output.item(json, text),
    finish: (shown) => (report ?? output).finish(shown),
    keepsArtifacts: report !== null,
    keep: async (describe) => report?.keep(describe),
    async keepError(cause, parts) {
      const error = asDsysError(cause);
      if (error.exitCode === exitCodes.usage) return;
      await report?.keep((title) => ({ ...reportOfError(title, error), ...parts() }));
    },
  };
  if (report === null) return work(reporting);
  await report.finish(await work(reporting).catch((cause) => report.resultOfError(cause)));
  return noOutput;
}

class CommandReport {
  readonly #directory: string;
  readonly #options: ReportOptions;
  readonly #startedAt = Date.now();
  readonly #cases: TestCase[] = [];
  readonly #paths: string[] = [];
  readonly #configurations: unknown[];
  /** True once the result has been printed. The command may keep running after that, to serve its page. */
  #isFinished = false;

  constructor(directory: string, options: ReportOptions) {
    this.#directory = directory;
    this.#options = options;
    this.#configurations = [options.configuration];
  }

  async keep(describe: Describe): Promise<void> {
    try {
      const failure = await describe(this.#options.title);
      const configuration = [this.#options.configuration, failure.configuration];
      this.#configurations.push(failure.configuration);
      const written = await writeArtifacts(this.#directory, { ...failure, configuration });
      written.warnings.forEach(warn);
      if (written.path !== null) this.#paths.push(written.path);
      this.#cases.push(caseOf(failure, written.path));
    } catch (cause) {
      const message = `cannot collect the artifacts: ${asDsysError(cause).message}`;
      warn(message);
      this.#cases.push({ name: this.#options.title, result: 'unknown', message, text: message });
    }
  }

  /**
   * Turns an error into a result. For a usage error, it writes only the JUnit report and throws the error
   * again, because nothing has run that could leave other artifacts.
   */
  resultOfError(cause: unknown): CommandResult {
    const failure = asDsysError(cause);
    if (this.#isFinished) throw cause;
    if (failure.exitCode !== exitCodes.usage) return { ...noOutput, failure };
    this.#writeJunit([caseOf(reportOfError(this.#options.title, failure), null)]);
    throw cause;
  }

  async finish(shown: CommandResult): Promise<void> {
    const { output } = this.#options;
    if (this.#isFinished) return output.finish(shown);
    this.#isFinished = true;
    const { failure, exitCode = 0 } = shown;
    const text = failure === undefined ? await shown.text({ verbose: true }) : [];
    const lines = text instanceof Uint8Array ? [] : text;
    if (this.#cases.length === 0 && (failure !== undefined || exitCode !== 0))
      await this.keep((title) => reportOfOutput(title, { failure, exitCode, lines }));
    const junit = this.#writeJunit(
      this.#cases.length > 0 ? this.#cases : [this.#pass(shown, lines)],
    );
    const places = [
      ...this.#paths.map((path) => `ARTIFACTS ${path}`),
      ...(junit === undefined ? [] : [`JUNIT     ${junit}`]),
    ];
    const json = { ...shown.json, artifacts: this.#paths[0], junit };
    if (shown !== noOutput)
      await output.finish({ ...shown, json, text: () => [...lines, ...places] });
    if (shown === noOutput || failure !== undefined) for (const line of places) output.note(line);
  }

  #pass({ json }: CommandResult, lines: readonly string[]): TestCase {
    const name = this.#options.title;
    return { name, result: 'valid', message: String(json.why ?? ''), text: lines.join('\n') };
  }

  #writeJunit(cases: readonly TestCase[]): string | undefined {
    const startedAt = this.#startedAt;
    const { title, subject } = this.#options;
    const suite = {
      name: title,
      startedAt,
      elapsedMs: Date.now() - startedAt,
      cases: cases.map((each) => (subject ? { ...each, name: `${each.name} ${subject()}` } : each)),
    };
    const { path, warnings } = writeJunit(this.#directory, suite, this.#configurations);
    warnings.forEach(warn);
    return path ?? undefined;
  }
}

function reportOfOutput(
  title: string,
  ending: { failure: DsysError | undefined; exitCode: number; lines: readonly string[] },
): FailureReport {
  const { failure, exitCode, lines } = ending;
  if (failure !== undefined)
    return { ...reportOfError(title, failure), logs: logsOfError(failure) };
  return { title, verdict: exitCode === exitCodes.failed ? 'invalid' : 'unknown', lines };
}

function caseOf({ title, verdict, lines }: FailureReport, path: string | null): TestCase {
  const message = stripVTControlCharacters(lines[0] ?? verdict);
  const place = path === null ? [] : [`artifacts: ${path}`];
  const text = [message, ...place, ...lines.slice(1)].join('\n');
  return { name: title, result: verdict, message, text };
}

/** Prints a warning, even with --json and -q. */
function warn(message: string): void {
  process.stderr.write(`warning: ${message}\n`);
}
