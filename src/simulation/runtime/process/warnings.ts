// Node.js gives some warnings only once in the life of the real process, which would make the first run
// differ from all others. So each guest gets the warning of a deprecated function at its own first call.
// Warnings that depend on more than the function, such as that of `url.parse`, go to no guest.

import crypto from 'node:crypto';
import http from 'node:http';
import net from 'node:net';
import timers from 'node:timers';
import util from 'node:util';
import { runInThisContext } from 'node:vm';
import { currentGuest, type Guest } from '../../guest/guest.ts';
import { type AnyFunction, type Call, replace } from '../../guest/replacement.ts';
import { stackHere } from '../../guest/source-locations.ts';

/** The arguments of `process.emitWarning`. */
type Warning = readonly [message: string, type: string, code?: string | undefined];

/**
 * The warning of one deprecated function. It is missing until the function has been called once, because
 * Node.js reveals the text only by emitting the warning.
 */
interface Deprecation {
  warning?: Warning;
}

/** Jest gives tests a copy of `process`, but Node.js warns through the original. */
const realProcess: NodeJS.Process = runInThisContext('process');
/** The types and codes of the warnings that Node.js gives only once. */
const givenOnce = /^(DeprecationWarning|ExperimentalWarning|UNDICI-)/;
/** The warnings that each guest has received, by code, or by message if they have no code. */
const received = new WeakMap<Guest, Set<string>>();
/** The deprecation of the function that is currently running, if any. */
let running: Deprecation | undefined;
let isInstalled = false;

/** Must run before the other replacements, which call the functions that are wrapped here. */
export function replaceWarnings(): void {
  if (isInstalled) return;
  isInstalled = true;
  // Wrap the deprecated functions of these modules. `fs` is left out, because its streams would mistake our
  // wrapper of their deprecated `open` method for an override by the program.
  for (const owner of [crypto, net, process, timers, util])
    Object.defineProperties(owner, wrapDeprecated(owner));
  // The deprecated accessors of OutgoingMessage cannot be redefined, so put the wrappers on its subclasses.
  const accessors = wrapDeprecated(http.OutgoingMessage.prototype, 'all');
  for (const { prototype } of [http.ClientRequest, http.ServerResponse])
    Object.defineProperties(prototype, accessors);
  replace(http, {
    OutgoingMessage: ({ real, self }, ...given: unknown[]) =>
      Object.defineProperties(real(...given) ?? self, accessors),
  });
  realProcess.emitWarning = new Proxy(realProcess.emitWarning, { apply: emitWarning });
  replace(util, { deprecate });
}

function warnOnce(guest: Guest, ...[message, type, code]: Warning): void {
  const known = received.get(guest) ?? new Set();
  if (known.has(code ?? message)) return;
  received.set(guest, known.add(code ?? message));
  process.emitWarning(message, type, code);
}

/** True if `callee`, which must be running, was called by Node.js itself. */
export function isCalledByNode(callee: AnyFunction): boolean {
  const trace = { stack: '' };
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 1;
  Error.captureStackTrace(trace, callee);
  Error.stackTraceLimit = stackTraceLimit;
  return /[ (]node:\S+$/.test(trace.stack);
}

/**
 * Returns wrapped descriptors for the owner's deprecated members. They are recognized by the function name
 * that Node.js gives nearly all of them.
 */
function wrapDeprecated(
  owner: object,
  which: 'configurable' | 'all' = 'configurable',
): PropertyDescriptorMap {
  const wrapped: PropertyDescriptorMap = {};
  for (const [name, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
    if (!descriptor.configurable && which !== 'all') continue;
    const deprecation = {};
    for (const [part, original] of Object.entries(descriptor))
      if (typeof original === 'function' && original.name === 'deprecated')
        wrapped[name] = Object.assign(descriptor, { [part]: withWarning(original, deprecation) });
  }
  return wrapped;
}

function withWarning(original: AnyFunction, deprecation: Deprecation): AnyFunction {
  const run = <Result>(call: () => Result): Result => {
    const guest = currentGuest();
    if (guest === undefined) return call();
    if (deprecation.warning !== undefined) warnOnce(guest, ...deprecation.warning);
    running = deprecation;
    try {
      return call();
    } finally {
      running = undefined;
    }
  };
  return new Proxy(original, {
    apply: (...call) => run(() => Reflect.apply(...call)),
    construct: (...call) => run(() => Reflect.construct(...call)),
  });
}

function emitWarning(
  original: AnyFunction,
  self: unknown,
  given: [string, unknown, unknown],
): void {
  const guest = currentGuest();
  const [message, type, code] = given;
  if (guest !== undefined && isAboutListenersOfFetch(message)) return;
  const isOnce = givenOnce.test(Object(type).code ?? type);
  if (guest === undefined || !isOnce || !isCalledByNode(emitWarning as AnyFunction))
    Reflect.apply(original, self, given);
  else if (running !== undefined && running.warning === undefined) {
    running.warning = [message, String(type), typeof code === 'string' ? code : undefined];
    warnOnce(guest, ...running.warning);
  }
}

/**
 * Is this a warning about too many abort listeners from `fetch`? The garbage collector would have removed
 * them, but it is not simulated.
 */
function isAboutListenersOfFetch(warning: unknown): boolean {
  const { name, target } = Object(warning);
  if (name !== 'MaxListenersExceededWarning' || !(target instanceof AbortSignal)) return false;
  return /(node:internal\/deps|node_modules)\/undici\//.test(stackHere());
}

/** Makes `util.deprecate` warn once per guest. Node.js would warn only once for the whole real process. */
function deprecate({ real }: Call, ...given: [AnyFunction, string, string?]): AnyFunction {
  const [, message, code] = given;
  const warning = [message, 'DeprecationWarning', code] as const;
  return withWarning(real(...given) as AnyFunction, { warning });
}
