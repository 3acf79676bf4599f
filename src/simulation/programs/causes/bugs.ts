// Recognizes the errors that are bugs, whichever fault has led to them: failed assertions, mistakes such as a
// TypeError, and the checks that a program makes with `if` and `throw`.

import { types } from 'node:util';
import { type Frame, framesIn } from '../../runtime/source-locations.ts';
import { callSiteOf } from './call-sites.ts';

/** The classes with which JavaScript itself reports a mistake. */
const mistakeClasses = ['TypeError', 'ReferenceError', 'RangeError', 'SyntaxError', 'URIError'];

export function framesOf(error: unknown): readonly Frame[] {
  const { stack } = Object(error) as Partial<Error>;
  return typeof stack === 'string' ? framesIn(stack) : [];
}

/** Drivers keep the original in `cause`, `errors`, `parent`, `original` or a property of their own choice. */
export function wrappedErrorsOf(error: unknown): readonly unknown[] {
  const descriptors = Object.values(Object.getOwnPropertyDescriptors(Object(error)));
  const values = descriptors.flatMap(({ value }) => value);
  return [...new Set(values)].filter((value) => value !== error && isError(value));
}

/** A DOMException is no native error, and one from another context is no instance. */
function isError(value: unknown): boolean {
  return value instanceof Error || types.isNativeError(value) || value instanceof DOMException;
}

/** By its class or its code, which stay when a program changes its name. jest has no class for them. */
export function isFailedAssertion(error: unknown): boolean {
  const { code, name, constructor: type, matcherResult } = Object(error);
  const names = [name, type?.name];
  return (
    code === 'ERR_ASSERTION' || names.includes('AssertionError') || matcherResult !== undefined
  );
}

/**
 * JavaScript never gives its errors a cause, so one that has a cause, such as `fetch failed`, is a report.
 */
export function isMistake(error: unknown): boolean {
  if (!isError(error) || wrappedErrorsOf(error).length > 0) return false;
  return mistakeClasses.includes(Object(error).constructor?.name) || isMisuseOfNode(error);
}

/**
 * Node.js has thrown it at its caller, as ERR_HTTP_HEADERS_SENT. A stream may just report that it is
 * broken.
 */
function isMisuseOfNode(error: unknown): boolean {
  if (!/^ERR_(?!STREAM_|SOCKET_)/.test(String(Object(error).code))) return false;
  const frames = framesOf(error);
  return frames[0]?.owner === 'runtime' && frames.some(({ owner }) => owner === 'user');
}

/** A package may make a mistake and catch it on purpose, so only those in the user's code count here. */
export function isUsersBug(error: unknown): boolean {
  return (isFailedAssertion(error) || isMistake(error)) && isUsers(framesOf(error));
}

/** The user's code has thrown it under a condition of its own, and not in a handler of another error. */
export function isFailedCheck(error: unknown): boolean {
  const frames = framesOf(error);
  if (frames[0]?.owner !== 'user') return false;
  const sites = frames.filter(({ owner }) => owner === 'user').map(callSiteOf);
  if (!sites.some(({ isThrown }) => isThrown) || sites.some(({ isInHandler }) => isInHandler))
    return false;
  return sites.some(({ isConditional }) => isConditional);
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
  // A TypeError with a cause only reports that one.
  if (name !== 'AssertionError' && text.includes('[cause]')) return null;
  const type: ErrorConstructor = Reflect.get(globalThis, name) ?? Error;
  return Object.assign(new type(message.trim()), { name, stack: `${name}: ${message}${trace}` });
}
