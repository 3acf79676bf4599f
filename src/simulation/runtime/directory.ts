// The directory of a simulated node. It is in memory, and outlives the processes of the node. All other paths
// go to the module `fs` of Node.js, which refuses guests.

import fs from 'node:fs';
import { resolve, sep } from 'node:path';
import { memfs } from 'memfs';
import type { Guest } from './guest.ts';
import type { AnyFunction } from './replacement.ts';

/** Other events happen while a program waits for a file, as with a real disk. */
const waitMsMax = 5;

export class Directory {
  readonly path: string;
  #files: ReturnType<typeof memfs>['fs'] | null = null;

  constructor(path: string) {
    this.path = path;
  }

  /** The module `fs` of one process. `outputs`: its stdout and stderr. */
  moduleFor(
    guest: Guest,
    outputs: readonly NodeJS.WritableStream[],
  ): { readonly promises: object } {
    const wait = () => guest.sleep(guest.random.between(1, waitMsMax));
    const promises = this.#routed(fs.promises, async (name, given) => {
      await wait();
      return call(this.#memory.promises, name, given);
    });
    const module = this.#routed(fs, (name, given) => {
      if (!(`${name}Sync` in fs)) return call(this.#memory, name, given);
      return void wait().then(() => call(this.#memory, name, given));
    });
    const printing = ['writeSync', 'writeFileSync', 'appendFileSync'].map((name) => {
      const write = (file: unknown, data: string | Uint8Array, ...rest: unknown[]): unknown => {
        const output = typeof file === 'number' ? outputs[file - 1] : undefined;
        if (output === undefined) return call(module, name, [file, data, ...rest]);
        output.write(data);
        return Buffer.byteLength(data);
      };
      return [name, write];
    });
    return { ...module, ...Object.fromEntries(printing), promises };
  }

  get #memory(): ReturnType<typeof memfs>['fs'] {
    this.#files ??= memfs({ [this.path]: null }).fs;
    return this.#files;
  }

  /** A copy of `real`, whose functions call `inside` if their first argument is in this directory. */
  #routed(real: object, inside: (name: string, given: unknown[]) => unknown): object {
    const members = Object.entries(real).map(([name, member]) => {
      if (typeof member !== 'function' || !/^[a-z]/.test(name)) return [name, member];
      const routed = (...given: unknown[]) =>
        this.#has(given[0]) ? inside(name, given) : member(...given);
      return [name, routed];
    });
    return Object.fromEntries(members);
  }

  /** A guest has no real file descriptors, except for those of its standard streams. */
  #has(file: unknown): boolean {
    if (typeof file === 'number') return file > 2;
    const path = file instanceof URL ? file.pathname : String(file);
    return `${resolve(path)}${sep}`.startsWith(`${this.path}${sep}`);
  }
}

function call(owner: object, name: string, given: readonly unknown[]): unknown {
  return Reflect.apply(Reflect.get(owner, name) as AnyFunction, owner, given);
}
