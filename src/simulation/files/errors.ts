// The errors of `node:fs`, with the codes, fields and messages that Node.js gives them.

import { getSystemErrorMap } from 'node:util';

/**
 * An error code that is thrown inside the file system. The call and its paths are added later, where they
 * are known.
 */
export class Errno {
  readonly code: string;
  readonly isInjected: boolean;

  constructor(code: string, isInjected = false) {
    this.code = code;
    this.isInjected = isInjected;
  }
}

/** What an error says about the call that has failed. */
export interface FailedCall {
  readonly syscall: string;
  readonly path?: string;
  readonly dest?: string;
}

const errnos = new WeakMap<object, Errno>();
const descriptions = new Map(
  [...getSystemErrorMap()].map(([errno, [code, text]]) => [code, { errno, text }]),
);

export function systemError(cause: Errno, call: FailedCall): Error {
  const { code } = cause;
  const { errno, text } = descriptions.get(code) ?? {};
  const from = call.path === undefined ? '' : ` '${call.path}'`;
  const to = call.dest === undefined ? '' : ` -> '${call.dest}'`;
  const error = new Error(`${code}: ${text}, ${call.syscall}${from}${to}`);
  errnos.set(error, cause);
  return Object.assign(error, { errno, code }, call);
}

/** Returns the Errno behind an error, or undefined if it does not come from a simulated system call. */
export function errnoOf(error: unknown): Errno | undefined {
  return errnos.get(Object(error));
}

/**
 * Returns the same error as if `call` had caused it. Some `fs` functions consist of several system calls, but
 * report every failure under their own name.
 */
export function attributedTo(call: FailedCall, error: unknown): unknown {
  const errno = errnoOf(error);
  return errno === undefined ? error : systemError(errno, call);
}

export function isInjectedFileError(error: unknown): boolean {
  return errnoOf(error)?.isInjected ?? false;
}

/** An error that Node.js itself raises about a path, such as ERR_FS_EISDIR. */
export function nodeError(code: string, message: string, call?: FailedCall): Error {
  return Object.assign(withCode(new Error(message), code), call);
}

/** The errors of Node.js also show their code when they are turned into a string. */
export function withCode<Kind extends Error>(error: Kind, code: string): Kind {
  const value = (): string => `${error.name} [${code}]: ${error.message}`;
  Object.defineProperty(error, 'toString', { value, writable: true, configurable: true });
  return Object.assign(error, { code });
}

export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (!signal?.aborted) return;
  const error = new Error('The operation was aborted', { cause: signal.reason });
  throw Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' });
}
