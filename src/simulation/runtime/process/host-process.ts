// Programs that are functions share the real `process` with the test runner. What such a guest changes in it
// is undone when the guest ends, so that neither a later run nor the exit of the runner is affected.
//
// The runner may change the process at the same time, for example its exit code. A snapshot could not tell
// the two apart, so the changes are noted when a guest makes them.

import { syncBuiltinESMExports } from 'node:module';
import realProcess from 'node:process';
import { Readable } from 'node:stream';
import { redirectGlobal } from '../../guest/globals.ts';
import { currentGuest, type Guest } from '../../guest/guest.ts';
import { type AnyFunction, type Call, replace } from '../../guest/replacement.ts';
import { stackHere } from '../../guest/source-locations.ts';
import { environmentProxy } from './environment.ts';
import { ownerOfGlobal, scriptProcessOf, setOwnObjects } from './state.ts';

type Name = string | symbol;

/**
 * Is this call made while Node.js loads a module into the real process? That module stays loaded after the
 * run, so the changes that it makes to `process` must not be undone.
 */
export function isLoadingModule(guest: Guest): boolean {
  if (scriptProcessOf(guest) !== undefined) return false;
  return /\(node:internal\/modules\/(cjs\/loader|esm\/module_job):/.test(stackHere());
}

/** The properties of one object that guests have changed. */
class Changes implements ProxyHandler<object> {
  /** For each property, what it was before each guest changed it, the earliest first. */
  readonly #earlier = new Map<Name, { guest: Guest; restore: () => void }[]>();

  get(target: object, name: Name): unknown {
    return Reflect.get(target, name);
  }

  set(target: object, name: Name, value: unknown): boolean {
    return this.#change(target, name, () => Reflect.set(target, name, value));
  }

  defineProperty(target: object, name: Name, descriptor: PropertyDescriptor): boolean {
    return this.#change(target, name, () => Reflect.defineProperty(target, name, descriptor));
  }

  deleteProperty(target: object, name: Name): boolean {
    return this.#change(target, name, () => Reflect.deleteProperty(target, name));
  }

  #change(target: object, name: Name, change: () => boolean): boolean {
    const guest = currentGuest();
    const earlier = this.#earlier.get(name) ?? [];
    // Do not track `_events` and `_eventsCount`, in which `process` as an EventEmitter keeps its listeners.
    const isExempt = guest === undefined || String(name).startsWith('_events');
    if (isExempt || earlier.at(-1)?.guest === guest || isLoadingModule(guest)) return change();
    const entry = { guest, restore: restorerOf(target, name) };
    const isChanged = change();
    this.#earlier.set(name, earlier);
    earlier.push(entry);
    guest.atEnd(() => {
      const at = earlier.indexOf(entry);
      const later = earlier[at + 1];
      earlier.splice(at, 1);
      // If another guest has changed the property since, keep its value until that guest ends too.
      if (later === undefined) entry.restore();
      else later.restore = entry.restore;
    });
    return isChanged;
  }
}

function restorerOf(target: object, name: Name): () => void {
  const descriptor = Object.getOwnPropertyDescriptor(target, name);
  const value: unknown = Reflect.get(target, name);
  return () => {
    if (descriptor === undefined) Reflect.deleteProperty(target, name);
    else if (Object.hasOwn(target, name) && descriptor.set) Reflect.set(target, name, value);
    else if (!descriptor.writable || !Reflect.set(target, name, value))
      Reflect.defineProperty(target, name, descriptor);
  };
}

class ProcessChanges extends Changes {
  readonly #inputs = new WeakMap<Guest, Readable>();

  /** Gives each guest a `stdin` that never has data, because the real one belongs to the test runner. */
  override get(target: object, name: Name): unknown {
    const guest = name === 'stdin' ? currentGuest() : undefined;
    if (guest === undefined) return super.get(target, name);
    const input = this.#inputs.get(guest) ?? new Readable({ read: () => undefined });
    this.#inputs.set(guest, input);
    return input;
  }
}

const watchedProcess = new Proxy<NodeJS.Process>(realProcess, new ProcessChanges());
/** The real `process.env` and its watched proxy. Null until a program that is a function has run. */
let environments: { readonly real: NodeJS.ProcessEnv; readonly watched: object } | null = null;

/** Starts tracking changes to `process`. Called before a program that is a function starts. */
export function watchHostProcess(guest: Guest): void {
  setOwnObjects(guest, { process: watchedProcess });
  redirectGlobal('process', () => ownerOfGlobal('process'));
  if (environments !== null) return;
  const real = realProcess.env;
  realProcess.env = environmentProxy(real, new Changes());
  environments = { real, watched: realProcess.env };
  syncBuiltinESMExports();
}

/** Restores the real `process.env` after the last simulation. */
export function releaseHostProcess(): void {
  if (environments === null) return;
  if (realProcess.env === environments.watched) realProcess.env = environments.real;
  environments = null;
  syncBuiltinESMExports();
}

/** The listeners that guests have added. Guests may not remove those of the test runner. */
const ofGuests = new WeakSet<object>();

/**
 * Tracks the listeners that guests add to `process`. `once` and `prependOnceListener` call these methods
 * too.
 */
export function replaceProcessListeners(): void {
  replace(realProcess, { on: add, addListener: add, prependListener: add, removeAllListeners });
}

function add({ guest, real }: Call, event: string, listener: AnyFunction): unknown {
  const result = real(event, listener);
  ofGuests.add(listener);
  if (!isLoadingModule(guest)) guest.atEnd(() => realProcess.removeListener(event, listener));
  return result;
}

function removeAllListeners({ self }: Call, event?: Name): unknown {
  const emitter: NodeJS.EventEmitter = realProcess;
  for (const name of event === undefined ? emitter.eventNames() : [event])
    for (const listener of emitter.rawListeners(name))
      if (ofGuests.has(listener)) emitter.removeListener(name, listener as AnyFunction);
  return self;
}
