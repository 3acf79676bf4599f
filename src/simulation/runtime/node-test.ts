// `node:test` inside a program. The real module would add the tests to those of the test runner, where they
// outlive the run and their failures never reach the simulation. Here they run in the guest, one after
// another, and a test that fails is an uncaught error of its program.

import assert from 'node:assert';
import { AsyncLocalStorage } from 'node:async_hooks';
import type { mock as realMock } from 'node:test';
import { hints } from '../guest/built-ins.ts';
import { currentGuest, type Guest, outside } from '../guest/guest.ts';
import { type AnyFunction, type Replacement, replace } from '../guest/replacement.ts';
import { scriptProcessOf } from './process/state.ts';

type Mocks = typeof realMock;
type Hook = (typeof hookNames)[number];

const hookNames = ['before', 'after', 'beforeEach', 'afterEach'] as const;
const supportedOptions = /^(concurrency|only|skip|timeout|todo)$/;

const roots = new WeakMap<Guest, Test>();
/** The test or the suite whose function is running. */
const running = new AsyncLocalStorage<Test>();
let createMocks: () => Mocks;

/** Returns the replacement of `exports`, which is itself the function that begins a test. */
export function replaceNodeTest(exports: object): object {
  const shared: Mocks = Reflect.get(exports, 'mock');
  createMocks = () => Reflect.construct(shared.constructor, []);
  const get = (guest = currentGuest()): Mocks => (guest ? rootOf(guest).mocks : shared);
  Reflect.defineProperty(exports, 'mock', { get });
  for (const name of ['test', 'it', 'describe', 'suite']) {
    const isSuite = name === 'describe' || name === 'suite';
    const variants = ['only', 'skip', 'todo'].map((each) => [each, declaring(isSuite, each)]);
    replace(Object(Reflect.get(exports, name)), Object.fromEntries(variants));
    replace(exports, { [name]: declaring(isSuite) });
  }
  for (const name of hookNames)
    replace(exports, { [name]: ({ guest }, hook) => parentIn(guest).hooks[name].push(hook) });
  return Reflect.get(exports, 'test');
}

function declaring(isSuite: boolean, variant = 'only'): Replacement {
  return ({ guest }, ...given: unknown[]) => {
    const ended = parentIn(guest).add(isSuite, [...given, { [variant]: true }]);
    return isSuite ? Promise.resolve() : ended;
  };
}

function parentIn(guest: Guest): Test {
  const test = running.getStore();
  return test?.guest === guest ? test : rootOf(guest);
}

function rootOf(guest: Guest): Test {
  const known = roots.get(guest);
  if (known !== undefined) return known;
  const root = new Test(guest, '<root>', null);
  roots.set(guest, root);
  void guest.sleep(0).then(() => root.start());
  scriptProcessOf(guest)?.once('beforeExit', () => {
    if (root.isBusy)
      throw new Error('a test is pending, and the program has nothing left to wait for');
  });
  return root;
}

class Test {
  readonly guest: Guest;
  readonly hooks: Record<Hook, AnyFunction[]> = {
    before: [],
    after: [],
    beforeEach: [],
    afterEach: [],
  };
  readonly mocks = outside(createMocks);
  readonly #parent: Test | null;
  readonly #context: object;
  readonly #ended = new AbortController();
  /** Lets the children of this test begin to run. */
  start = (): void => undefined;
  /** Resolves when all children that were added so far have ended. */
  #children = new Promise<void>((resolve) => {
    this.start = resolve;
  });
  /** True for a test that is marked as `todo`, which is allowed to fail. */
  #isTodo = false;
  #pendingChildren = 0;

  constructor(guest: Guest, name: string, parent: Test | null) {
    this.guest = guest;
    this.#parent = parent;
    this.#context = this.#createContext(name);
    guest.atEnd(() => this.#resetMocks());
  }

  get isBusy(): boolean {
    return this.#pendingChildren > 0;
  }

  /** `given`: a name, options and a function, each of which may be left out. */
  add(isSuite: boolean, given: readonly unknown[]): Promise<void> {
    const body = given.find((each) => typeof each === 'function') as AnyFunction | undefined;
    const name = given.find((each) => typeof each === 'string') ?? body?.name ?? '';
    const options = Object.assign({}, ...given.filter((each) => typeof each === 'object'));
    for (const option of Object.keys(options).filter((each) => !supportedOptions.test(each)))
      throw this.guest.refuse(`the option ${option} of node:test`, hints.tests);
    if (options.skip) return Promise.resolve();
    const child = new Test(this.guest, name, this);
    child.#isTodo = this.#isTodo || Boolean(options.todo);
    // The function of a suite runs at once, and only declares its tests.
    const declared = isSuite ? running.run(child, () => body?.(child.#context)) : undefined;
    const each = (hook: Hook) => (isSuite ? [] : this.#inherited(hook));
    this.#pendingChildren += 1;
    this.#children = this.#children.then(async () => {
      await declared;
      await this.#callAll(this.hooks.before.splice(0));
      await child.#callAll(each('beforeEach'));
      await child.#run(isSuite ? undefined : body, options.timeout);
      await child.#callAll(each('afterEach').reverse());
      this.#pendingChildren -= 1;
    });
    if (this.#parent === null) void this.#children.then(() => this.#endIfLast());
    return this.#children;
  }

  /**
   * Runs the `after` hooks once no test is left. Running them at the program's exit would be too late: they
   * may close servers, and an open server keeps the program from exiting.
   */
  async #endIfLast(): Promise<void> {
    await this.guest.sleep(0);
    if (!this.isBusy) await this.#callAll(this.hooks.after.splice(0));
  }

  async #run(body: AnyFunction | undefined, timeoutMs = Number.POSITIVE_INFINITY): Promise<void> {
    const expire = (): void => this.#fail(new Error(`test timed out after ${timeoutMs}ms`));
    const cancel = Number.isFinite(timeoutMs) ? this.guest.setTimer(timeoutMs, expire) : undefined;
    this.start();
    await this.#callAll(body === undefined ? [] : [body]);
    while (this.isBusy) await this.#children;
    cancel?.();
    await this.#callAll([...this.hooks.before.splice(0), ...this.hooks.after]);
    this.#ended.abort();
    this.mocks.reset();
  }

  /** Returns the hooks of this test and its ancestors, outermost first. */
  #inherited(hook: Hook): AnyFunction[] {
    return [...(this.#parent === null ? [] : this.#parent.#inherited(hook)), ...this.hooks[hook]];
  }

  /**
   * Calls the functions in order. One that takes a second parameter signals its end through that callback.
   */
  async #callAll(functions: readonly AnyFunction[]): Promise<void> {
    const context = this.#context;
    for (const each of functions)
      await new Promise((resolve, reject) => {
        const done = (error: unknown) => (error ? reject(error) : resolve(undefined));
        const result = running.run(this, () => each.call(context, context, done));
        if (each.length < 2) resolve(result);
      }).catch((error) => this.#fail(error));
  }

  #resetMocks(): void {
    try {
      this.mocks.reset();
    } catch {
      // `mocks.reset()` throws if it has to restore an inherited getter, and then never gets to the mock
      // timers. So reset those separately.
      this.mocks.timers.reset();
    }
  }

  #fail(error: unknown): void {
    if (!this.#isTodo) this.guest.fail(error);
  }

  #createContext(name: string): object {
    const hooks = hookNames.map((each) => [each, (hook: never) => this.hooks[each].push(hook)]);
    const members = {
      ...Object.fromEntries(hooks),
      name,
      assert,
      mock: this.mocks,
      signal: this.#ended.signal,
      diagnostic: (message: string) => this.guest.log(message),
      runOnly: () => undefined,
      skip: () => undefined,
      test: (...given: unknown[]) => this.add(false, given),
      todo: () => {
        this.#isTodo = true;
      },
    };
    const get = (_: object, key: string | symbol): unknown => {
      if (key in members || typeof key === 'symbol' || key === 'then') return members[key];
      throw this.guest.refuse(`the member ${key} of a test's context`, hints.tests);
    };
    return new Proxy(members, { get });
  }
}
