// Gives each guest its own global dispatcher, which holds the connections of `fetch` and of the package
// undici. All copies of undici keep it in global variables that cannot be deleted or redirected, so their
// values are exchanged whenever another guest runs.

import { runInThisContext } from 'node:vm';

/** The global symbols that hold the dispatcher, one for each version of undici's interface. */
const names = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`));
/** Jest gives tests a global object that Node's `fetch` does not see. */
const realGlobal: Record<symbol, object | undefined> = runInThisContext('globalThis');

const host = {};
const stored = new WeakMap<object, readonly (object | undefined)[]>();
let active: object = host;
let installDefault = (): void => undefined;

/** `install` sets the global dispatcher that Node.js would start with. */
export function setDispatcherFactory(install: () => void): void {
  installDefault = install;
  for (const name of names)
    if (!Object.hasOwn(realGlobal, name))
      Reflect.defineProperty(realGlobal, name, { value: undefined, writable: true });
}

export function hasDispatcher(): boolean {
  return realGlobal[names[0] as symbol] !== undefined;
}

/**
 * Switches to the dispatchers of `guest` before each of its events, or back to the host's if no guest is
 * given. A guest with its own modules starts without a dispatcher, and gets one when it first loads undici.
 */
export function enterDispatchers(guest: object = host, hasOwnModules = false): void {
  if (guest === active) return;
  stored.set(
    active,
    names.map((name) => realGlobal[name]),
  );
  active = guest;
  const known = stored.get(guest);
  for (const [at, name] of names.entries()) realGlobal[name] = known?.[at];
  if (known === undefined && !hasOwnModules) startLikeHost();
}

/**
 * Gives the running guest new dispatchers of the same classes as those of the real process. The guest shares
 * that process's modules, which expect a dispatcher to exist and may use a newer undici than Node's.
 */
function startLikeHost(): void {
  installDefault();
  for (const [at, name] of names.entries()) {
    const Agent = stored.get(host)?.[at]?.constructor as (new () => object) | undefined;
    if (Agent?.name === 'Agent') realGlobal[name] ??= new Agent();
  }
}
