// `node:module` of one simulated process. As in Node.js, `require` calls the members of `Module` shown below.
// Some packages replace these members to add path aliases, other languages or instrumentation.
//
//   require ─► prototype.require ─► _load ─► _resolveFilename
//                                      └► prototype.load ─► _extensions ─► prototype._compile

import fs from 'node:fs';
import { basename, delimiter, dirname, isAbsolute, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { types } from 'node:util';
import { wrongType, wrongValue } from '../../files/node/arguments.ts';
import { type Guest, outside } from '../../guest/guest.ts';
import { loadJson } from './json-modules.ts';
import { explainMissing, isMissingModule, usableSource } from './module-limits.ts';
import { type NodeModule, nodeModule } from './node-module.ts';
import { type Format, formatOf, locate, locateFrom, searchPathsOf, warningOf } from './sources.ts';
import { findWritten, moduleText } from './written-modules.ts';

export interface CommonJsModule {
  id: string;
  filename: string | null;
  path: string;
  paths?: string[];
  parent: CommonJsModule | null | undefined;
  children: CommonJsModule[];
  exports: unknown;
  loaded: boolean;
  require(name: string): unknown;
  load(filename: string): void;
  _compile(text: string, filename: string, format?: string): unknown;
}

type Parent = CommonJsModule | null | undefined;
type Extension = (module: CommonJsModule, filename: string) => unknown;

interface ResolveOptions {
  readonly paths?: readonly string[];
}

interface ModuleClass {
  new (id?: string, parent?: Parent): CommonJsModule;
  prototype: CommonJsModule;
  _cache: Record<string, CommonJsModule | undefined>;
  _extensions: Record<string, Extension | undefined>;
  globalPaths: readonly string[];
  _load(name: string, parent?: Parent, isMain?: boolean): unknown;
  _nodeModulePaths(directory: string): string[];
  _resolveFilename(
    name: string,
    parent: Parent,
    isMain?: boolean,
    options?: ResolveOptions,
  ): string;
}

/** What CommonJS needs of its process. */
export interface CommonJsHost {
  readonly guest: Guest;
  readonly process: NodeJS.Process;
  /** True for the modules of Node.js, and for those that the process shares with its host. */
  isProvided(name: string): boolean;
  provide(name: string): unknown;
  requireEsModule(path: string): unknown;
  importFrom(parent: string): (name: unknown) => Promise<object>;
  syncBuiltinExports(): void;
}

const standardExtensions = ['.js', '.json', '.node'];
const hostNodePath = process.env.NODE_PATH;

export class CommonJs {
  readonly Module: ModuleClass;
  readonly #host: CommonJsHost;
  #main: CommonJsModule | undefined;
  /** The directories in NODE_PATH, unless the variable has the same value as in the host. */
  #nodePaths: readonly string[] = [];

  constructor(host: CommonJsHost) {
    // Not a class, because packages call it without `new` to inherit from it.
    function Module(this: CommonJsModule, id = '', parent?: Parent): void {
      Object.assign(this, { id, path: dirname(id), exports: {}, filename: null, loaded: false });
      this.children = [];
      Object.defineProperty(this, 'parent', { value: parent, writable: true, configurable: true });
      parent?.children?.push(this);
    }
    this.#host = host;
    this.Module = Object.assign(Module, nodeModule, this.#statics(), { Module }) as never;
    Object.assign(Module.prototype, this.#methods());
    this.#initPaths();
  }

  /** Creates the `module` object for an ES module that can use `require`. */
  createModule(filename: string, isMain = false): CommonJsModule {
    const module = new this.Module(isMain ? '.' : filename, isMain ? null : undefined);
    if (isMain) this.#setMain(module);
    module.path = dirname(filename);
    module.paths = this.Module._nodeModulePaths(module.path);
    return Object.assign(module, { filename });
  }

  /** The values of `exports`, `require`, `module`, `__filename` and `__dirname`. */
  variablesOf(module: CommonJsModule, filename: string): readonly unknown[] {
    return [module.exports, this.#requireOf(module), module, filename, dirname(filename)];
  }

  #statics(): object {
    const { guest } = this.#host;
    const extensions: Record<string, Extension> = {
      '.js': (module, filename) =>
        module._compile(moduleText(guest, filename), filename, formatOf(filename)),
      '.json': (module, filename) => {
        module.exports = loadJson(guest, filename);
      },
      '.node': (module, filename) => this.#host.process.dlopen(module, filename),
    };
    return {
      _cache: Object.create(null),
      _pathCache: Object.create(null),
      _extensions: Object.assign(Object.create(null), extensions),
      _load: this.#load.bind(this),
      _resolveFilename: this.#resolveFilename.bind(this),
      _nodeModulePaths: (directory: string) => [...searchPathsOf(absolute(directory))],
      _findPath: (...given: unknown[]) => outside(() => nodeModule._findPath(...given)),
      _stat: kindOf,
      _initPaths: () => this.#initPaths(),
      _preloadModules: (names: readonly string[] = []) => {
        for (const name of names) this.createModule(absolute('preload')).require(name);
      },
      createRequire: (from: unknown) => this.#requireOf(this.createModule(filenameIn(from))),
      runMain: (path = this.#host.process.argv[1] ?? '') => this.Module._load(path, null, true),
      syncBuiltinESMExports: () => this.#host.syncBuiltinExports(),
    };
  }

  #methods(): Pick<CommonJsModule, 'require' | 'load' | '_compile'> {
    const loader = this;
    return {
      require(this: CommonJsModule, name) {
        if (typeof name !== 'string') throw wrongType('id', 'of type string', name);
        if (name === '') throw wrongValue('id', name, 'must be a non-empty string');
        return loader.Module._load(name, this, false);
      },
      load(this: CommonJsModule, filename) {
        this.filename = filename;
        this.paths = loader.Module._nodeModulePaths(dirname(filename));
        loader.#extensionFor(filename)(this, filename);
        this.loaded = true;
      },
      _compile(this: CommonJsModule, text, filename, format) {
        return loader.#compile(this, text, filename, format === 'module' ? format : 'detect');
      },
    };
  }

  #load(name: string, parent?: Parent, isMain = false): unknown {
    const { Module } = this;
    if (name.startsWith('node:')) return this.#host.provide(name);
    const filename = this.#expectFilename(name, parent, isMain);
    const known = Module._cache[filename];
    if (known !== undefined) {
      if (parent?.children?.includes(known) === false) parent.children.push(known);
      if (!known.loaded) swapPrototype(known.exports, Object.prototype, unfinishedExports);
      return known.exports;
    }
    if (this.#host.isProvided(filename)) return this.#host.provide(filename);
    const warning = warningOf(name, parent?.filename ?? '');
    if (warning) this.#host.process.emitWarning(...warning);
    const module = new Module(filename, parent);
    if (isMain) this.#setMain(Object.assign(module, { id: '.' }));
    Module._cache[filename] = module;
    try {
      module.load(filename);
    } catch (error) {
      delete Module._cache[filename];
      if (parent?.children) parent.children = parent.children.filter((each) => each !== module);
      throw error;
    }
    swapPrototype(module.exports, unfinishedExports, Object.prototype);
    return module.exports;
  }

  #expectFilename(name: string, parent: Parent, isMain: boolean): string {
    try {
      return this.Module._resolveFilename(name, parent, isMain);
    } catch (error) {
      throw explainMissing(this.#host.guest, name, parent?.filename ?? '', error);
    }
  }

  #resolveFilename(name: string, parent: Parent, _?: boolean, options?: ResolveOptions): string {
    if (this.#host.isProvided(name)) return name;
    try {
      return this.#find(name, parent, options);
    } catch (error) {
      // The name was not found, so retry with each extension that the program has added to
      // `Module._extensions`. Node's resolver knows only the extensions of the real process.
      const added = Object.keys(this.Module._extensions).filter(
        (each) => !standardExtensions.includes(each),
      );
      const names = [name, `${name}/index`].flatMap((stem) => added.map((each) => stem + each));
      for (const each of names)
        try {
          return this.#find(each, parent, options);
        } catch (another) {
          if (Object(another).code !== 'MODULE_NOT_FOUND') throw another;
        }
      const written = isMissingModule(error) && this.#findWritten(name, parent);
      if (written) return written;
      throw error;
    }
  }

  #findWritten(name: string, parent: Parent): string | undefined {
    return findWritten(this.#host.guest, name, {
      directory: dirname(parent?.filename ?? absolute('[eval]')),
      paths: [...(parent?.paths ?? []), ...this.#nodePaths],
      extensions: Object.keys(this.Module._extensions),
    });
  }

  #find(name: string, parent: Parent, options: ResolveOptions | undefined): string {
    const filename = parent?.filename ?? absolute('[eval]');
    const paths = [...(parent?.paths ?? []), ...this.#nodePaths];
    const usual = searchPathsOf(dirname(filename));
    const isUsual = paths.length === usual.length && paths.every((path, at) => path === usual[at]);
    if (options?.paths === undefined && (isUsual || isAbsolute(name)))
      return locate(name, filename, 'require');
    return locateFrom(name, filename, JSON.stringify({ paths, options }));
  }

  /** Returns the loader for the longest registered extension that matches. */
  #extensionFor(filename: string): Extension {
    const { _extensions } = this.Module;
    const name = basename(filename);
    for (let at = name.indexOf('.', 1); at !== -1; at = name.indexOf('.', at + 1)) {
      const extension = _extensions[name.slice(at)];
      if (extension !== undefined) return extension;
    }
    return _extensions['.js'] as Extension;
  }

  #compile(module: CommonJsModule, text: string, filename: string, format: Format): unknown {
    const host = this.#host;
    const source = usableSource(host.guest, filename, text, format);
    if (source.format === 'commonjs') {
      const variables = this.variablesOf(module, filename);
      return source.run.call(module.exports, ...variables, host.importFrom(filename));
    }
    module.exports = host.requireEsModule(filename);
    return undefined;
  }

  #requireOf(module: CommonJsModule): (name: string) => unknown {
    const { Module } = this;
    const expectName = (name: unknown): string => {
      if (typeof name !== 'string') throw wrongType('request', 'of type string', name);
      return name;
    };
    const resolve = (name: string, options?: ResolveOptions): string =>
      Module._resolveFilename(expectName(name), module, false, options);
    const paths = (name: string): unknown =>
      nodeModule._resolveLookupPaths(expectName(name), module);
    const require = (name: string): unknown => module.require(name);
    return Object.assign(require, {
      resolve: Object.assign(resolve, { paths }),
      main: this.#main,
      extensions: Module._extensions,
      cache: Module._cache,
    });
  }

  #setMain(module: CommonJsModule): void {
    this.#main = module;
    Reflect.set(this.#host.process, 'mainModule', module);
  }

  #initPaths(): void {
    const { NODE_PATH } = this.#host.process.env;
    const given = NODE_PATH === hostNodePath ? '' : (NODE_PATH ?? '');
    this.#nodePaths = given.split(delimiter).filter((path) => path !== '');
    this.Module.globalPaths = [...this.#nodePaths, ...(nodeModule as NodeModule).globalPaths];
  }
}

/**
 * In a circular `require`, a module gets the exports of one that is still loading. Those exports have this
 * prototype meanwhile, which warns when a missing property is read, as Node.js does.
 */
const unfinishedExports = new Proxy(
  {},
  {
    get(target, name) {
      if (!(name in target) && name !== '__esModule')
        process.emitWarning(
          `Accessing non-existent property '${String(name)}' of module exports inside circular dependency`,
        );
      return Reflect.get(target, name);
    },
  },
);

/**
 * Changes the prototype of a module's exports from `from` to `to`. Like Node.js, it skips proxies, whose
 * traps would run, and exports marked `__esModule`, whose compiled code handles circular imports itself.
 */
function swapPrototype(exports: unknown, from: object, to: object): void {
  if (!exports || types.isProxy(exports) || Object.getPrototypeOf(exports) !== from) return;
  if (to === Object.prototype || !Object(exports).__esModule) Reflect.setPrototypeOf(exports, to);
}

function absolute(path: string): string {
  return isAbsolute(path) ? path : join(process.cwd(), path);
}

/** Returns what libuv would: 0 for a file, 1 for a directory, and the code of ENOENT if there is nothing. */
function kindOf(path: string): number {
  const stats = fs.statSync(path, { throwIfNoEntry: false });
  return stats === undefined ? -2 : Number(stats.isDirectory());
}

/** Parses the argument of `createRequire`, which may also name a directory. */
function filenameIn(given: unknown): string {
  const text = given instanceof URL ? given.href : given;
  if (typeof text !== 'string' || !(isAbsolute(text) || text.startsWith('file:')))
    throw wrongValue(
      'filename',
      given,
      'must be a file URL object, file URL string, or absolute path string',
    );
  const path = fileURLToPath(isAbsolute(text) ? pathToFileURL(text) : text);
  return path.endsWith('/') ? `${path}noop.js` : path;
}
