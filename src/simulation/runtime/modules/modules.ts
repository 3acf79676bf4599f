// The modules of one simulated process. Node.js evaluates a module only once, but every program and every
// start needs its own state, including that of packages.

import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Guest } from '../../guest/guest.ts';
import { domainModuleOf } from '../process/domains.ts';
import { preserve } from '../process/shared-objects.ts';
import { builtInModule } from '../unsupported-apis.ts';
import { CommonJs, type CommonJsHost } from './common-js.ts';
import { EsModule, ForeignModule, type ImportedModule } from './es-module.ts';
import { explainMissing, isMissingModule, usableSource } from './module-limits.ts';
import { nodeModule } from './node-module.ts';
import { type EsSource, locate, resolveUrl, searchPathsOf } from './sources.ts';
import { threadStreamOf } from './thread-stream.ts';
import { findWritten } from './written-modules.ts';

export class Modules implements CommonJsHost {
  readonly guest: Guest;
  readonly process: NodeJS.Process;
  readonly #main: string;
  readonly #provided: Map<string, unknown>;
  readonly #imported = new Map<string, ImportedModule>();
  #commonJsIfUsed: CommonJs | undefined;

  /** `provided` maps names such as `node:console` or `dsys` to exports that are used instead of loading. */
  constructor(guest: Guest, process: NodeJS.Process, provided: Readonly<Record<string, unknown>>) {
    this.guest = guest;
    this.process = process;
    this.#main = process.argv[1] ?? '';
    this.#provided = new Map(Object.entries({ ...provided, 'node:process': process }));
    this.#provided.set('thread-stream', threadStreamOf(this));
  }

  /** Runs the main module. With a top-level await, the promise may never resolve. */
  async runMain(): Promise<void> {
    if (usableSource(this.guest, this.#main).format === 'module') await this.#import(this.#main);
    else this.#commonJs.Module._load(this.#main, null, true);
  }

  /** Creates the modules of a transport that would run in a worker thread; see thread-stream.ts. */
  createThread(provided: Readonly<Record<string, unknown>>): Modules {
    const all = { ...Object.fromEntries(this.#provided), ...provided };
    return new Modules(this.guest, this.process, all);
  }

  require(path: string): unknown {
    return this.#commonJs.Module._load(path);
  }

  /** Implements `process.getBuiltinModule`. */
  builtin(name: string): unknown {
    return nodeModule.isBuiltin(name) ? this.provide(name) : undefined;
  }

  isProvided(name: string): boolean {
    return this.#provided.has(name) || nodeModule.isBuiltin(name);
  }

  provide(name: string): unknown {
    const bare = name.replace(/^node:/, '');
    if (bare === 'module') return this.#commonJs.Module;
    if (bare === 'domain') return domainModuleOf(this.guest);
    const provided = this.#provided.get(name) ?? this.#provided.get(`node:${bare}`);
    if (provided !== undefined) return provided;
    if (!nodeModule.isBuiltin(name)) {
      const error = new Error(`No such built-in module: ${name}`);
      throw Object.assign(error, { code: 'ERR_UNKNOWN_BUILTIN_MODULE' });
    }
    const exports = builtInModule(bare);
    preserve(exports);
    return exports;
  }

  importFrom(parent: string): (name: unknown) => Promise<object> {
    return async (name) => this.#import(this.#locate(String(name), parent));
  }

  syncBuiltinExports(): void {
    for (const [id, module] of this.#imported)
      if (module instanceof ForeignModule && id.startsWith('node:')) module.update();
  }

  requireEsModule(path: string): unknown {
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

  get #commonJs(): CommonJs {
    this.#commonJsIfUsed ??= new CommonJs(this);
    return this.#commonJsIfUsed;
  }

  #locate(name: string, parent: string): string {
    try {
      return this.#provided.has(name) ? name : locate(name, parent, 'import');
    } catch (error) {
      const directory = dirname(parent);
      const path = name.startsWith('file:') ? fileURLToPath(name) : name;
      const search = { directory, paths: searchPathsOf(directory), extensions: null };
      const written = isMissingModule(error) && findWritten(this.guest, path, search);
      if (written) return written;
      throw explainMissing(this.guest, name, parent, error);
    }
  }

  async #import(id: string): Promise<object> {
    const module = this.#moduleOf(id);
    if (module instanceof EsModule) module.link();
    // Yield first, because `import()` never evaluates a module synchronously.
    await undefined;
    await module.evaluate();
    return module.namespace;
  }

  #moduleOf(id: string): ImportedModule {
    const module = this.#imported.get(id) ?? this.#create(id);
    this.#imported.set(id, module);
    return module;
  }

  #create(id: string): ImportedModule {
    if (id.startsWith('node:') || this.#provided.has(id))
      return new ForeignModule(() => this.provide(id));
    const source = /\.(json|node)$/.test(id) ? null : usableSource(this.guest, id);
    if (source?.format === 'module') return this.#instantiate(source);
    return new ForeignModule(() => this.#commonJs.Module._load(id));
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
    const context = Object.assign(this.importFrom(path), { meta });
    const commonJs = source.seesCommonJs
      ? this.#commonJs.variablesOf(this.#commonJs.createModule(path, meta.main), path)
      : [];
    return new EsModule(
      source,
      (hooks) => source.enclose(...commonJs)(hooks, context),
      (name) => this.#moduleOf(this.#locate(name, path)),
    );
  }
}
