// The modules of one simulated process. Node.js evaluates a module only once, but every node and every start
// needs its own state, also in packages. Needs the flag --experimental-vm-modules.

import nodeModule, { createRequire, isBuiltin } from 'node:module';
import { dirname } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import vm from 'node:vm';
import { type Guest, outside } from './guest.ts';
import { commonJsNames, commonJsOf, expectWellFormed, locate, sourceOf } from './sources.ts';

const requireReal = createRequire(import.meta.url);

export class Modules {
  readonly #guest: Guest;
  readonly #main: string;
  readonly #builtins: Readonly<Record<string, unknown>>;
  readonly #required: Record<string, { exports: unknown }> = {};
  readonly #imported = new Map<string, vm.Module>();
  #linked: Promise<unknown> = Promise.resolve();

  /** `builtins`: the modules of Node.js of which this process has its own, such as `node:process`. */
  constructor(guest: Guest, main: string, builtins: Readonly<Record<string, unknown>>) {
    const ownRequire = (from: string | URL) =>
      this.#requireFrom(String(from).startsWith('file:') ? fileURLToPath(from) : String(from));
    this.#guest = guest;
    this.#main = main;
    this.#builtins = { ...builtins, 'node:module': { ...nodeModule, createRequire: ownRequire } };
  }

  /** With a top-level await, it may never resolve. */
  async runMain(): Promise<void> {
    await this.#import(this.#main);
  }

  async #import(path: string): Promise<vm.Module> {
    const module = this.#moduleOf(path);
    const link = async (): Promise<void> => {
      if (module.status !== 'unlinked') return;
      await module.link((name, { identifier }) =>
        this.#moduleOf(locate(name, fileURLToPath(identifier), 'import')),
      );
    };
    // One after the other, because two imports may share a module that is only half linked.
    this.#linked = this.#linked.then(link, link);
    await this.#linked;
    await module.evaluate();
    return module;
  }

  #moduleOf(path: string): vm.Module {
    const isModule = !isBuiltin(path) && sourceOf(path).format === 'module';
    const module =
      this.#imported.get(path) ?? (isModule ? this.#compile(path) : wrapped(this.#require(path)));
    this.#imported.set(path, module);
    return module;
  }

  #compile(path: string): vm.Module {
    const url = pathToFileURL(path).href;
    const resolve = (name: string): string => outside(() => import.meta.resolve(name, url));
    const facts = {
      url,
      filename: path,
      dirname: dirname(path),
      main: path === this.#main,
      resolve,
    };
    try {
      return new vm.SourceTextModule(sourceOf(path).text, {
        identifier: url,
        initializeImportMeta: (meta) => Object.assign(meta, facts),
        ...this.#importsFrom(path),
      });
    } catch (error) {
      expectWellFormed(path);
      throw error;
    }
  }

  #importsFrom(parent: string): object {
    return {
      importModuleDynamically: (name: string) => this.#import(locate(name, parent, 'import')),
    };
  }

  #require(path: string): unknown {
    if (isBuiltin(path)) return this.#builtins[path] ?? outside(() => requireReal(path));
    if (path.endsWith('.node'))
      throw this.#guest.refuse(`the native addon ${path}`, 'use a package in pure JavaScript');
    const known = this.#required[path];
    if (known !== undefined) return known.exports;
    const module = { id: path, filename: path, exports: {} as unknown };
    this.#required[path] = module;
    try {
      if (sourceOf(path).format === 'json') module.exports = JSON.parse(sourceOf(path).text);
      else this.#evaluate(path, module);
    } catch (error) {
      delete this.#required[path];
      throw error;
    }
    return module.exports;
  }

  #evaluate(path: string, module: { readonly exports: unknown }): void {
    const options = { filename: path, ...this.#importsFrom(path) };
    const body = vm.compileFunction(commonJsOf(path), commonJsNames, options);
    body.call(module.exports, module.exports, this.#requireFrom(path), module, path, dirname(path));
  }

  #requireFrom(parent: string): (name: string) => unknown {
    const resolve = (name: string): string => locate(name, parent, 'require');
    const facts = { resolve, cache: this.#required, main: this.#required[this.#main] };
    return Object.assign((name: string) => this.#require(resolve(name)), facts);
  }
}

/** What `require` has returned, as an ES module. */
function wrapped(exports: unknown): vm.Module {
  const named: Record<string, unknown> = outside(() => ({ ...Object(exports), default: exports }));
  return new vm.SyntheticModule(Object.keys(named), function () {
    for (const [name, value] of Object.entries(named)) this.setExport(name, value);
  });
}
