// Calls of a guest to a native addon that only computes. An asynchronous call runs on the real thread pool
// while simulated time stands still. Its result then arrives after a delay that depends only on the seed.

import hooks, { AsyncResource, createHook } from 'node:async_hooks';
import { types } from 'node:util';
import type { Random } from '../../../core/model/random.ts';
import { clearTimeout, setTimeout } from '../../../foundation/real-time.ts';
import { type Guest, outside } from '../../guest/guest.ts';
import { type AnyFunction, type Call, type Replacement, replace } from '../../guest/replacement.ts';

/**
 * The longest simulated time that a result takes. Without a delay, no other request could arrive while a
 * password is hashed, and the races around that `await` would stay hidden.
 */
const resultMsMax = 50;
/** An addon that takes more real time than this is probably waiting for something else than a computation. */
const realMsMax = 60_000;

const hint = 'allow only addons that compute, and that respond to each call once';
const delays = new WeakMap<Guest, Random>();

/** Replaces the addon's functions, and the methods of its classes, for the guests that may use it. */
export function replaceAddonCalls(
  exports: object,
  name: string,
  isAllowed: (guest: Guest) => boolean = () => true,
): void {
  const replacement: Replacement = (call, ...given) =>
    isAllowed(call.guest) && !call.isNew ? callAddon(name, call, given) : call.real(...given);
  const classes = functionsOf(exports).flatMap(([, each]) => [each, Object(each.prototype)]);
  for (const owner of [...classes, exports])
    replace(owner, Object.fromEntries(functionsOf(owner).map(([key]) => [key, replacement])));
}

/** Getters are skipped, because those of a native class throw when they are read on its prototype. */
function functionsOf(owner: object): readonly (readonly [string, AnyFunction])[] {
  return Object.entries(Object.getOwnPropertyDescriptors(owner)).flatMap(([key, { value }]) =>
    typeof value === 'function' && key !== 'constructor' ? [[key, value] as const] : [],
  );
}

/** The result of an asynchronous call is its promise, or else the first call of its last callback. */
export function callAddon(name: string, { guest, real }: Call, given: readonly unknown[]): unknown {
  const inGuest = AsyncResource.bind((work: () => unknown) => work());
  const lastCallback = given.findLastIndex((each) => typeof each === 'function');
  let isCalling = true;
  let onResult: ((results: unknown[]) => void) | null = null;
  const guard = (callback: AnyFunction, at: number) =>
    function (this: unknown, ...results: unknown[]): unknown {
      if (isCalling) return inGuest(() => callback.apply(this, results));
      if (at !== lastCallback || onResult === null)
        return void guest.refuse(`an event of the native addon ${name}`, hint);
      onResult(results);
      onResult = null;
      return undefined;
    };
  const guarded = given.map((each, at) =>
    typeof each === 'function' ? guard(each as AnyFunction, at) : each,
  );
  const { result, hasStartedWork } = watchingWork(
    () => real(...guarded),
    () => (isCalling = false),
  );
  if (types.isPromise(result)) return deliver(guest, name, result);
  if (!hasStartedWork) return result;
  if (lastCallback === -1)
    throw guest.refuse(`work of the native addon ${name} without a callback or a promise`, hint);
  const results = outside(() => new Promise<unknown[]>((resolve) => (onResult = resolve)));
  void deliver(guest, name, results).then((all) =>
    process.nextTick(given[lastCallback] as AnyFunction, ...all),
  );
  return result;
}

const nodeResources = new Set([
  ...Object.keys(Reflect.get(hooks, 'asyncWrapProviders')),
  ...['Immediate', 'TickObject', 'Timeout'],
]);

/** Does this resource of async_hooks belong to an addon, and not to Node.js or to JavaScript? */
export function isAddonWork(type: string, resource: object): boolean {
  return !nodeResources.has(type) && !(resource instanceof AsyncResource);
}

let startedWorks = 0;
const workCounter = createHook({
  init(_, type, __, resource) {
    if (isAddonWork(type, resource)) startedWorks += 1;
  },
});
let watchers = 0;

/** Calls an addon outside the guest, and reports whether it has handed work to another thread. */
function watchingWork(call: () => unknown, onReturn: () => void) {
  const before = startedWorks;
  if (watchers++ === 0) workCounter.enable();
  try {
    return { result: outside(call), hasStartedWork: startedWorks > before };
  } finally {
    if (--watchers === 0) workCounter.disable();
    onReturn();
  }
}

export function deliver<Result>(
  guest: Guest,
  name: string,
  work: Promise<Result>,
): Promise<Result> {
  const random = delays.get(guest) ?? guest.random.stream('addons');
  delays.set(guest, random);
  const delayMs = random.between(1, resultMsMax);
  const untilSettled = () =>
    new Promise<void>((resolve) => {
      const what = `a call of the native addon ${name} that takes over a minute`;
      const timer = setTimeout(() => resolve(void guest.refuse(what, hint)), realMsMax);
      void Promise.allSettled([work]).then(() => resolve(clearTimeout(timer)));
    });
  return guest
    .waitFor(untilSettled)
    .then(() => guest.sleep(delayMs))
    .then(() => work);
}
