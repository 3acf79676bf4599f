// Links and evaluates the ES modules of one process, after "Cyclic Module Records" in ECMA-262. One thing
// differs: in a cycle, an import that is not initialized yet is `undefined` instead of a ReferenceError.

import type { ImportStyle } from '../typescript/projects.ts';
import { defaultName, type ModuleHooks, type Reference } from './module-syntax.ts';
import type { EsSource } from './sources.ts';

export type ImportedModule = EsModule | ForeignModule;

/** An exported variable, and the variables that import it. */
class Binding {
  readonly read: () => unknown;
  readonly #importers: ((to: unknown) => void)[] = [];
  #value: unknown;

  constructor(read: () => unknown) {
    this.read = read;
  }

  addImporter(set: (to: unknown) => void): void {
    this.#importers.push(set);
    set(this.#value);
  }

  update(): this {
    try {
      this.#value = this.read();
    } catch (error) {
      if (error instanceof ReferenceError) return this;
      throw error;
    }
    for (const set of this.#importers) set(this.#value);
    return this;
  }
}

export class EsModule {
  readonly #source: EsSource;
  readonly #load: (specifier: string) => ImportedModule;
  readonly #body: Generator | AsyncGenerator;
  readonly #bindings = new Map<string, Binding>();
  #setters: readonly ((to: unknown) => void)[] = [];
  #state: 'new' | 'linked' | 'started' = 'new';
  #failure: { readonly error: unknown } | null = null;
  /** Set while this module or one of its dependencies is suspended in a top-level await. */
  #pending: Promise<void> | undefined;
  #namespace: object | undefined;

  /** `start` calls the function of the module. */
  constructor(
    source: EsSource,
    start: (hooks: ModuleHooks) => Generator | AsyncGenerator,
    load: (specifier: string) => ImportedModule,
  ) {
    const bindings: Binding[] = [];
    const hooks: ModuleHooks = {
      declare: (getters, setters) => {
        for (const read of getters) bindings.push(new Binding(read));
        this.#setters = setters;
      },
      assigned(value, ...variables) {
        for (const at of variables) bindings[at]?.update();
        return value;
      },
    };
    this.#source = source;
    this.#load = load;
    this.#body = start(hooks);
    void this.#body.next();
    for (const [at, name] of source.variables.entries())
      this.#bindings.set(name, bindings[at] as Binding);
    for (const name of source.functions) this.#bindings.get(name)?.update();
  }

  get namespace(): object {
    if (this.#namespace !== undefined) return this.#namespace;
    this.#namespace = emptyNamespace();
    for (const name of [...new Set(this.names())].sort()) {
      const get = this.binding(name)?.read;
      if (get) Object.defineProperty(this.#namespace, name, { get, enumerable: true });
    }
    return this.#namespace;
  }

  /** True if this module or a dependency has a top-level await, so it cannot be evaluated synchronously. */
  isAsync(seen = new Set<EsModule>()): boolean {
    if (this.#state === 'started' || seen.has(this)) return this.#pending !== undefined;
    seen.add(this);
    const isAsync = (each: ImportedModule) => each instanceof EsModule && each.isAsync(seen);
    return this.#source.hasTopLevelAwait || this.#dependencies.some(isAsync);
  }

  /** Loads all that it depends on. Throws if a module or an export is missing. */
  link(): void {
    const unlinked = new Set<EsModule>(this.#state === 'new' ? [this] : []);
    for (const module of unlinked)
      for (const each of module.#dependencies)
        if (each instanceof EsModule && each.#state === 'new') unlinked.add(each);
    for (const module of unlinked) module.#connectImports();
    for (const module of unlinked) module.#state = 'linked';
  }

  /** Returns a promise only if there is a top-level await to wait for. */
  evaluate(): Promise<void> | undefined {
    if (this.#failure !== null) throw this.#failure.error;
    if (this.#state === 'started') return this.#pending;
    this.#state = 'started';
    try {
      const waits = this.#dependencies.flatMap((each) => each.evaluate() ?? []);
      const running = waits.length > 0 ? Promise.all(waits).then(() => this.#run()) : this.#run();
      this.#pending = running?.then(() => {
        this.#pending = undefined;
      });
      return this.#pending;
    } catch (error) {
      this.#failure = { error };
      throw error;
    }
  }

  names(seen = new Set<EsModule>()): readonly string[] {
    if (seen.has(this)) return [];
    seen.add(this);
    const inherited = this.#source.stars.flatMap((from) => this.#load(from).names(seen));
    return [...this.#source.exports.keys(), ...inherited.filter((name) => name !== 'default')];
  }

  /** Resolves an export. `path` lists the modules already visited through `export *`, to stop at cycles. */
  binding(name: string, path: readonly EsModule[] = []): Binding | undefined {
    const target = this.#source.exports.get(name);
    if (typeof target === 'string') return this.#bindings.get(target);
    if (target !== undefined) return this.#resolve(target);
    if (name === 'default' || path.includes(this)) return undefined;
    for (const from of this.#source.stars) {
      const module = this.#load(from);
      if (module instanceof ForeignModule && !module.names().includes(name)) continue;
      const found = module.binding(name, [...path, this]);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  get #dependencies(): readonly ImportedModule[] {
    return this.#source.requests.map(this.#load);
  }

  #connectImports(): void {
    for (const [at, reference] of [...this.#source.imports.values()].entries())
      this.#resolve(reference).addImporter(this.#setters[at] as (to: unknown) => void);
  }

  #resolve({ from, name }: Reference): Binding {
    const module = this.#load(from);
    const compiled =
      module instanceof ForeignModule && module.compiledBinding(name, this.#source.importStyle);
    if (compiled) return compiled;
    const binding =
      name === null ? new Binding(() => module.namespace).update() : module.binding(name);
    if (binding !== undefined) return binding;
    throw new SyntaxError(
      `The requested module '${from}' does not provide an export named '${name}' (${this.#source.path})`,
    );
  }

  #run(): Promise<void> | undefined {
    const finish = (): undefined => {
      for (const binding of this.#bindings.values()) binding.update();
      const unnamed = this.#bindings.get(defaultName)?.read();
      if (typeof unnamed === 'function' && unnamed.name === defaultName)
        Reflect.defineProperty(unnamed, 'name', { value: 'default' });
    };
    const step = this.#body.next();
    return step instanceof Promise ? step.then(finish) : finish();
  }
}

const compiledDefault = Symbol('default');
const compiledNamespace = Symbol('namespace');

/** CommonJS, JSON or a module of Node.js, as an ES module sees it. Any property can be imported. */
export class ForeignModule {
  readonly namespace = emptyNamespace();
  readonly #require: () => unknown;
  readonly #bindings = new Map<string | symbol, Binding>();
  #loaded: { readonly exports: unknown } | null = null;

  constructor(require: () => unknown) {
    this.#require = require;
  }

  evaluate(): undefined {
    if (this.#loaded !== null) return;
    const exports = this.#require();
    this.#loaded = { exports };
    for (const name of new Set([...Object.keys(Object(exports)), 'default'].sort()))
      Object.defineProperty(this.namespace, name, {
        get: () => this.#read(name),
        enumerable: true,
        configurable: true,
      });
    this.update();
  }

  /** Gives its importers the current values of its exports. */
  update(): void {
    for (const binding of this.#bindings.values()) binding.update();
  }

  /** Returns the export names. They are known only after the module has run, so `export *` runs it early. */
  names(): readonly string[] {
    this.evaluate();
    return Object.keys(this.namespace);
  }

  binding(name: string): Binding {
    return this.#bind(name, () => this.#read(name));
  }

  /** Returns a binding if TypeScript's CommonJS output would import something else than Node.js does. */
  compiledBinding(name: string | null, style: ImportStyle): Binding | undefined {
    if (name === 'default' && style !== 'node')
      return this.#bind(compiledDefault, () => {
        const exports = this.#loaded?.exports;
        const all = Object(exports);
        return all.__esModule && 'default' in all ? all.default : exports;
      });
    if (name !== null || style !== 'legacy') return undefined;
    return this.#bind(compiledNamespace, () => {
      const exports = this.#loaded?.exports;
      return typeof exports === 'function' ? exports : this.namespace;
    });
  }

  #bind(key: string | symbol, read: () => unknown): Binding {
    const binding = this.#bindings.get(key) ?? new Binding(read).update();
    this.#bindings.set(key, binding);
    return binding;
  }

  #read(name: string): unknown {
    const exports = this.#loaded?.exports;
    return name === 'default' ? exports : Object(exports)[name];
  }
}

function emptyNamespace(): object {
  return Object.create(null, { [Symbol.toStringTag]: { value: 'Module' } });
}
