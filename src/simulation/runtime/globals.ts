// Gives each simulated process its own global variables, although all share one realm. With a realm for each,
// `instanceof` and deep comparisons would fail on every object that comes from Node.js.
//
// What a process has added to `globalThis` or replaced in it is put away while another guest runs. Guests
// that are plain functions use the globals of the host, that is, of the test runner.

import { enterTimeZone } from './time-zone.ts';

type Name = string | symbol;

/** Those of a process are empty while it runs, because they are in `globalThis` then. */
export type GlobalVariables = Map<Name, PropertyDescriptor>;

/** In place of the descriptor of a global that a process has deleted. */
const deleted: PropertyDescriptor = {};

/** As they were when the host last ran. */
const host: GlobalVariables = new Map();
/** The descriptors that `redirectGlobal` has replaced. */
const redirected: GlobalVariables = new Map();
/** undefined: those of the host. */
let active: GlobalVariables | undefined;

/** Before each event of a guest. undefined: it uses those of the host. */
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
 * Makes a global depend on who reads it, because dsys needs the real one during the event of a process.
 * `ownerNow` returns the object whose property the caller gets instead.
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

/** After the last simulation. */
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
    // Node.js defines some globals for good when they are first needed, such as the dispatcher of `fetch`.
    if (!descriptor.configurable) continue;
    variables.set(name, descriptor);
    if (original === undefined) Reflect.deleteProperty(globalThis, name);
    else Reflect.defineProperty(globalThis, name, original);
  }
}

/** It calls no getter of the host: those of Node.js load a module, and then replace themselves. */
function compareWithHost(): Record<'changed' | 'missing', readonly Name[]> {
  const names = Reflect.ownKeys(globalThis);
  const changed = names.filter((name) => {
    const known = host.get(name);
    if (known === undefined) return true;
    return known.writable === true && !Object.is(known.value, Reflect.get(globalThis, name));
  });
  // This runs at every switch between processes, so the count spares the search for deleted names.
  if (changed.length === 0 && names.length === host.size) return { changed, missing: [] };
  return { changed, missing: [...host.keys()].filter((name) => !Object.hasOwn(globalThis, name)) };
}

function descriptorOf(name: Name): PropertyDescriptor {
  return Object.getOwnPropertyDescriptor(globalThis, name) ?? {};
}
