// Formats errors: text for stderr, or a JSON object for stdout with --json. Stack traces are shown
// only for internal errors and with DSYS_DEBUG=1.

import type { FaultWarning } from '../../cluster/faults/warning.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { commandWords, formatAdviceForProgram } from '../../foundation/invocation.ts';
import { sourceStack } from '../../foundation/stack-traces.ts';
import { wrapWords } from '../../foundation/wrapping.ts';
import { paletteFor } from './text.ts';

interface FailureJson {
  readonly schema: 1;
  readonly error: {
    readonly code: string;
    readonly message: string;
    readonly hint: string;
    readonly retryable: boolean;
    readonly details: Readonly<Record<string, unknown>>;
  };
}

/** Converts any error to a DsysError; an unexpected one becomes `internal`. */
export function asDsysError(cause: unknown): DsysError {
  if (cause instanceof DsysError) return cause;
  const message = cause instanceof Error ? cause.message : String(cause);
  const disk = diskFailure(cause, message);
  if (disk !== null) return disk;
  return new DsysError({
    code: 'internal',
    message: `internal error: ${message}`,
    hint: 'this is a bug in dsys; please report it with the output of DSYS_DEBUG=1',
    cause,
  });
}

const unusable = ['EACCES', 'EPERM', 'EROFS', 'EISDIR', 'ENOTDIR', 'EIO', 'EMFILE', 'ENFILE'];

/** File system errors are usually not bugs: the disk is full, or permissions are missing. */
function diskFailure(cause: unknown, message: string): DsysError | null {
  const errno = cause instanceof Error && 'code' in cause ? String(cause.code) : '';
  if (['ENOSPC', 'EDQUOT'].includes(errno)) {
    const hint = 'free some disk space, then try again';
    return new DsysError({
      code: 'disk-full',
      message: `the disk is full: ${message}`,
      hint,
      cause,
    });
  }
  if (errno === 'EFBIG') {
    const hint = 'raise the limit on file sizes (ulimit -f), then try again';
    return new DsysError({ code: 'disk-full', message: `cannot write: ${message}`, hint, cause });
  }
  if (!unusable.includes(errno)) return null;
  const hint = advice`check the permissions of DSYS_HOME; ${dsys`doctor`} checks this machine`;
  const what = 'cannot access a file in DSYS_HOME';
  return new DsysError({ code: 'home-unusable', message: `${what}: ${message}`, hint, cause });
}

export function failureJson(error: DsysError): FailureJson {
  const { code, message, retryable, details } = error;
  const hint = formatAdviceForProgram(error.advice);
  return {
    schema: 1,
    error: { code, message, hint, retryable, details: withOutcome(error, details) },
  };
}

export function failureText(error: DsysError): string {
  const { red, dim } = paletteFor(process.stderr);
  // Ctrl-C is not an error from the user's point of view, so it gets no red mark.
  const mark = error.code === 'interrupted' ? '' : `${red('✖')} `;
  const lines = `${mark}${error.message}`.split('\n').map((line) => wrapped(line.split(' ')));
  if (error.hint !== '') lines.push(wrapped([dim('→'), ...commandWords(error.advice)], '  '));
  if (error.code === 'internal' && process.env.DSYS_DEBUG === '1')
    lines.push(sourceStack(error.cause instanceof Error ? error.cause : error));
  return `${lines.join('\n')}\n`;
}

function wrapped(words: readonly string[], margin = ''): string {
  const { isTTY, columns } = process.stderr;
  // Some terminals report 0 columns.
  const width = isTTY ? columns || 80 : Number.POSITIVE_INFINITY;
  return margin + wrapWords(words, { width: width - margin.length, indent: `${margin}  ` });
}

function withOutcome(
  error: DsysError,
  details: Readonly<Record<string, unknown>>,
): Readonly<Record<string, unknown>> {
  return error.outcome === 'unknown' ? { ...details, outcome: 'unknown' } : details;
}

export type Warning = Pick<FaultWarning, 'message' | 'hint'>;

/** Formats a warning for stderr. */
export function warningLines(warning: Warning): string {
  return wrapped(`warning: ${warningText(warning)}`.split(' '));
}

export function warningText({ message, hint }: Warning): string {
  return `${message}; ${hint}`;
}
