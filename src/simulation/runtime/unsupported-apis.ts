// Refuses the APIs whose results or timing would not follow from the seed. This protects ordinary programs
// from false positives; it is not a sandbox against hostile ones.
//
// Only using such an API is refused. Any module can be imported, because packages import much that they
// never use.

import { createHook } from 'node:async_hooks';
import tls from 'node:tls';
import { inspect, promisify } from 'node:util';
import { runInThisContext } from 'node:vm';
import threads from 'node:worker_threads';
import { DsysError } from '../../foundation/errors.ts';
import { ifPossible } from '../../foundation/if-possible.ts';
import { setImmediate } from '../../foundation/real-time.ts';
import { nativeBinding } from '../files/files.ts';
import {
  globals,
  hints,
  innerObjects,
  listedNames,
  type Members,
  mixedModules,
  namesIn,
  wholeModules,
} from '../guest/built-ins.ts';
import { currentGuest, type Guest, outside } from '../guest/guest.ts';
import { type Call, isReplacement, replace } from '../guest/replacement.ts';
import { framesIn, packageIn, stackHere } from '../guest/source-locations.ts';
import { isAddonWork } from './addons/addon-calls.ts';
import { declinedAddonHint } from './addons/addons.ts';
import { replaceInspector, replaceInspectorPromises } from './engine.ts';
import { replaceNodeTest } from './node-test.ts';
import { replaceSqlite } from './sqlite/node-sqlite.ts';

const pollingHint =
  "vi.waitFor and expect.poll use real time; wait in a loop with the program's sleep";
const earlyHint =
  'import dsys/sim before the program, and all modules before the simulation begins';
const addonHint =
  'import dsys/sim before its package, and if it only computes, name the package in the option addons';

/** Jest gives tests a copy of `process`. */
const realProcess: NodeJS.Process = runInThisContext('process');
/** Loading these modules changes the process, so dsys guards them only after other code has loaded them. */
const loadedOnDemand = ['repl', 'test'];
/**
 * Installs the replacements for modules that Node.js may lack, when they are loaded. Each may return new
 * exports.
 */
const replacedOnLoad: Readonly<Record<string, (exports: object) => unknown>> = {
  _tls_wrap: (exports) =>
    Object.assign(exports, { connect: tls.connect, TLSSocket: tls.TLSSocket }),
  inspector: replaceInspector,
  'inspector/promises': replaceInspectorPromises,
  sqlite: replaceSqlite,
  test: replaceNodeTest,
};
const whole = new Set(listedNames(wholeModules));
const builtIns = new Map<string, object>();
const guarded = new Set<string>();

/** Bun and Deno imitate the modules of Node.js with their own sockets and files, which would stay real. */
export function unsupportedHost(): DsysError | null {
  const name = ['Bun', 'Deno'].find((each) => each.toLowerCase() in process.versions);
  if (name === undefined) return null;
  const message = `the simulator runs only on Node.js, not on ${name}`;
  return new DsysError({ code: 'not-simulated', message, hint: 'start the test with node' });
}

/**
 * Installs the refusals. Call this after the simulated functions are installed, so that they are left
 * alone.
 */
export function refuseUnsupportedApis(): void {
  const loaded: readonly string[] = Reflect.get(realProcess, 'moduleLoadList');
  for (const name of Object.keys(mixedModules))
    if (!loadedOnDemand.includes(name) || loaded.includes(`NativeModule ${name}`)) guardIfAny(name);
  refuse('process.', process, mixedModules.process ?? {});
  for (const [path, members] of Object.entries(innerObjects)) {
    const [first = '', ...rest] = path.split('.');
    const root: unknown = Reflect.get(globalThis, first) ?? builtIns.get(first);
    const owner = rest.reduce((outer, name) => Object(outer)[name], root);
    refuse(`${path}.`, Object(owner), members);
  }
  refuse('', globalThis, globals);
  // `execSync` and its relatives end in this binding, even if a package took them before dsys was imported.
  refuseCall('child_process.', nativeBinding('spawn_sync'), 'spawn', hints.processes);
  for (const owner of [globalThis, threads])
    replace(owner, { BroadcastChannel: createClosedChannel });
}

/** msw creates a channel when it is imported. A closed one receives nothing, and sending is refused. */
function createClosedChannel({ real }: Call, ...given: unknown[]): unknown {
  return outside(() => {
    const channel = real(...given) as threads.BroadcastChannel;
    channel.close();
    return channel;
  });
}

/** The exports of a built-in module, by its name without `node:`. */
export function builtInModule(name: string): object {
  const known = builtIns.get(name);
  if (known !== undefined) return known;
  const exports = outside(() => load(name));
  const provided: object = outside(() => replacedOnLoad[name]?.(exports)) ?? exports;
  builtIns.set(name, provided);
  if (whole.has(name)) return exports;
  const members = mixedModules[name] ?? {};
  // Test runners add their own functions to `process`.
  const others = name === 'process' ? {} : { unknown: '*' };
  const refused = { ...members.refused, ...others };
  outside(() => refuse(`${name.replace('/', '.')}.`, exports, { ...members, refused }));
  return provided;
}

/** Some modules are missing in this version or build of Node.js, or in a worker. */
function guardIfAny(name: string): void {
  if (guarded.has(name)) return;
  guarded.add(name);
  if (isAvailable(name)) builtInModule(name);
}

function isAvailable(name: string): boolean {
  return ifPossible(() => load(name) !== undefined) ?? false;
}

/**
 * Loads a module with warnings suppressed, because an experimental one would warn although the user never
 * asked for it.
 */
function load(name: string): object {
  const { emitWarning } = realProcess;
  realProcess.emitWarning = () => undefined;
  try {
    return realProcess.getBuiltinModule(`node:${name}`) as object;
  } finally {
    realProcess.emitWarning = emitWarning;
  }
}

function refuse(prefix: string, owner: object, members: Members): void {
  for (const [key, list] of Object.entries(members.refused ?? {})) {
    const hint = hints[key as keyof typeof hints];
    for (const name of namesIn(list)) {
      if (key === 'storage') refuseStorage(name, hint);
      else
        for (const each of name === '*' ? unlistedFunctions(owner, members) : [name])
          refuseCall(prefix, owner, each, hint);
    }
  }
}

/**
 * Returns the owner's functions that `members` does not list. Getters are skipped, because they may load a
 * module or print a warning.
 */
function unlistedFunctions(owner: object, members: Members): readonly string[] {
  const listed = new Set(listedNames(members));
  return Object.entries(Object.getOwnPropertyDescriptors(owner))
    .filter(([name, { value }]) => typeof value === 'function' && !listed.has(name))
    .map(([name]) => name);
}

function refuseCall(prefix: string, owner: object, name: string, hint: string): void {
  // Name `Worker` and the channel classes without their module, because that is how programs know them.
  const isGlobal = /^(Worker|\w+Channel)$/.test(name) && prefix === 'worker_threads.';
  const refusal = ({ guest, isNew }: Call): never => {
    const isTransport = name === 'Worker' && packageIn(stackHere()) === 'thread-stream';
    const what = `${isNew ? 'new ' : ''}${isGlobal ? '' : prefix}${name}`;
    const advice = isTransport ? hints.transports : hint + declinedAddonHint(guest);
    throw declineProbe(guest, what, advice) ?? guest.refuse(what, advice);
  };
  const original = Reflect.get(owner, name);
  if (original?.[promisify.custom] && !isReplacement(original)) {
    // The promise form calls the original directly. It is read-only, so it can only be replaced on a copy.
    const copy = Object.defineProperties(original.bind(owner), {
      name: { value: name },
      [promisify.custom]: { value: original[promisify.custom], configurable: true },
    });
    replace(copy, { [promisify.custom]: refusal });
    Reflect.set(owner, name, copy);
  }
  replace(owner, { [name]: refusal });
}

/**
 * Packages, and files that are starting, run commands such as `tput` or `git` to learn about the machine,
 * and have a fallback if that fails. They get an error that they may catch, and the user gets a warning.
 * Returns null for any other call, including one that may stand in for a declined addon.
 */
function declineProbe(guest: Guest, what: string, hint: string): DsysError | null {
  if (!/^child_process\.\w+Sync$/.test(what) || hint !== hints.processes) return null;
  const caller = framesIn(stackHere()).find(({ owner }) => owner !== 'runtime');
  const isLoading = guest.isFile && guest.uptimeMs() === 0;
  if (caller?.owner !== 'package' && !isLoading) return null;
  const refusal = guest.decline(what, hint, (error) => inspect(error).includes(`${what} is not`));
  guest.warn(`${refusal.message};\n  the call throws an error, which the program may catch`);
  return refusal;
}

/**
 * Refuses any use of a storage global such as `localStorage` by a guest. Reading the global itself is
 * allowed, because packages do that to detect the feature.
 */
function refuseStorage(name: string, hint: string): void {
  const original = Object.getOwnPropertyDescriptor(globalThis, name);
  if (original?.get === undefined || guarded.has(name)) return;
  guarded.add(name);
  const use = (): never => {
    throw currentGuest()?.refuse(name, hint) ?? new TypeError(`${name} belongs to a simulation`);
  };
  const storage = new Proxy(
    {},
    { get: use, set: use, has: use, ownKeys: use, deleteProperty: use },
  );
  const get = (): unknown => {
    const real: unknown = outside(() => original.get?.call(globalThis));
    return real === undefined || currentGuest() === undefined ? real : storage;
  };
  Reflect.defineProperty(globalThis, name, { ...original, get });
}

/** Describes real I/O by the type of its resource in async_hooks. */
const realWork: readonly (readonly [RegExp, string])[] = [
  [/^(Timeout|Immediate)$/, 'a real timer'],
  [/^(FSREQ|FILEHANDLE|STATWATCHER)/, 'access to a file'],
  [/^(TCP|UDP|PIPECONNECT|GETADDRINFO|QUERYWRAP)/, 'a socket'],
  [/^(PROCESSWRAP|WORKER$)/, 'another process or thread'],
];

/**
 * Detects real I/O that bypassed the replacements, for example through a reference taken before they were
 * installed.
 */
export const realIoDetector = createHook({
  init(_, type, __, resource) {
    if (type === 'PROMISE') return;
    const guest = currentGuest();
    // Allow immediates that Node.js itself uses, as in the stream of a Blob. Simulated time waits for them.
    if (guest && type === 'Immediate' && /\(node:timers:.*\n.*\(node:/.test(stackHere()))
      return void guest.waitFor(() => new Promise((resolve) => setImmediate(resolve)));
    if (guest && isAddonWork(type, resource))
      return void guest.refuse(`the asynchronous work ${type} of a native addon`, addonHint);
    const what = guest && realWork.find(([types]) => types.test(type))?.[1];
    if (what === undefined) return;
    const isVitest = what === 'a real timer' && /node_modules.@?vitest\b/.test(stackHere());
    guest?.refuse(what, isVitest ? pollingHint : earlyHint);
  },
});
