// Gives each simulated process its own global variables, although all share one realm. With a realm for each,
// `instanceof` and deep comparisons would fail on every object that comes from Node.js.

import { currentGuest } from './guest.ts';

/** The descriptors of what a process has added to `globalThis`. */
type Variables = Map<string | symbol, PropertyDescriptor>;

export interface Scope {
  readonly process: object;
  readonly console: object;
  readonly variables: Variables;
}

const namesNow = () => [...Object.keys(globalThis), ...Object.getOwnPropertySymbols(globalThis)];

/** There is one for each thread. */
export class Globals {
  readonly #common = new Set(Reflect.ownKeys(globalThis));
  #scope: Scope | null = null;

  constructor() {
    for (const name of ['process', 'console'] as const) {
      const real = globalThis[name];
      Object.defineProperty(globalThis, name, {
        get: () => (currentGuest() === undefined ? real : this.#scope?.[name]),
        set: (value) => Object.assign(this.#scope ?? {}, { [name]: value }),
      });
    }
  }

  /** Puts away the variables of the process that ran last, and brings back those of this one. */
  enter(scope: Scope): void {
    if (scope === this.#scope) return;
    for (const name of namesNow().filter((each) => !this.#common.has(each))) {
      this.#scope?.variables.set(name, Object.getOwnPropertyDescriptor(globalThis, name) ?? {});
      Reflect.deleteProperty(globalThis, name);
    }
    for (const [name, descriptor] of scope.variables)
      Reflect.defineProperty(globalThis, name, descriptor);
    scope.variables.clear();
    this.#scope = scope;
  }
}
