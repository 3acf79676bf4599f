// Gives each simulated process its own global variables, although all share one realm. With a realm for
// each, `instanceof` and deep comparisons would fail on every object that comes from Node.js.
//
// What a process has added to `globalThis` or replaced in it is swapped out while another guest runs.
// Guests that are plain functions use the globals of the host, that is, of the test runner.

import { enterTimeZone } from './time-zone.ts';

type Name = string | symbol;

/**
 * The saved globals of a process. The map is empty while the process runs, because they are then in
 * `globalThis`.
 */
export type GlobalVariables = Map<Name, PropertyDescriptor>;

/** Marks a global that a process has deleted. */
const deleted: PropertyDescriptor = {};

/** The host's globals, as they were when the host last ran. */
const host: GlobalVariables = new Map();
/** The descriptors that `redirectGlobal` has replaced. */
const redirected: GlobalVariables = new Map();
/** The globals that are currently in `globalThis`, or undefined for the host's. */
let active: GlobalVariables | undefined;

/** Switches to a guest's globals before each of its events. Undefined selects the host's globals. */
export function enterGlobals(variables: GlobalVariables | undefined): void {
  if (variables === active) return;
  if (active !== undefined) putAway(active);
  else rememberHost();
  for (const [name, descriptor] of variables ?? [])
    if (descriptor === deleted) Reflect.deleteProperty(globalThis, name);
    else Reflect.defineProperty(globalThis, name, descriptor);
  variables?.clear();
  active = variables;
  enterTimeZone(variables);
}

/**
 * Turns a global such as `process` into an accessor, so that a simulated program and dsys can see different
 * values within the same event. `ownerNow` returns the object that holds the current caller's value, or
 * undefined for the real value.
 */
export function redirectGlobal(name: string, ownerNow: () => object | undefined): void {
  if (redirected.has(name)) return;
  const real = { [name]: Reflect.get(globalThis, name) };
  redirected.set(name, descriptorOf(name));
  Reflect.defineProperty(globalThis, name, {
    get: () => Reflect.get(ownerNow() ?? real, name),
    set: (value) => Reflect.set(ownerNow() ?? real, name, value),
  });
  host.set(name, descriptorOf(name));
}

/** True if defining this property would give the running process a new global. */
export function isNewGlobal(target: unknown, name: Name): boolean {
  return active !== undefined && target === globalThis && !Object.hasOwn(globalThis, name);
}

/** Restores the host's globals after the last simulation. */
export function restoreGlobals(): void {
  enterGlobals(undefined);
  for (const [name, descriptor] of redirected) Reflect.defineProperty(globalThis, name, descriptor);
  redirected.clear();
  host.clear();
}

function rememberHost(): void {
  const { changed, missing } = compareWithHost();
  for (const name of changed) host.set(name, descriptorOf(name));
  for (const name of missing) host.delete(name);
}

function putAway(variables: GlobalVariables): void {
  const { changed, missing } = compareWithHost();
  for (const name of missing) {
    variables.set(name, deleted);
    Reflect.defineProperty(globalThis, name, host.get(name) ?? {});
  }
  for (const name of changed) {
    const descriptor = descriptorOf(name);
    const original = host.get(name);
    // Skip globals that Node.js defines permanently on first use, such as the dispatcher of `fetch`.
    if (!descriptor.configurable) continue;
    variables.set(name, descriptor);
    if (original === undefined) Reflect.deleteProperty(globalThis, name);
    else Reflect.defineProperty(globalThis, name, original);
  }
}

/**
 * Finds the globals that the running program has added, changed or deleted. Globals with a getter are not
 * compared, because calling one of Node's getters would load a module.
 */
function compareWithHost(): Record<'changed' | 'missing', readonly Name[]> {
  const names = Reflect.ownKeys(globalThis);
  const changed = names.filter((name) => {
    const known = host.get(name);
    if (known === undefined) return true;
    return known.writable === true && !Object.is(known.value, Reflect.get(globalThis, name));
  });
  // If nothing was added or changed and the number of globals is the same, none was deleted. This shortcut
  // matters, because the comparison runs at every switch between processes.
  if (changed.length === 0 && names.length === host.size) return { changed, missing: [] };
  return { changed, missing: [...host.keys()].filter((name) => !Object.hasOwn(globalThis, name)) };
}

function descriptorOf(name: Name): PropertyDescriptor {
  return Object.getOwnPropertyDescriptor(globalThis, name) ?? {};
}
