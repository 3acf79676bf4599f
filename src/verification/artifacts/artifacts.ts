// What is kept of a failure, for `--artifacts`, DSYS_ARTIFACTS and the libraries. Every file is written here,
// with its secrets masked, and no file is ever overwritten.
//
//   DIR/junit-test-lin-kv.xml     one for each command
//   DIR/test-lin-kv/              one for each failure; the next with this name is test-lin-kv-2
//     failure.txt  report.html  history.jsonl  history.summary.json  replay.json  trace.txt  logs/n1.log
//     seed-7/                     the same for each further failure of that search

import { mkdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { hasCode, readFrom, readJsonObjectIfAny } from '../../foundation/atomic-files.ts';
import { argumentError, type DsysError } from '../../foundation/errors.ts';
import { readVariable } from '../../foundation/input/arguments.ts';
import { formatAdvice } from '../../foundation/invocation.ts';
import { whyUnwritable } from '../../foundation/writable.ts';
import type { TimelineEvent } from '../../timeline/event.ts';
import { offlinePage } from '../../timeline/offline-page.ts';
import { withVerdict } from '../../timeline/verdict.ts';
import { type HistoryText, wholeText } from '../checkers/history/history.ts';
import type { RunFindings } from '../checkers/result.ts';
import { formatJunit, type TestSuite } from './junit.ts';
import { maskEvents, maskJsonReplay, maskScenario, maskSummary } from './masked-formats.ts';
import { maskHistory } from './masked-history.ts';
import { Secrets } from './secrets.ts';

/** The report of a run that did not pass. Each kind of run leaves out the parts that it does not have. */
export interface FailureReport {
  /** A title such as `test lin-kv`, from which the name of the directory is made. */
  readonly title: string;
  readonly verdict: 'invalid' | 'unknown';
  /** The text for the user: first the reason, then the evidence. */
  readonly lines: readonly string[];
  /** The timeline with its verdict. Without one, the page shows only `lines`. */
  readonly events?: () => readonly TimelineEvent[] | Promise<readonly TimelineEvent[]>;
  readonly history?: { readonly text: HistoryText; readonly summary: HistorySummary };
  /** The logs, by the name of their node or program. */
  readonly logs?: Readonly<Record<string, { readonly path: string } | { readonly text: string }>>;
  readonly replay?: { readonly format: 'json' | 'yaml'; readonly text: string };
  /** All steps of a simulation. */
  readonly trace?: string;
  /** Searched for secrets to mask, like the environment and the command line. It is never written. */
  readonly configuration?: unknown;
  /** Further failures of the same search. */
  readonly others?: readonly FailureReport[];
}

/** What `dsys check` needs besides the history to reach the same verdict. */
export interface HistorySummary extends RunFindings {
  readonly model?: string;
  readonly isolation?: string;
}

export interface WrittenArtifacts {
  /** The directory with the artifacts, or null if it could not be created. */
  readonly path: string | null;
  /** One for each part that could not be written. */
  readonly warnings: readonly string[];
}

const historyFile = 'history.jsonl';
const summaryFile = 'history.summary.json';
const nameLengthMax = 80;
const logBytesMax = 32 << 20;

/**
 * Returns the absolute artifacts directory, or null if none is wanted. Throws if it is not writable, but
 * does not create it.
 */
export function artifactsDirectory(given: string | undefined): string | null {
  const wanted = given ?? readVariable('DSYS_ARTIFACTS');
  if (!wanted) return null;
  const why = whyUnwritable(wanted);
  if (why === null) return resolve(wanted);
  const source = given === undefined ? ' (DSYS_ARTIFACTS)' : '';
  throw argumentError(
    `cannot write artifacts to ${JSON.stringify(wanted)}${source}: ${why}`,
    'use a directory that can be written or created',
  );
}

/**
 * Writes the artifacts of a failure. Never rejects, because the verdict matters more: a part that fails
 * becomes a warning.
 */
export async function writeArtifacts(
  directory: string,
  failure: FailureReport,
): Promise<WrittenArtifacts> {
  const secrets = secretsOf(failure.configuration);
  avoidMasksOf(failure, secrets);
  let path: string;
  try {
    path = createUnique(directory, secrets.mask(failure.title), (name) => {
      mkdirSync(join(directory, name));
      return join(directory, name);
    });
  } catch (cause) {
    return { path: null, warnings: [warningOf(directory, cause)] };
  }
  const warnings: string[] = [];
  for (const [name, contentOf] of filesOf(failure, secrets)) {
    const file = join(path, name);
    try {
      const content = await contentOf();
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, content, { mode: 0o600 });
    } catch (cause) {
      warnings.push(warningOf(file, cause));
    }
  }
  const { others = [], configuration } = failure;
  for (const other of others)
    warnings.push(...(await writeArtifacts(path, { ...other, configuration })).warnings);
  return { path, warnings };
}

/** Writes a JUnit report, and never throws. The suite's name is made unique. */
export function writeJunit(
  directory: string,
  suite: TestSuite,
  configuration: unknown,
): WrittenArtifacts {
  const secrets = secretsOf(configuration);
  for (const { message, text } of suite.cases) secrets.avoidMasksIn(`${message}\n${text}`);
  const cases = suite.cases.map(({ name, result, message, text }) => ({
    name: secrets.mask(name),
    result,
    message: secrets.mask(message),
    text: secrets.mask(stripVTControlCharacters(text)),
  }));
  try {
    const path = createUnique(directory, secrets.mask(suite.name), (name) => {
      const file = join(directory, `junit-${name}.xml`);
      writeFileSync(file, formatJunit({ ...suite, name: `dsys.${name}`, cases }), {
        flag: 'wx',
        mode: 0o600,
      });
      return file;
    });
    return { path, warnings: [] };
  } catch (cause) {
    return { path: null, warnings: [warningOf(`a JUnit report to ${directory}`, cause)] };
  }
}

/** Reads the summary that was saved next to a history in an artifacts directory. Empty for any other path. */
export function summaryBeside(path: string): HistorySummary {
  const isKept = resolve(path) === resolve(dirname(path), historyFile);
  return (isKept && readJsonObjectIfAny(join(dirname(path), summaryFile))) || {};
}

/** Creates the report for a run that ended with an error. Only a few error codes count as violations. */
export function reportOfError(title: string, error: DsysError): FailureReport {
  const { code, message, details, hint } = error;
  const isViolation = ['not-as-expected', 'program-failed'].includes(code);
  return {
    title,
    verdict: isViolation && details.verdict !== 'unknown' ? 'invalid' : 'unknown',
    lines: [...message.split('\n'), ...(hint === '' ? [] : [formatAdvice(error.advice)])],
  };
}

/** For the libraries: writes the artifacts, and returns the error with their path. */
export async function errorWithArtifacts(
  error: DsysError,
  directory: string,
  failure: FailureReport,
): Promise<DsysError> {
  const { path, warnings } = await writeArtifacts(directory, failure);
  const lines = [error.message, ...(path === null ? [] : [`artifacts: ${path}`]), ...warnings];
  // Copy the descriptors, because some details are not enumerable.
  const details = Object.defineProperties(
    path === null ? {} : { artifacts: path },
    Object.getOwnPropertyDescriptors(error.details),
  );
  return error.with({ message: lines.join('\n'), details, cause: error.cause });
}

export function maskedPage(
  title: string,
  events: readonly TimelineEvent[],
  configuration: unknown,
): string {
  const secrets = secretsOf(configuration);
  return offlinePage({ title: secrets.mask(title), events: maskEvents(events, secrets) });
}

function secretsOf(configuration: unknown): Secrets {
  return new Secrets([process.argv, configuration], process.env);
}

/**
 * Finds words in the report that already look like masks, such as `REDACTED2`, so that no secret is replaced
 * with one of them. It runs before any file is masked, so a secret gets the same mask in all files.
 */
function avoidMasksOf({ lines, replay, history }: FailureReport, secrets: Secrets): void {
  for (const text of [...lines, replay?.text ?? '']) secrets.avoidMasksIn(text);
  const text = history?.text ?? '';
  try {
    for (const piece of typeof text === 'string' ? [text] : text) secrets.avoidMasksIn(piece);
  } catch (cause) {
    // Ignore a file system error here. It happens again when the history is saved, and becomes a warning
    // then.
    if (!(cause instanceof Error && 'code' in cause)) throw cause;
  }
}

/**
 * Creates a file or directory with a unique name. `create` fails with EEXIST if the name is taken, so no
 * lock is needed.
 */
function createUnique(directory: string, title: string, create: (name: string) => string): string {
  const words = title.toLowerCase().match(/[a-z0-9]+/g) ?? ['failure'];
  const name = words.join('-').slice(0, nameLengthMax);
  mkdirSync(directory, { recursive: true });
  for (let number = 1; ; number++) {
    try {
      return create(number === 1 ? name : `${name}-${number}`);
    } catch (cause) {
      if (!hasCode(cause, 'EEXIST')) throw cause;
    }
  }
}

type Files = Map<string, () => string | Promise<string>>;

function filesOf(failure: FailureReport, secrets: Secrets): Files {
  const { title, verdict, history, replay, trace, logs = {} } = failure;
  const text = secrets.mask(stripVTControlCharacters(failure.lines.join('\n')));
  const files: Files = new Map();
  files.set('failure.txt', () => `${verdict.toUpperCase()}  ${secrets.mask(title)}\n${text}\n`);
  if (history !== undefined) {
    files.set(historyFile, () => maskHistory(wholeText(history.text), secrets));
    files.set(summaryFile, () => `${JSON.stringify(maskSummary(history.summary, secrets))}\n`);
  }
  if (replay !== undefined) {
    const mask = replay.format === 'yaml' ? maskScenario : maskJsonReplay;
    files.set(`replay.${replay.format}`, () => mask(replay.text, secrets));
  }
  if (trace !== undefined) files.set('trace.txt', () => `${secrets.mask(trace)}\n`);
  for (const [name, log] of Object.entries(logs))
    files.set(`logs/${name.replace(/[^\w.-]/g, '_')}.log`, () =>
      secrets.mask('text' in log ? log.text : endOfLog(log.path)),
    );
  return files.set('report.html', async () => {
    const events = (await failure.events?.()) ?? eventsOfText(failure, text);
    return offlinePage({
      title: `${secrets.mask(title)}: ${verdict}`,
      events: maskEvents(events, secrets),
    });
  });
}

function eventsOfText({ title, verdict }: FailureReport, text: string): readonly TimelineEvent[] {
  const [why = '', ...story] = text.split('\n');
  const opening = { t: 0, source: 'recorded', cluster: title, epochMs: null } as const;
  return withVerdict([{ ...opening, kind: 'opening', partitions: 0 }], { verdict, why, story });
}

function endOfLog(path: string): string {
  const position = Math.max(0, statSync(path).size - logBytesMax);
  const text = readFrom(path, position).toString();
  if (position === 0) return text;
  // We started reading in the middle of a line, possibly inside a secret that could then not be recognized.
  // So drop that partial line. If it is the only line, drop just its first word.
  const lineEnd = text.search(/\n./s);
  const start = lineEnd >= 0 ? lineEnd : text.search(/\s|$/);
  return `(only the last ${logBytesMax >> 20} MiB of this log are kept)${text.slice(start)}`;
}

function warningOf(what: string, cause: unknown): string {
  return `cannot write ${what}: ${Object(cause).message ?? cause}`;
}
