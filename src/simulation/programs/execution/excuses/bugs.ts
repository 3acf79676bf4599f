// Recognizes the errors that are bugs, whichever fault has led to them: failed assertions, programming
// errors such as a TypeError, and the checks that a program makes with `if` and `throw`.

import { types } from 'node:util';
import { DsysError } from '../../../../foundation/errors.ts';
import { type Frame, framesIn } from '../../../guest/source-locations.ts';
import { callSiteOf } from './call-sites.ts';

/** The error classes with which JavaScript itself reports a programming error. */
const mistakeClasses = ['TypeError', 'ReferenceError', 'RangeError', 'SyntaxError', 'URIError'];

export function framesOf(error: unknown): readonly Frame[] {
  const { stack } = Object(error) as Partial<Error>;
  return typeof stack === 'string' ? framesIn(stack) : [];
}

/**
 * Returns the errors that this error wraps. Drivers keep them in `cause`, `errors`, `parent`, `original` or
 * any other property.
 */
export function wrappedErrorsOf(error: unknown): readonly unknown[] {
  const descriptors = Object.values(Object.getOwnPropertyDescriptors(Object(error)));
  const values = descriptors.flatMap(({ value }) => value);
  return [...new Set(values)].filter((value) => value !== error && isError(value));
}

/**
 * Is the value an error? `instanceof` misses errors from other contexts, and `isNativeError` misses
 * DOMException.
 */
function isError(value: unknown): boolean {
  return value instanceof Error || types.isNativeError(value) || value instanceof DOMException;
}

/**
 * Is this a failed assertion? The class name and `code` are checked too, because a program may change the
 * error's `name`. Jest's assertion errors are recognized by their `matcherResult`.
 */
export function isFailedAssertion(error: unknown): boolean {
  const { code, name, constructor: type, matcherResult } = Object(error);
  const names = [name, type?.name];
  return (
    code === 'ERR_ASSERTION' || names.includes('AssertionError') || matcherResult !== undefined
  );
}

/**
 * Is this a programming error, such as a TypeError? An error that wraps another one does not count, because
 * JavaScript's own errors never do. For example, `TypeError: fetch failed` only reports a network error.
 */
export function isMistake(error: unknown): boolean {
  if (!isError(error) || wrappedErrorsOf(error).length > 0) return false;
  return mistakeClasses.includes(Object(error).constructor?.name) || isMisuseOfNode(error);
}

/**
 * Did Node.js throw this because its API was misused, as with ERR_HTTP_HEADERS_SENT? Stream and socket
 * errors do not count, because they may only report a broken connection.
 */
function isMisuseOfNode(error: unknown): boolean {
  if (!/^ERR_(?!STREAM_|SOCKET_)/.test(String(Object(error).code))) return false;
  const frames = framesOf(error);
  return frames[0]?.owner === 'runtime' && frames.some(({ owner }) => owner === 'user');
}

/**
 * Is this a bug in the user's own code? Errors in packages do not count, because packages may catch them on
 * purpose.
 */
export function isUsersBug(error: unknown): boolean {
  return (isFailedAssertion(error) || isMistake(error)) && isUsers(framesOf(error));
}

/** Did the user's code throw this after testing a condition of its own, outside of any error handler? */
export function isFailedCheck(error: unknown): boolean {
  const frames = framesOf(error);
  if (frames[0]?.owner !== 'user') return false;
  const sites = frames.filter(({ owner }) => owner === 'user').map(callSiteOf);
  if (!sites.some(({ isThrown }) => isThrown) || sites.some(({ isInHandler }) => isInHandler))
    return false;
  return isConditional(frames);
}

/**
 * Has the user's code made up this error, or one that it wraps? Then only the user knows whether it means
 * "the link is down" or "money is lost". The same holds for an exit without an error, and for a wrapper that
 * is created only under some condition.
 */
export function isOwnError(error: unknown, path: readonly unknown[] = []): boolean {
  if (error instanceof DsysError || Object(error).syscall !== undefined) return false;
  if (!isError(error)) return true;
  const frames = framesOf(error);
  const wrapped = wrappedErrorsOf(error).filter((inner) => !path.includes(inner));
  if (frames[0]?.owner === 'user' && (wrapped.length === 0 || isConditional(frames))) return true;
  return wrapped.some((inner) => isOwnError(inner, [...path, error]));
}

/** Has the user's code tested a condition on the way to this call? */
export function isConditional(frames: readonly Frame[]): boolean {
  return frames.some((frame) => frame.owner === 'user' && callSiteOf(frame).isConditional);
}

export function isInHandler(frames: readonly Frame[]): boolean {
  return frames.some((frame) => frame.owner === 'user' && callSiteOf(frame).isInHandler);
}

function isUsers(frames: readonly Frame[]): boolean {
  return frames.find(({ owner }) => owner !== 'runtime')?.owner === 'user';
}

const loggedStack = new RegExp(
  `\\b(AssertionError|${mistakeClasses.join('|')})(?: \\[\\w+\\])?: ([^]*?)((?:\\n +at .*)+)`,
);

/**
 * Rebuilds a bug of the user's code from the stack trace in a log, where it may be a string of JSON.
 * null: the text has none.
 */
export function bugInLog(text: string): Error | null {
  if (!text.includes('   at ')) return null;
  const lines = text.replaceAll('\\n', '\n').replaceAll(/(?<=:\d+:\d+\)?)( \{|".*)$/gm, '');
  const [, name, message = '', trace = ''] = loggedStack.exec(lines) ?? [];
  if (name === undefined || !isUsers(framesIn(trace))) return null;
  // A TypeError with a cause only reports another failure, so it is not a bug.
  if (name !== 'AssertionError' && text.includes('[cause]')) return null;
  const type: ErrorConstructor = Reflect.get(globalThis, name) ?? Error;
  return Object.assign(new type(message.trim()), { name, stack: `${name}: ${message}${trace}` });
}
