// The diagnostics that a node writes to files: its log, and the reason why it has stopped.

import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { InvariantError } from '../../core/model/assert.ts';
import type { NodeId } from '../../core/model/ids.ts';
import type { NodeEvent } from '../../core/model/records.ts';
import { type Advice, DsysError, exitCodes } from '../../foundation/errors.ts';
import type { Trace } from '../../foundation/io.ts';
import { sourceStack } from '../../foundation/stack-traces.ts';

export interface ExitReport {
  readonly at: string;
  readonly pid: number;
  readonly exitCode: number;
  readonly code: string;
  readonly message: string;
  readonly hint: string;
  /** The hint, with its commands as data. */
  readonly advice?: Advice;
}

/**
 * Builds the content of exit.json, which commands show to explain why a node is not running. Errors other
 * than DsysError are bugs in dsys.
 */
export function reportOf(error: unknown): ExitReport {
  const base = { at: new Date().toISOString(), pid: process.pid };
  if (error instanceof DsysError) {
    const { exitCode, code, message, hint, advice } = error;
    return { ...base, exitCode, code, message, hint, advice };
  }
  const kind = error instanceof InvariantError ? 'violated invariant' : 'unexpected error';
  return {
    ...base,
    exitCode: exitCodes.bug,
    code: 'internal',
    message: `${kind}: ${sourceStack(error)}`,
    hint: 'please report this bug, with the file node.log in the same directory',
  };
}

/** After a removal the node can still shut down cleanly, unlike after other fatal errors. */
export function isRemoval(error: unknown): boolean {
  return error instanceof DsysError && error.code === 'member-removed';
}

export function cleanExit(): ExitReport {
  const at = new Date().toISOString();
  return {
    at,
    pid: process.pid,
    exitCode: 0,
    code: 'stopped',
    message: 'stopped on request',
    hint: '',
  };
}

/** On a full disk this can fail. The report is also written to stderr. */
export function writeReport(directory: string, report: ExitReport): void {
  try {
    writeFileSync(join(directory, 'exit.json'), `${JSON.stringify(report)}\n`);
  } catch (error) {
    process.stderr.write(`cannot write exit.json: ${String(error)}\n`);
  }
}

interface NodeLogOptions {
  readonly self: NodeId;
  readonly eventsPath: string;
  readonly wallMs: () => number;
  readonly write: (line: string) => void;
}

/**
 * Writes the log of a node to its standard output (the file node.log), and the events of the cluster
 * to events.jsonl, which all nodes share.
 */
export class NodeLog implements Trace {
  readonly #options: NodeLogOptions;

  constructor(options: NodeLogOptions) {
    this.#options = options;
  }

  line(text: string): void {
    this.#options.write(`${new Date(this.#options.wallMs()).toISOString()} ${text}\n`);
  }

  /** Events of partitions are only logged. All others are events of the cluster as well. */
  event(event: NodeEvent): void {
    const where = event.group === null ? '' : ` group ${event.group}`;
    this.line(`${event.kind}${where} ${JSON.stringify(event.detail)}`);
    if (event.group === null || event.group === 0) this.#appendToEvents(event);
  }

  #appendToEvents({ kind, detail }: NodeEvent): void {
    const at = new Date(this.#options.wallMs()).toISOString();
    const line = JSON.stringify({ at, kind, node: this.#options.self, detail });
    try {
      appendFileSync(this.#options.eventsPath, `${line}\n`);
    } catch (error) {
      this.line(`cannot write events.jsonl: ${String(error)}`);
    }
  }
}

/** Counts dropped frames and rejected connections by reason, and logs some of them. */
export class Counters {
  readonly #counts = new Map<string, number>();
  readonly #lines = new Map<string, { minute: number; lines: number }>();
  readonly #log: (line: string) => void;
  readonly #nowMs: () => number;

  constructor(options: { log: (line: string) => void; nowMs: () => number }) {
    this.#log = options.log;
    this.#nowMs = options.nowMs;
  }

  drop(reason: string, detail: string): void {
    this.#counts.set(reason, (this.#counts.get(reason) ?? 0) + 1);
    const minute = Math.floor(this.#nowMs() / 60_000);
    const seen = this.#lines.get(reason);
    const lines = seen?.minute === minute ? seen.lines + 1 : 1;
    this.#lines.set(reason, { minute, lines });
    if (lines <= linesPerMinute) this.#log(`dropped (${reason}): ${detail}`);
  }

  all(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#counts].sort(([a], [b]) => (a < b ? -1 : 1)));
  }
}

/** The maximum number of log lines per minute for each drop reason. */
const linesPerMinute = 10;
