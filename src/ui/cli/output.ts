// Prints results: data on stdout, progress and warnings on stderr. With --json, stdout has one JSON
// value, or one per line for streams; with -q only names.

import type { DsysError } from '../../foundation/errors.ts';
import type { Detail } from '../../verification/checkers/evidence.ts';
import { failureJson, failureText, type Warning, warningLines } from '../terminal/error-text.ts';
import type { Phases } from '../terminal/phases.ts';

/** The result of a command in all output formats. */
export interface CommandResult {
  /** `schema` is added when it is printed. */
  readonly json: Readonly<Record<string, unknown>>;
  /** Lines for stdout; bytes are written unchanged. */
  readonly text: (
    detail: Detail,
  ) => Promise<readonly string[] | Uint8Array> | readonly string[] | Uint8Array;
  /** Output with -q. */
  readonly names: readonly string[] | Uint8Array;
  /** Printed on stderr in every format, and added to the JSON value as `warnings`. */
  readonly warnings?: readonly Warning[];
  /** Default 0. */
  readonly exitCode?: number;
  /** Set if the command failed but has a result to print as well. */
  readonly failure?: DsysError;
}

export interface Output {
  readonly json: boolean;
  readonly quiet: boolean;
  /** Progress on stderr; silent with --json and -q. */
  phases(): Promise<Phases>;
  /** A message on stderr; silent with --json and -q. */
  note(line: string): void;
  /** A line on stdout. */
  line(text: string): void;
  /** One item of a stream, as text or as a line of JSON. */
  item(json: Readonly<Record<string, unknown>>, text: string): void;
  finish(shown: CommandResult): Promise<void>;
}

export const verdictCodes = { valid: 0, invalid: 1, unknown: 2 } as const;

/** Returned by commands that have already printed everything. */
export const noOutput: CommandResult = { json: {}, text: () => [], names: [] };

interface OutputFlags {
  readonly json: boolean;
  readonly quiet: boolean;
  /** The --verbose flag, which only some commands have. */
  readonly verbose?: boolean;
}

/** `write` receives the items of a stream. */
export function standardOutput(
  flags: OutputFlags,
  write: Write = (text) => process.stdout.write(text),
): Output {
  return new StandardOutput(flags, write);
}

type Write = (text: string) => unknown;

class StandardOutput implements Output {
  readonly json: boolean;
  readonly quiet: boolean;
  readonly #detail: Detail;
  readonly #write: Write;

  constructor(flags: OutputFlags, write: Write) {
    this.#write = write;
    this.json = flags.json;
    this.quiet = flags.quiet;
    this.#detail = { verbose: flags.verbose === true };
  }

  async phases(): Promise<Phases> {
    const { phases } = await import('../terminal/phases.ts');
    return phases({ silent: this.json || this.quiet });
  }

  note(line: string): void {
    if (!this.json && !this.quiet) process.stderr.write(`${line}\n`);
  }

  line(text: string): void {
    process.stdout.write(`${text}\n`);
  }

  item(json: Readonly<Record<string, unknown>>, text: string): void {
    this.#write(this.json ? `${JSON.stringify({ schema: 1, ...json })}\n` : `${text}\n`);
  }

  async finish(shown: CommandResult): Promise<void> {
    if (shown === noOutput) return;
    if (shown.exitCode !== undefined) process.exitCode = shown.exitCode;
    if (shown.failure !== undefined) return this.#finishFailed(shown, shown.failure);
    if (this.json) writeLines([JSON.stringify(resultJson(shown))]);
    else writeData(this.quiet ? shown.names : await shown.text(this.#detail));
    for (const warning of shown.warnings ?? []) process.stderr.write(`${warningLines(warning)}\n`);
  }

  #finishFailed(shown: CommandResult, failure: DsysError): void {
    process.exitCode = failure.exitCode;
    if (!this.json) return void process.stderr.write(failureText(failure));
    writeLines([JSON.stringify(resultJson(shown))]);
  }
}

/** What a command prints with --json. */
export function resultJson({
  json,
  failure,
  warnings,
}: Pick<CommandResult, 'json' | 'failure' | 'warnings'>): CommandResult['json'] {
  if (failure !== undefined) return { schema: 1, ...json, error: failureJson(failure).error };
  return { schema: 1, ...json, ...(warnings && { warnings }) };
}

function writeData(data: readonly string[] | Uint8Array): void {
  if (data instanceof Uint8Array) process.stdout.write(data);
  else writeLines(data);
}

function writeLines(lines: readonly string[]): void {
  if (lines.length > 0) process.stdout.write(`${lines.join('\n')}\n`);
}
