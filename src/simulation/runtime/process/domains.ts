// `node:domain` for guests. The module keeps its stack of domains in variables, and changes `process` and all
// emitters when it is loaded. So its source is evaluated once for each guest that uses it, and that copy gets
// stand-ins which affect only this guest, until it ends.

import { createHook, type HookCallbacks } from 'node:async_hooks';
import { EventEmitter } from 'node:events';
import { promiseHooks } from 'node:v8';
import { compileFunction, runInThisContext } from 'node:vm';
import { nodeError } from '../../files/errors.ts';
import { currentGuest, type Guest, outside } from '../../guest/guest.ts';
import { type AnyFunction, type Call, replace } from '../../guest/replacement.ts';
import { preserve } from './shared-objects.ts';
import { scriptProcessOf } from './state.ts';
import { isCalledByNode } from './warnings.ts';

interface DomainModule {
  active: EventEmitter | null | undefined;
  readonly Domain: new () => EventEmitter;
}

/** The module of one guest, and the objects that it has changed in place of the real ones. */
interface Copy {
  readonly exports: DomainModule;
  readonly process: object;
  readonly Emitter: typeof EventEmitter;
}

const realProcess: NodeJS.Process = runInThisContext('process');
/** The copy of the module for each live guest. */
const copies = new Map<Guest | undefined, Copy>();
/** The domain that was active when each promise was settled. */
const settledIn = new WeakMap<object, EventEmitter>();
let evaluate: AnyFunction | undefined;
let restoreEmitters = (): void => undefined;
let isInstalled = false;

/**
 * Redirects the real module, which programs that are functions import, once it is loaded. dsys never loads
 * it itself, because that would affect the test runner.
 */
export function replaceDomains(): void {
  if (isInstalled) return;
  isInstalled = true;
  if (Reflect.get(EventEmitter, 'usingDomains')) redirectRealModule();
  // Otherwise wait until someone loads `node:domain`. The module sets `EventEmitter.usingDomains` after it
  // has defined its exports, so a setter on that property tells us when.
  else
    Reflect.defineProperty(EventEmitter, 'usingDomains', {
      get: () => copies.has(currentGuest()),
      set(value) {
        Reflect.defineProperty(EventEmitter, 'usingDomains', { value, writable: true });
        outside(redirectRealModule);
      },
    });
}

export function domainModuleOf(guest: Guest): DomainModule {
  return (copies.get(guest) ?? load(guest)).exports;
}

/** Returns the domain that receives this promise's rejection if nothing handles it. */
export function domainOfPromise(promise: object): EventEmitter | undefined {
  return settledIn.get(promise);
}

function redirectRealModule(): void {
  const exports = realProcess.getBuiltinModule('node:domain');
  const create = ({ guest }: Call) => new (domainModuleOf(guest).Domain)();
  replace(exports, { create, createDomain: create, Domain: create });
  shareDomains(exports.Domain.prototype);
  // Emit listener events outside the guest, because the real module reacts to them by changing the process's
  // capture callback for uncaught exceptions.
  replace(exports.Domain.prototype, {
    emit: ({ real }, event: unknown, ...given: unknown[]) =>
      /^(new|remove)Listener$/.test(String(event))
        ? outside(() => real(event, ...given))
        : real(event, ...given),
  });
  redirect(exports, 'active', (copy) => copy.exports);
  // Hide the guest's domain from Node.js itself. Node.js would report rejections to it directly, and an error
  // in the domain's handler would then end the test runner.
  redirect(realProcess, 'domain', (copy, accessor) =>
    isCalledByNode(accessor) ? undefined : copy.process,
  );
}

/**
 * Makes domains that were created before the simulation usable in a program that is a function (not a file).
 * Their methods are redirected to the guest's own copy of `node:domain`.
 */
function shareDomains(prototype: object): void {
  const method =
    (name: string) =>
    ({ guest, self, real }: Call) => {
      if (!guest.isAlive) return undefined;
      const { Domain } = domainModuleOf(guest);
      if (Domain.prototype === prototype) return real();
      const key = Object.getOwnPropertySymbols(new Domain()).find(
        ({ description }) => description === 'kWeak',
      );
      const domain = self as object;
      if (key !== undefined && !(key in domain)) {
        Reflect.set(domain, key, new WeakReference(domain));
        guest.atEnd(() => Reflect.deleteProperty(domain, key));
      }
      return Domain.prototype[name].call(domain);
    };
  replace(prototype, { enter: method('enter'), exit: method('exit') });
}

/**
 * Redirects a property for guests that have a copy of the module. `ownerIn` returns the object to use
 * instead.
 */
function redirect(
  owner: object,
  name: string,
  ownerIn: (copy: Copy, accessor: AnyFunction) => object | undefined,
): void {
  const real = Object.defineProperty({}, name, { ...Object.getOwnPropertyDescriptor(owner, name) });
  const ownerNow = (accessor: AnyFunction): object => {
    const copy = copies.get(currentGuest());
    return (copy && ownerIn(copy, accessor)) ?? real;
  };
  const get = (): unknown => Reflect.get(ownerNow(get), name);
  const set = (value: unknown): boolean => Reflect.set(ownerNow(set), name, value);
  Reflect.defineProperty(owner, name, { get, set });
}

function load(guest: Guest): Copy {
  if (copies.size === 0) redirectEmitters();
  const process = scriptProcessOf(guest) ?? processOfFunction(guest);
  const copy = { exports: {} as DomainModule, process, Emitter: createStandIn() };
  const modules: Record<string, unknown> = {
    events: copy.Emitter,
    async_hooks: { createHook: (callbacks: Required<HookCallbacks>) => hookFor(guest, callbacks) },
    ...internalModules,
  };
  evaluate ??= outside(compile);
  evaluate(copy.exports, (name: string) => modules[name], process, primordials);
  copies.set(guest, copy);
  shareDomains(copy.exports.Domain.prototype);
  const stopWatching = promiseHooks.onSettled((promise) => {
    const { active } = copy.exports;
    if (active && currentGuest() === guest) settledIn.set(promise, active);
  });
  guest.atEnd(() => {
    stopWatching();
    copies.delete(guest);
    if (copies.size === 0) restoreEmitters();
  });
  return copy;
}

function compile(): AnyFunction {
  const source: string = Reflect.get(realProcess, 'binding')('natives').domain;
  const parameters = ['exports', 'require', 'process', 'primordials'];
  return compileFunction(source, parameters, { filename: 'node:domain' }) as AnyFunction;
}

/**
 * Creates a stand-in `process` for a program that is a function. An exception always ends such a program,
 * so a domain cannot catch it.
 */
function processOfFunction(guest: Guest): object {
  let isCapturing = false;
  const what = 'an exception that a domain catches in a function';
  guest.decline(what, 'make the program a file', () => isCapturing);
  return Object.assign(new EventEmitter(), {
    hasUncaughtExceptionCaptureCallback: () => false,
    setUncaughtExceptionCaptureCallback(callback: unknown): void {
      isCapturing = callback !== null;
    },
  });
}

/**
 * Creates an async hook that lasts as long as the guest. It omits `destroy`, which depends on the garbage
 * collector.
 */
function hookFor(guest: Guest, { init, before, after }: Required<HookCallbacks>): object {
  const hook = createHook({
    init: (...given) => currentGuest() === guest && init(...given),
    before,
    after,
  });
  guest.atEnd(() => hook.disable());
  return { enable: () => guest.isAlive && hook.enable() };
}

/** EventEmitter's `init` and `emit`, which `node:domain` wraps, as they were before `redirectEmitters`. */
const originals = { init: undefined as unknown, emit: undefined as unknown };

function createStandIn(): typeof EventEmitter {
  class Emitter extends EventEmitter {}
  Object.assign(Emitter.prototype, { emit: originals.emit });
  Object.defineProperty(Emitter, 'usingDomains', { writable: true });
  return Object.assign(Emitter, { init: originals.init }) as typeof EventEmitter;
}

/**
 * Makes EventEmitter aware of domains. This slows down every event, so it is active only while a guest uses
 * the module.
 */
function redirectEmitters(): void {
  preserve(EventEmitter);
  const undos = [
    redirectMethod('init', (Emitter) => Emitter),
    redirectMethod('emit', (Emitter) => Emitter.prototype),
  ];
  restoreEmitters = () => {
    for (const undo of undos) undo();
  };
}

function redirectMethod(
  name: keyof typeof originals,
  ownerIn: (Emitter: typeof EventEmitter) => object,
) {
  const owner = ownerIn(EventEmitter);
  const original: AnyFunction = Reflect.get(owner, name);
  function redirected(this: unknown, ...given: unknown[]): unknown {
    const copy = copies.get(currentGuest());
    return Reflect.apply(copy ? Reflect.get(ownerIn(copy.Emitter), name) : original, this, given);
  }
  originals[name] = original;
  Reflect.set(owner, name, redirected);
  return () => Reflect.get(owner, name) === redirected && Reflect.set(owner, name, original);
}

/** The built-in functions under Node's internal names, such as `ReflectApply` and `ArrayPrototypePush`. */
const primordials = new Proxy(globalThis, {
  get(globals, name: string): unknown {
    const [, type = '', isMethod, member] =
      /^(?:Safe)?(WeakMap|.[a-z]+)(Prototype)?(.+)?$/.exec(name) ?? [];
    const owner = Reflect.get(globals, type);
    if (member === undefined) return owner;
    const key = member.replace(/^./, (first) => first.toLowerCase());
    return isMethod ? Function.prototype.call.bind(owner.prototype[key]) : owner[key];
  },
});

const errorMessages: Readonly<Record<string, string>> = {
  ERR_DOMAIN_CALLBACK_NOT_AVAILABLE: 'A capture callback is set, so `domain` cannot be used',
  ERR_DOMAIN_CANNOT_SET_UNCAUGHT_EXCEPTION_CAPTURE:
    '`domain` is in use, so no capture callback can be set',
  ERR_UNHANDLED_ERROR: 'Unhandled error.',
};

const errorClasses = Object.entries(errorMessages).map(([code, message]) => [
  code,
  new Proxy(Error, { construct: () => nodeError(code, message) }),
]);

/**
 * Stands in for Node's weak reference with a strong one, so that nothing depends on the garbage collector.
 */
class WeakReference {
  readonly get: () => object;

  constructor(target: object) {
    this.get = () => target;
  }

  incRef(): void {}

  decRef(): void {}
}

const internalModules = {
  'internal/errors': { codes: Object.fromEntries(errorClasses) },
  // Node.js needs `useDomainTrampoline` only for callbacks from native addons, so a stub is enough.
  'internal/async_hooks': { useDomainTrampoline: () => undefined },
  'internal/util': { WeakReference },
};
