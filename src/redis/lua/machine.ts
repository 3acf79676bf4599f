// Lua 5.1, the version of Redis, compiled to WebAssembly. It gets no system calls, so a script can reach
// nothing but its own memory and the functions that are passed to it. Values are copied in both directions.

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Aborted } from '../resp.ts';
import {
  type Counter,
  costs,
  spend,
  spendOn,
  startBudget,
  stopped,
  tooManyInstructions,
} from './budget.ts';
import { counterName, withLoopCounter } from './loop-counter.ts';
import { withGlibcConversion } from './string-conversion.ts';
import { withInitialPages } from './wasm-format.ts';

export type LuaValue = null | boolean | number | string | LuaTable | LuaFunction | Opaque;
export type LuaTable = Map<LuaValue, LuaValue>;
export type LuaFunction = (args: LuaValue[]) => LuaValue[];

/**
 * The arguments of a call, counted from 0. They are not copied out of Lua, so large strings and tables cost
 * nothing.
 */
export interface Stack {
  readonly count: number;
  /** null: Lua cannot convert the argument. */
  number(at: number): number | null;
  text(at: number): string | null;
  set(at: number, value: LuaValue): void;
}

/** Runs before a function of Lua's own library. It returns the results, or null to call that function. */
export type Correction = (stack: Stack) => LuaValue[] | null;

/** A value that cannot be copied out of Lua. */
interface Opaque {
  readonly type: string;
}

/** `cjson.null`, the only light userdata. */
export const jsonNull: Opaque = { type: 'userdata' };

/**
 * Raises an error in the script. A table is raised as it is; a text gets the script's position as a prefix.
 */
export class LuaError extends Error {
  readonly value: string | LuaTable;

  constructor(value: string | LuaTable) {
    super();
    this.value = value;
  }
}

export function tableOf(fields: Readonly<Record<string, LuaValue>>): LuaTable {
  return new Map(Object.entries(fields));
}

export function listOf(items: readonly LuaValue[]): LuaTable {
  return new Map(items.map((item, at) => [at + 1, item]));
}

/** The items of a Lua array, from index 1 to the first nil. */
export function itemsOf(table: LuaValue | undefined): LuaValue[] {
  const items: LuaValue[] = [];
  while (table instanceof Map && table.has(items.length + 1))
    items.push(table.get(items.length + 1) ?? null);
  return items;
}

const memoryBytesMax = 256 << 20;
/** The maximum total size of the strings in the arguments of one call, or in one result. */
const copiedBytesMax = 64 << 20;
const pageBytes = 64 << 10;
/**
 * The stack takes 4 MiB of these. The module itself asks for 16 MiB, and at that size the machines of a few
 * simulated runs make V8 collect all its garbage.
 */
const initialPages = (5 << 20) / pageBytes;

/** TypeScript declares this only for browsers. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  Instance: new <Exports>(module: object, imports: object) => { exports: Exports };
  RuntimeError: ErrorConstructor;
};

type CFunction = (...args: number[]) => number;
type CName =
  | `lua_${'gettop' | 'settop' | 'checkstack' | 'type' | 'next' | 'pcall' | 'error' | 'concat'}`
  | `lua_${'createtable' | 'rawset' | 'getfield' | 'setfield' | 'replace' | 'objlen'}`
  | `lua_is${'number' | 'string'}`
  | `lua_to${'boolean' | 'number' | 'lstring' | 'pointer' | 'cfunction'}`
  | `lua_push${'nil' | 'boolean' | 'number' | 'lstring' | 'value' | 'cclosure' | 'lightuserdata'}`
  | `luaL_${'newstate' | 'openlibs' | 'loadbuffer' | 'where'}`
  | ('malloc' | 'free' | 'stackSave' | 'stackRestore' | 'setThrew')
  | ('emscripten_stack_init' | '__wasm_call_ctors');

interface CApi extends Record<CName, CFunction> {
  readonly [counterName]: Counter;
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): void };
  readonly __indirect_function_table: {
    get(at: number): CFunction;
    grow(count: number, filling: CFunction): number;
  };
}

/** The constants of lua.h. */
const typeNames = 'nil boolean lightuserdata number string table function userdata thread'.split(
  ' ',
);
const globals = -10_002;
const firstUpvalue = -10_003;
const allResults = -1;

/**
 * C function pointers can only refer to WebAssembly functions. This module wraps a JavaScript function in
 * one: `(module (func (export "f") (import "m" "f") (param i32) (result i32)))`
 */
const adapter = Buffer.from(
  '0061736d0100000001060160017f017f020701016d0166000007050101660000',
  'hex',
);

/** Lua raises errors with longjmp, which Emscripten implements by throwing a JavaScript exception. */
const longJump = Symbol('longjmp');

let compiled: object | undefined;

/** Reads the file only once. */
export function loadInterpreter(): object {
  if (compiled !== undefined) return compiled;
  const original = readFileSync(createRequire(import.meta.url).resolve('#lua'));
  const patched = withInitialPages(withGlibcConversion(original), initialPages);
  compiled = new WebAssembly.Module(withLoopCounter(patched));
  return compiled;
}

export class Machine {
  readonly #c: CApi;
  readonly #state: number;
  /** The one C function through which Lua calls all of `#functions`. Its upvalue selects the function. */
  readonly #dispatcher: number;
  readonly #functions: ((state: number) => number)[] = [];
  /** The address at which C functions store the length of a string. */
  readonly #length: number;
  #memory: Buffer;

  /**
   * Runs the Lua source `program` with the argument `given`. The program must return a function, which `call`
   * then invokes. `corrections` adjust standard functions, by names such as `string.sub`.
   */
  constructor(program: string, given: LuaValue, corrections: Readonly<Record<string, Correction>>) {
    const env = this.#imports();
    const c = new WebAssembly.Instance<CApi>(loadInterpreter(), {
      env,
      wasi_snapshot_preview1: env,
    }).exports;
    this.#c = c;
    this.#memory = Buffer.from(c.memory.buffer);
    startBudget(c[counterName]);
    c.emscripten_stack_init();
    c.__wasm_call_ctors();
    const m = { f: (state: number) => this.#dispatch(state) };
    const { f } = new WebAssembly.Instance<{ f: CFunction }>(new WebAssembly.Module(adapter), { m })
      .exports;
    this.#dispatcher = c.__indirect_function_table.grow(1, f);
    this.#length = c.malloc(4);
    this.#state = c.luaL_newstate();
    c.luaL_openlibs(this.#state);
    for (const [name, correction] of Object.entries(corrections)) this.#correct(name, correction);
    c.luaL_loadbuffer(
      this.#state,
      this.#allocate(program),
      program.length,
      this.#allocate('=dsys\0'),
    );
    this.#callTop([given]);
  }

  /**
   * Calls the program's function, and passes its results to `convert`. Both run on one budget. If this
   * throws, the machine must not be used again.
   */
  call<Result>(args: readonly LuaValue[], convert: (results: LuaValue[]) => Result): Result {
    const counter = this.#c[counterName];
    startBudget(counter);
    try {
      this.#c.lua_pushvalue(this.#state, 1);
      this.#callTop(args);
      const results = this.#valuesFrom(this.#state, 2);
      this.#c.lua_settop(this.#state, 1);
      return convert(results);
    } catch (cause) {
      if (counter.value < 0) throw tooManyInstructions();
      throw cause instanceof RangeError || cause instanceof WebAssembly.RuntimeError
        ? tooLarge()
        : cause;
    }
  }

  #callTop(args: readonly LuaValue[]): void {
    for (const value of args) this.#push(this.#state, value);
    if (this.#c.lua_pcall(this.#state, args.length, allResults, 0) !== 0)
      throw stopped(`failed (${this.#valuesFrom(this.#state, 1).at(-1)})`);
  }

  #imports(): object {
    const known: Readonly<Record<string, (...args: [number, number, number]) => unknown>> = {
      environ_sizes_get: (count, bytes) => {
        for (const at of [count, bytes]) this.#memory.writeUInt32LE(0, at);
        return 0;
      },
      environ_get: () => 0,
      emscripten_memcpy_js: (to, from, bytes) => {
        spend(costs.byte * bytes);
        this.#memory.copyWithin(to, from, from + bytes);
      },
      emscripten_resize_heap: (bytes) => this.#grow(bytes >>> 0),
      _emscripten_throw_longjmp: () => {
        spend(costs.error);
        throw longJump;
      },
      invoke_vii: (pointer, first, second) => {
        const stack = this.#c.stackSave();
        try {
          this.#c.__indirect_function_table.get(pointer)(first, second);
        } catch (cause) {
          if (cause !== longJump) throw cause;
          this.#c.stackRestore(stack);
          this.#c.setThrew(1, 0);
        }
      },
    };
    const refuse = () => {
      throw stopped('tried to use the operating system');
    };
    return new Proxy(known, { get: (_, name: string) => known[name] ?? refuse });
  }

  #grow(bytes: number): boolean {
    if (bytes > memoryBytesMax) throw tooLarge();
    const wanted = Math.min(2 * bytes, memoryBytesMax);
    this.#c.memory.grow(Math.ceil((wanted - this.#memory.length) / pageBytes));
    this.#memory = Buffer.from(this.#c.memory.buffer);
    return true;
  }

  /** `state`: the coroutine that calls. */
  #dispatch(state: number): number {
    const c = this.#c;
    spend(costs.call);
    try {
      return this.#functions[c.lua_tonumber(state, firstUpvalue)]?.(state) ?? 0;
    } catch (cause) {
      if (!(cause instanceof LuaError)) throw cause;
      c.lua_settop(state, 0);
      c.luaL_where(state, 1);
      this.#push(state, cause.value);
      if (typeof cause.value === 'string') c.lua_concat(state, 2);
      return c.lua_error(state);
    }
  }

  #pushResults(state: number, results: readonly LuaValue[]): number {
    this.#c.lua_settop(state, 0);
    for (const result of results) this.#push(state, result);
    return results.length;
  }

  #pushFunction(state: number, run: (state: number) => number): void {
    this.#c.lua_pushnumber(state, this.#functions.push(run) - 1);
    this.#c.lua_pushcclosure(state, this.#dispatcher, 1);
  }

  /**
   * Installs a correction as a C function. With a wrapper in Lua, errors would name the wrapper's line
   * instead of the script's.
   */
  #correct(path: string, correction: Correction): void {
    const c = this.#c;
    const [library = 0, name = 0] = path.split('.').map((word) => this.#allocate(`${word}\0`));
    c.lua_getfield(this.#state, globals, library);
    c.lua_getfield(this.#state, 1, name);
    const original = c.__indirect_function_table.get(c.lua_tocfunction(this.#state, 2));
    this.#pushFunction(this.#state, (state) => {
      const results = correction(this.#openStack(state));
      return results === null ? original(state) : this.#pushResults(state, results);
    });
    c.lua_setfield(this.#state, 1, name);
    c.lua_settop(this.#state, 0);
  }

  #openStack(state: number): Stack {
    const c = this.#c;
    const count = c.lua_gettop(state);
    return {
      count,
      number: (at) =>
        at < count && c.lua_isnumber(state, at + 1) ? c.lua_tonumber(state, at + 1) : null,
      text: (at) =>
        at < count && c.lua_isstring(state, at + 1) ? this.#readString(state, at + 1) : null,
      set: (at, value) => {
        this.#push(state, value);
        c.lua_replace(state, at + 1);
      },
    };
  }

  #readString(state: number, index: number): string {
    const pointer = this.#c.lua_tolstring(state, index, this.#length);
    const length = this.#memory.readUInt32LE(this.#length);
    spend(costs.byte * length);
    return this.#memory.toString('latin1', pointer, pointer + length);
  }

  #allocate(text: string): number {
    const pointer = this.#c.malloc(text.length);
    this.#memory.write(text, pointer, 'latin1');
    return pointer;
  }

  #push(state: number, value: LuaValue): void {
    const c = this.#c;
    spendOn(value);
    if (!c.lua_checkstack(state, 1)) throw tooLarge();
    if (typeof value === 'string') {
      const pointer = this.#allocate(value);
      c.lua_pushlstring(state, pointer, value.length);
      c.free(pointer);
    } else if (typeof value === 'number') c.lua_pushnumber(state, value);
    else if (typeof value === 'boolean') c.lua_pushboolean(state, Number(value));
    else if (typeof value === 'function')
      this.#pushFunction(state, (caller) =>
        this.#pushResults(caller, value(this.#valuesFrom(caller, 1))),
      );
    else if (value instanceof Map) {
      c.lua_createtable(state, 0, 0);
      for (const [key, field] of value) {
        this.#push(state, key);
        this.#push(state, field);
        c.lua_rawset(state, -3);
      }
    } else if (value === jsonNull) c.lua_pushlightuserdata(state, 0);
    else c.lua_pushnil(state);
  }

  /** Copies the values on the stack from index `first` on. Each table is copied once, so cycles are safe. */
  #valuesFrom(state: number, first: number): LuaValue[] {
    const c = this.#c;
    const tables = new Map<number, LuaTable>();
    let bytes = 0;
    const stringAt = (index: number): string => {
      bytes += c.lua_objlen(state, index);
      if (bytes > copiedBytesMax) throw tooLarge();
      return this.#readString(state, index);
    };
    const tableAt = (index: number): LuaTable => {
      const table: LuaTable = new Map();
      tables.set(c.lua_topointer(state, index), table);
      if (!c.lua_checkstack(state, 2)) throw tooLarge();
      c.lua_pushnil(state);
      for (const key = c.lua_gettop(state); c.lua_next(state, index); c.lua_settop(state, key))
        table.set(valueAt(key), valueAt(key + 1));
      return table;
    };
    const valueAt = (index: number): LuaValue => {
      spend(costs.value);
      const type = typeNames[c.lua_type(state, index)] ?? 'nil';
      if (type === 'string') return stringAt(index);
      if (type === 'number') return c.lua_tonumber(state, index);
      if (type === 'table') return tables.get(c.lua_topointer(state, index)) ?? tableAt(index);
      if (type === 'boolean') return c.lua_toboolean(state, index) !== 0;
      if (type === 'lightuserdata') return jsonNull;
      return type === 'nil' ? null : { type };
    };
    return Array.from({ length: c.lua_gettop(state) - first + 1 }, (_, at) => valueAt(first + at));
  }
}

function tooLarge(): Aborted {
  return stopped('needed too much memory');
}
