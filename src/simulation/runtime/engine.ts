// The flags and the inspector of V8. All guests share the engine with the test runner, so nothing that they
// set there may outlive them.

import { promisify } from 'node:util';
import { wrongType } from '../files/node/arguments.ts';
import { hints } from '../guest/built-ins.ts';
import type { Guest } from '../guest/guest.ts';
import { type AnyFunction, type Call, replace } from '../guest/replacement.ts';
import { isLoadingModule } from './process/host-process.ts';
import { withCallback } from './thread-pool.ts';

/** The flags for memory, compilers and diagnostics do not change what a program computes. */
const tuningFlags =
  /\b(gc|space|heap|compact|flush|lazy|opt|optimize|turbofan|maglev|sparkplug|liftoff|tier|^trace|^abort)\b/;
const exposingGc = new WeakSet<Guest>();

export function setFlagsFromString({ guest }: Call, flags: unknown): void {
  if (typeof flags !== 'string') throw wrongType('flags', 'of type string', flags);
  for (const [flag, given = ''] of flags.matchAll(/--([\w-]+)/g)) {
    const name = given.replaceAll('_', '-');
    if (name === 'expose-gc') exposingGc.add(guest);
    else if (/^no-?expose-gc$/.test(name)) exposingGc.delete(guest);
    else if (!tuningFlags.test(name.replace(/^no-?/, '')))
      throw guest.refuse(`v8.setFlagsFromString with ${flag}`, 'start the test with this flag');
  }
}

/** True if the `vm` contexts that this guest creates have the global `gc`. */
export function exposesGc(guest: Guest): boolean {
  return exposingGc.has(guest);
}

type Inspector = typeof import('node:inspector');

/** The inspector domains that V8 implements. The others belong to Node.js and work on other threads. */
const engineDomains = /^(Console|Debugger|HeapProfiler|Profiler|Runtime|Schema)\./;

export function replaceInspector(exports: object): void {
  replace((exports as Inspector).Session.prototype, { connect, post });
}

/**
 * Rebuilds the promise form of `Session.post`. If `node:inspector/promises` was loaded before dsys, it would
 * otherwise still call the real `post` instead of the replacement.
 */
export function replaceInspectorPromises(exports: object): void {
  const { prototype } = (exports as Inspector).Session;
  const withPromise = promisify(Object.getPrototypeOf(prototype).post as AnyFunction);
  replace(prototype, { post: ({ self }, ...given) => Reflect.apply(withPromise, self, given) });
}

/**
 * Connects the session, and disconnects it when the guest ends, which removes its breakpoints and
 * profilers.
 */
function connect({ guest, self, real }: Call): void {
  real();
  if (!isLoadingModule(guest)) guest.atEnd(() => (self as { disconnect(): void }).disconnect());
}

function post(call: Call, method: unknown, ...rest: unknown[]): unknown {
  const { guest, real } = call;
  if (typeof method !== 'string') return real(method, ...rest);
  if (!engineDomains.test(method)) throw guest.refuse(`the inspector's ${method}`, hints.host);
  // With `throwOnSideEffect`, V8 would treat calls of our simulated functions as side effects and throw. If
  // the program then fails with that error, report the option as not supported.
  if (Object(rest[0]).throwOnSideEffect)
    guest.decline("the inspector's throwOnSideEffect", 'leave this option out', (error) =>
      /Possible side-effect/.test(String(Object(error).stack)),
    );
  // V8 answers these two methods later, on the real event loop, so the simulation must wait for them.
  const isLate = /^HeapProfiler\.(collectGarbage|takeHeapSnapshot)$/.test(method);
  return isLate ? withCallback(call, method, ...rest) : real(method, ...rest);
}
