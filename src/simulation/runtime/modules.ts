// The modules of one simulated process. Node.js evaluates a module only once, but every program and every
// start needs its own state, also in packages.

import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { declineAddon } from './addons.ts';
import { EsModule, ForeignModule, type ImportedModule } from './es-module.ts';
import { type Guest, outside } from './guest.ts';
import {
  type EsSource,
  locate,
  nodeModule,
  resolveUrl,
  searchPathsOf,
  sourceOf,
} from './sources.ts';

/** The `module` of CommonJS. */
interface CommonJsModule {
  readonly id: string;
  readonly filename: string;
  readonly path: string;
  readonly paths: readonly string[];
  readonly parent: CommonJsModule | null;
  readonly children: CommonJsModule[];
  readonly require: (name: string) => unknown;
  exports: unknown;
  loaded: boolean;
}

const realRequire = nodeModule.createRequire(import.meta.url);

export class Modules {
  readonly #guest: Guest;
  readonly #main: string;
  readonly #provided: ReadonlyMap<string, unknown>;
  /** `require.cache`. */
  readonly #required: Record<string, CommonJsModule> = Object.create(null);
  readonly #imported = new Map<string, ImportedModule>();
  #mainModule: CommonJsModule | undefined;

  /** `provided`: the exports of modules that are not loaded, by names such as `node:process` or `dsys`. */
  constructor(guest: Guest, main: string, provided: Readonly<Record<string, unknown>>) {
    const createRequire = (from: string | URL) =>
      this.#requireFrom(String(from).startsWith('file:') ? fileURLToPath(from) : String(from));
    const module = { ...nodeModule, createRequire, _cache: this.#required };
    this.#guest = guest;
    this.#main = main;
    this.#provided = new Map(
      Object.entries({ ...provided, 'node:module': Object.assign(module, { Module: module }) }),
    );
  }

  /** With a top-level await, it may never resolve. */
  async runMain(): Promise<void> {
    if (sourceOf(this.#main).format === 'module') await this.#import(this.#main);
    else this.#require(this.#main, null);
  }

  /** As `process.getBuiltinModule`. */
  builtin(name: string): unknown {
    if (!nodeModule.isBuiltin(name)) return undefined;
    return this.#require(locate(name, this.#main, 'require'), null);
  }

  #locate(name: string, parent: string, how: 'import' | 'require'): string {
    return this.#provided.has(name) ? name : locate(name, parent, how);
  }

  #isFile(id: string): boolean {
    return !id.startsWith('node:') && !this.#provided.has(id);
  }

  async #import(id: string): Promise<object> {
    const module = this.#moduleOf(id);
    if (module instanceof EsModule) module.link();
    // A module never runs within the call of `import()`.
    await undefined;
    await module.evaluate();
    return module.namespace;
  }

  #importFrom(parent: string): (name: unknown) => Promise<object> {
    return async (name) => this.#import(this.#locate(String(name), parent, 'import'));
  }

  #moduleOf(id: string): ImportedModule {
    const known = this.#imported.get(id);
    if (known !== undefined) return known;
    const source = this.#isFile(id) && !id.endsWith('.node') ? sourceOf(id) : null;
    const module =
      source?.format === 'module'
        ? this.#instantiate(source)
        : new ForeignModule(() => this.#require(id, null));
    this.#imported.set(id, module);
    return module;
  }

  #instantiate(source: EsSource): EsModule {
    const { path, url } = source;
    const meta = {
      dirname: dirname(path),
      filename: path,
      main: path === this.#main,
      resolve: (name: string): string => resolveUrl(name, url),
      url,
    };
    const context = Object.assign(this.#importFrom(path), { meta });
    const commonJs = source.seesCommonJs ? this.#variablesOf(this.#create(path, null)) : [];
    return new EsModule(
      source,
      (hooks) => source.enclose(...commonJs)(hooks, context),
      (name) => this.#moduleOf(this.#locate(name, path, 'import')),
    );
  }

  #require(id: string, parent: CommonJsModule | null): unknown {
    if (!this.#isFile(id)) return this.#provided.get(id) ?? outside(() => realRequire(id));
    const known = this.#required[id];
    if (known !== undefined) return known.exports;
    if (id.endsWith('.node')) throw declineAddon(this.#guest, id);
    const module = this.#create(id, parent);
    this.#required[id] = module;
    try {
      this.#evaluate(module);
    } catch (error) {
      delete this.#required[id];
      throw error;
    }
    module.loaded = true;
    return module.exports;
  }

  #create(filename: string, parent: CommonJsModule | null): CommonJsModule {
    const module: CommonJsModule = {
      id: filename === this.#main ? '.' : filename,
      filename,
      path: dirname(filename),
      paths: searchPathsOf(filename).slice(),
      parent,
      children: [],
      require: (name) => this.#require(this.#locate(name, filename, 'require'), module),
      exports: {},
      loaded: false,
    };
    parent?.children.push(module);
    if (filename === this.#main) this.#mainModule ??= module;
    return module;
  }

  #evaluate(module: CommonJsModule): void {
    const { filename, exports } = module;
    const source = sourceOf(filename);
    if (source.format === 'json') module.exports = JSON.parse(source.text);
    else if (source.format === 'module') module.exports = this.#requireEsModule(filename);
    else source.run.call(exports, ...this.#variablesOf(module), this.#importFrom(filename));
  }

  #variablesOf(module: CommonJsModule): readonly unknown[] {
    const { exports, filename, path } = module;
    return [exports, this.#requireFrom(filename), module, filename, path];
  }

  #requireEsModule(path: string): unknown {
    const module = this.#moduleOf(path) as EsModule;
    module.link();
    if (module.isAsync()) {
      const error = new Error(`require() cannot load ${path}, which needs a top-level await`);
      throw Object.assign(error, { code: 'ERR_REQUIRE_ASYNC_MODULE' });
    }
    void module.evaluate();
    const { namespace } = module;
    if ('module.exports' in namespace) return namespace['module.exports'];
    if (!('default' in namespace) || '__esModule' in namespace) return namespace;
    // Compiled code looks for this mark before it uses the default export.
    const __esModule = { value: true, enumerable: true };
    return Object.create(null, { ...Object.getOwnPropertyDescriptors(namespace), __esModule });
  }

  #requireFrom(parent: string): (name: string) => unknown {
    const real = () => nodeModule.createRequire(parent).resolve;
    const resolve = (name: string, options?: { paths?: string[] }): string => {
      if (options !== undefined) return outside(() => real()(name, options));
      return nodeModule.isBuiltin(name) ? name : locate(name, parent, 'require');
    };
    const require = (name: string): unknown =>
      this.#require(this.#locate(name, parent, 'require'), this.#required[parent] ?? null);
    return Object.assign(require, {
      resolve: Object.assign(resolve, { paths: (name: string) => real().paths(name) }),
      cache: this.#required,
      extensions: { ...realRequire.extensions },
      main: this.#mainModule,
    });
  }
}
