// Replaces a function of Node.js by one that behaves differently for guests, and as before for all other
// code.

import { currentGuest, type Guest } from './guest.ts';

export type AnyFunction = (...given: unknown[]) => unknown;

export interface Call {
  readonly guest: Guest;
  readonly isNew: boolean;
  /** `this` of the call. */
  readonly self: unknown;
  /** Calls or constructs the original. */
  readonly real: AnyFunction;
}

/** The arguments are whatever the program has passed. */
export type Replacement = (call: Call, ...given: never[]) => unknown;

const proxies = new WeakSet<object>();

type Replacements = Readonly<Record<string | symbol, Replacement>>;

/** Node.js attaches these variants to functions such as `os.hostname`. They call the original directly. */
const variants: readonly PropertyKey[] = [Symbol.toPrimitive, 'withoutStackTrace'];

/** Skips what this version of Node.js does not have, and what is replaced already. */
export function replace(owner: object, replacements: Replacements): void {
  for (const name of Reflect.ownKeys(replacements)) {
    const original: unknown = Reflect.get(owner, name);
    if (typeof original !== 'function' || proxies.has(original)) continue;
    const proxy = proxyOf(original as AnyFunction, replacements[name] as Replacement);
    proxies.add(proxy);
    Reflect.defineProperty(owner, name, { value: proxy, writable: true, configurable: true });
    // Point the prototype's `constructor` at the proxy too, so that `new Date().constructor === Date` holds.
    if (original.prototype?.constructor === original)
      Reflect.set(original.prototype, 'constructor', proxy);
    // A function can also refer to itself, as every result of `promisify` does.
    for (const key of Reflect.ownKeys(original))
      if (
        variants.includes(key) ||
        Object.getOwnPropertyDescriptor(original, key)?.value === original
      )
        Reflect.defineProperty(original, key, { value: proxy });
  }
}

/** Like `replace`, for the only instance of a class, whose methods can also be taken from its prototype. */
export function replaceMethods(instance: object, replacements: Replacements): void {
  // The `performance` of fake timers has no prototype.
  replace(Object.getPrototypeOf(instance) ?? {}, replacements);
  replace(instance, replacements);
}

/** Like `replace`, but also wraps any function that is later assigned to the property. */
export function keepReplaced(owner: object, name: string, replacement: Replacement): void {
  const current = { [name]: Reflect.get(owner, name) };
  const set = (value: unknown): void => {
    current[name] = value;
    replace(current, { [name]: replacement });
  };
  set(current[name]);
  Reflect.defineProperty(owner, name, { get: () => current[name], set, configurable: true });
}

export function isReplacement(value: unknown): boolean {
  return typeof value === 'function' && proxies.has(value);
}

function proxyOf(original: AnyFunction, replacement: Replacement): AnyFunction {
  const call = (real: AnyFunction, self: unknown, given: unknown[], isNew: boolean): unknown => {
    const guest = currentGuest();
    if (guest === undefined) return real(...given);
    return replacement({ guest, isNew, self, real }, ...(given as never[]));
  };
  return new Proxy(original, {
    apply: (_, self, given) =>
      call((...all) => Reflect.apply(original, self, all), self, given, false),
    construct: (_, given, target) =>
      call((...all) => Reflect.construct(original, all, target), undefined, given, true) as object,
  });
}
