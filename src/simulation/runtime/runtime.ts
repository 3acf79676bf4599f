// Runs the JavaScript of users deterministically, in the process of dsys or of their test.
//
//   Scheduler ─► one event ─► Guest ─► the program ─► setTimeout, Date, Math.random … ─► Scheduler
//                                               ├► files, sockets ─► its Disk, the Network
//                                               └► processes, threads ─► an error
//
// The replaced functions stay, because modules keep references to them. Only guests notice a difference.

import { syncBuiltinESMExports } from 'node:module';
import { format } from 'node:util';
import { replaceFiles } from '../files/files.ts';
import { enterDispatchers } from '../guest/dispatchers.ts';
import { isNewGlobal, restoreGlobals } from '../guest/globals.ts';
import { replaceKill } from '../guest/process-table.ts';
import { type AnyFunction, type Call, keepReplaced, replace } from '../guest/replacement.ts';
import { replaceNetworkModules } from '../network/modules/modules.ts';
import { replaceClocks } from '../time/clocks.ts';
import { replaceTimers } from '../time/timers.ts';
import { replaceUserTiming } from '../time/user-timing.ts';
import { replaceAddons } from './addons/addons.ts';
import { replaceMachine } from './machine.ts';
import { replaceActiveResources } from './process/active-resources.ts';
import { replaceDomains } from './process/domains.ts';
import { replaceProcessEvents } from './process/events.ts';
import { releaseHostProcess, replaceProcessListeners } from './process/host-process.ts';
import { replaceSubscriptions } from './process/shared-objects.ts';
import { replaceProcessState } from './process/state.ts';
import { replaceWarnings } from './process/warnings.ts';
import { replaceRandomness } from './random.ts';
import { replaceThreadPool } from './thread-pool.ts';
import { realIoDetector, refuseUnsupportedApis, unsupportedHost } from './unsupported-apis.ts';

/**
 * Installs the replacements. It is safe to call again, for example after a test has installed fake timers.
 */
export function installRuntime(): void {
  if (unsupportedHost() !== null) return;
  replaceWarnings();
  replaceTimers();
  replaceClocks();
  replaceUserTiming();
  replaceRandomness();
  replaceThreadPool();
  replaceAddons();
  replaceFiles();
  replaceNetworkModules();
  replaceMachine();
  replaceActiveResources();
  replaceProcessState();
  replaceKill();
  replaceProcessEvents();
  replaceProcessListeners();
  replaceSubscriptions();
  replaceDomains();
  refuseUnsupportedApis();
  replace(console, { log, info: log, debug: log, warn: log, error: log });
  for (const stream of [process.stdout, process.stderr]) replace(stream, { write });
  replace(Object, { defineProperty });
  replace(globalThis, { queueMicrotask: guarded });
  // Vitest assigns the real `nextTick` whenever it reports progress, and does not always restore the
  // replacement afterwards.
  keepReplaced(process, 'nextTick', guarded);
  syncBuiltinESMExports();
}

let simulations = 0;

/** Runs `work` with the runtime installed. Guests may run only during such a call. */
export async function inRuntime<Result>(work: () => Promise<Result>): Promise<Result> {
  const refusal = unsupportedHost();
  if (refusal !== null) throw refusal;
  installRuntime();
  if (simulations++ === 0) realIoDetector.enable();
  try {
    return await work();
  } finally {
    if (--simulations === 0) {
      realIoDetector.disable();
      restoreGlobals();
      releaseHostProcess();
      enterDispatchers();
    }
  }
}

function log({ guest }: Call, ...given: unknown[]): void {
  guest.log(format(...given));
}

function write({ guest }: Call, data: unknown, ...rest: unknown[]): boolean {
  guest.log(String(data));
  const callback = rest.at(-1);
  if (typeof callback === 'function') process.nextTick(callback);
  return true;
}

const languageObjects = new Set<unknown>(
  [Array, Date, Error, Function, Map, Number, Object, Promise, RegExp, Set, String, Symbol].flatMap(
    (each) => [each, each.prototype],
  ),
);

/**
 * Forces new globals and properties of shared prototypes to be configurable. Otherwise they would outlive
 * the process, and the next one could not define them again.
 */
function defineProperty({ real }: Call, target: unknown, name: string, given: object): unknown {
  const isShared =
    isNewGlobal(target, name) ||
    (languageObjects.has(target) && !Object.hasOwn(target as object, name));
  return real(target, name, isShared ? { ...given, configurable: true } : given);
}

function guarded({ guest, real }: Call, callback: AnyFunction, ...given: unknown[]): void {
  // Pass a non-function through, so that Node.js rejects it with its own error.
  real(typeof callback === 'function' ? () => guest.attempt(() => callback(...given)) : callback);
}
