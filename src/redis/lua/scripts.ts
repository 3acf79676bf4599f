// The scripts and functions that clients have loaded, and the library `redis` that they call.

import { createHash } from 'node:crypto';
import { formatDouble } from '../numbers.ts';
import {
  type Protocol,
  RedisError,
  type Reply,
  redisVersion,
  replyOf,
  type Words,
} from '../resp.ts';
import { bitLibrary, structLibrary } from './binary.ts';
import { costs, spend } from './budget.ts';
import { fromLua, numberOf, textOf, toLua } from './conversions.ts';
import { jsonLibrary } from './json.ts';
import {
  itemsOf,
  LuaError,
  type LuaTable,
  type LuaValue,
  listOf,
  Machine,
  tableOf,
} from './machine.ts';
import { messagePackLibrary } from './message-pack.ts';
import { sandbox } from './sandbox.ts';
import { corrections, randomLibrary } from './standard-library.ts';

interface Code {
  readonly hash: string;
  readonly source: string;
  readonly isLibrary: boolean;
}

/** A script, whose name is its hash, or a function of a library. */
export interface Program extends Code {
  readonly name: string;
  /** undefined: a script without a `#!lua` line. */
  readonly flags: Words | undefined;
  readonly description?: string | null;
}

interface Execution {
  readonly keys: Words;
  readonly args: Words;
  /** The seed of `math.random`. */
  readonly seed: number;
  readonly execute: (words: Words) => Reply;
}

const knownFlags = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'];
/** Above this total size, the oldest scripts are forgotten. Clients send them again after NOSCRIPT. */
const sourceBytesMax = 32 << 20;
const bytesPerScript = 512;

export class Scripts {
  readonly libraries = new Map<string, { source: string; functions: readonly Program[] }>();
  readonly #scripts = new Map<string, Program>();
  #sourceBytes = 0;
  /**
   * The Lua interpreter with the compiled scripts. It is only a cache, and can be rebuilt from the sources.
   */
  #lua: { readonly machine: Machine; readonly hashes: Set<string>; bytes: number } | null = null;
  #running: { readonly execute: Execution['execute']; protocol: Protocol } | null = null;

  get count(): number {
    return this.#scripts.size;
  }

  has(hash: string): boolean {
    return this.#scripts.has(hash.toLowerCase());
  }

  scriptNamed(hash: string): Program {
    const script = this.#scripts.get(hash.toLowerCase());
    if (script === undefined) throw new RedisError('NOSCRIPT No matching script. Please use EVAL.');
    return script;
  }

  functionNamed(name: string): Program {
    for (const { functions } of this.libraries.values())
      for (const each of functions) if (each.name.toLowerCase() === name.toLowerCase()) return each;
    throw new RedisError('ERR Function not found');
  }

  flush(): void {
    this.#scripts.clear();
    this.#sourceBytes = 0;
    this.#lua = null;
  }

  load(source: string): Program {
    const hash = sha1(source);
    if (this.has(hash)) return this.scriptNamed(hash);
    const script = { name: hash, hash, source, isLibrary: false, flags: flagsOf(source) };
    this.#compile(script);
    this.#scripts.set(hash, script);
    this.#sourceBytes += sizeOf(script);
    for (const oldest of this.#scripts.values()) {
      if (this.#sourceBytes <= sourceBytesMax) break;
      this.#scripts.delete(oldest.hash);
      this.#sourceBytes -= sizeOf(oldest);
    }
    return script;
  }

  /** Loads a library of functions and returns its name. */
  loadLibrary(source: string, mayReplace: boolean): string {
    const name = /^#!lua +name=(\w+)\s/i.exec(source)?.[1];
    if (name === undefined) throw new RedisError('ERR Missing library metadata');
    if (!mayReplace && this.libraries.has(name))
      throw new RedisError(`ERR Library '${name}' already exists`);
    const code = { hash: sha1(source), source, isLibrary: true };
    const functions = itemsOf(this.#compile(code)).map((each) =>
      functionOf(code, each as LuaTable),
    );
    if (functions.length === 0) throw new RedisError('ERR No functions registered');
    const others = [...this.libraries].flatMap(([other, library]) =>
      other === name ? [] : library.functions,
    );
    const taken = new Set(others.map((each) => each.name));
    const twice = functions.find((each) => taken.has(each.name));
    if (twice !== undefined) throw new RedisError(`ERR Function ${twice.name} already exists`);
    this.libraries.set(name, { source, functions });
    return name;
  }

  /** Runs a script or function. As in Redis, the writes that it made before an error are kept. */
  run(program: Program, { keys, args, seed, execute }: Execution): Reply {
    const { hash, name } = program;
    if (!this.#lua?.hashes.has(hash)) this.#compile(program);
    const running = { execute, protocol: 2 as Protocol };
    this.#running = running;
    return this.#call(
      ['run', hash, name, listOf(keys), listOf(args), seed],
      ([succeeded, result = null, source, line]) => {
        if (succeeded) return fromLua(result, running.protocol);
        return {
          error: errorText(result) + (source ? ` script: ${name}, on ${source}:${line}.` : ''),
        };
      },
    );
  }

  #compile(code: Code): LuaValue {
    const { hash, source, isLibrary } = code;
    if (this.#lua !== null && this.#lua.bytes > sourceBytesMax) this.#lua = null;
    const [succeeded, result = null] = this.#call(
      ['compile', hash, source.replace(/^#!.*/, ''), isLibrary],
      (all) => all,
    );
    const what = isLibrary ? 'function' : 'script (new function)';
    if (!succeeded) throw new RedisError(`ERR Error compiling ${what}: ${errorText(result, '')}`);
    const lua = this.#open();
    lua.hashes.add(hash);
    lua.bytes += sizeOf(code);
    return result;
  }

  #call<Result>(args: LuaValue[], convert: (results: LuaValue[]) => Result): Result {
    try {
      return this.#open().machine.call(args, convert);
    } catch (cause) {
      this.#lua = null;
      throw cause;
    } finally {
      this.#running = null;
    }
  }

  #open() {
    if (this.#lua !== null) return this.#lua;
    const libraries = tableOf({
      redis: this.#redisLibrary(),
      math: randomLibrary(),
      cjson: jsonLibrary(),
      cmsgpack: messagePackLibrary,
      bit: bitLibrary,
      struct: structLibrary,
    });
    const machine = new Machine(sandbox, libraries, corrections);
    this.#lua = { machine, hashes: new Set(), bytes: 0 };
    return this.#lua;
  }

  #redisLibrary(): LuaTable {
    const running = () =>
      this.#running ?? fail('commands cannot be called while a library is loaded');
    const execute = (args: LuaValue[]): LuaValue => {
      const { execute, protocol } = running();
      spend(costs.command);
      return toLua(
        replyOf(() => execute(wordsOf(args))),
        protocol,
      );
    };
    return tableOf({
      ...plainFunctions,
      pcall: (args) => [execute(args)],
      call(args) {
        const result = execute(args);
        if (result instanceof Map && result.has('err')) throw new LuaError(result);
        return [result];
      },
      setresp([given]) {
        const version = Math.trunc(numberOf(given) ?? 0);
        running().protocol =
          version === 2 || version === 3 ? version : fail('RESP version must be 2 or 3.');
        return [];
      },
    });
  }
}

const wrongArguments = tableOf({ err: 'ERR wrong number or type of arguments' });
const logLevels = { LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3 };

/** The part of the library `redis` that needs no keys. */
const plainFunctions: Readonly<Record<string, LuaValue>> = {
  ...logLevels,
  REDIS_VERSION: redisVersion,
  REDIS_VERSION_NUM: redisVersion.split('.').reduce((sum, part) => sum * 256 + Number(part), 0),
  sha1hex: (args) =>
    args.length === 1 ? [sha1(textOf(args[0]) ?? '')] : fail('wrong number of arguments'),
  status_reply: ([ok]) => [typeof ok === 'string' ? tableOf({ ok }) : wrongArguments],
  error_reply([given]) {
    if (typeof given !== 'string') return [wrongArguments];
    const text = given.replace(/^-/, '');
    return [tableOf({ err: text.includes(' ') ? text : `ERR ${text}` })];
  },
  log([given, ...parts]) {
    if (parts.length === 0) fail('redis.log() requires two arguments or more.');
    const level = Math.trunc(
      numberOf(given) ?? fail('First argument must be a number (log level).'),
    );
    if (!(level >= logLevels.LOG_DEBUG && level <= logLevels.LOG_WARNING))
      fail('Invalid debug level.');
    const line = Buffer.from(parts.map(textOf).join(' '), 'latin1');
    if (level >= logLevels.LOG_NOTICE) queueMicrotask(() => console.log(`script: ${line}`));
    return [];
  },
  // Always succeeds, because the cluster always replicates all effects of a script.
  replicate_commands: () => [true],
};

function fail(message: string): never {
  throw new LuaError(tableOf({ err: `ERR ${message}` }));
}

function errorText(error: LuaValue, code = 'ERR '): string {
  return error instanceof Map
    ? (textOf(error.get('err')) ?? 'ERR unknown error')
    : code + textOf(error);
}

function wordsOf(args: readonly LuaValue[]): Words {
  if (args.length === 0)
    throw new RedisError('ERR Please specify at least one argument for this redis lib call');
  return args.map((arg) => {
    if (typeof arg === 'string') return arg;
    if (typeof arg === 'number') return formatDouble(arg);
    throw new RedisError('ERR Lua redis lib command arguments must be strings or integers');
  });
}

function sha1(text: string): string {
  return createHash('sha1').update(text, 'latin1').digest('hex');
}

function sizeOf({ source }: Code): number {
  return source.length + bytesPerScript;
}

/** Reads a first line such as `#!lua flags=no-writes`. */
function flagsOf(source: string): Words | undefined {
  if (!source.startsWith('#!')) return undefined;
  if (!source.includes('\n')) throw new RedisError('ERR Invalid script shebang');
  const [engine, ...options] = source.slice(0, source.indexOf('\n')).trim().split(/\s+/);
  if (engine !== '#!lua')
    throw new RedisError(`ERR Unexpected engine in script shebang: ${engine}`);
  const flags = options.flatMap((option) => {
    if (!option.startsWith('flags='))
      throw new RedisError(`ERR Unknown lua shebang option: ${option}`);
    return option.slice('flags='.length).split(',').filter(Boolean);
  });
  const unknown = flags.find((flag) => !knownFlags.includes(flag));
  if (unknown !== undefined)
    throw new RedisError(`ERR Unexpected flag in script shebang: ${unknown}`);
  return flags;
}

/** `registered`: the arguments of `redis.register_function`. */
function functionOf(code: Code, registered: LuaTable): Program {
  const flags = itemsOf(registered.get('flags')).map(String);
  if (!flags.every((flag) => knownFlags.includes(flag)))
    throw new RedisError('ERR Error registering functions: ERR unknown flag given');
  return {
    ...code,
    name: String(registered.get('function_name')),
    description: textOf(registered.get('description')),
    flags,
  };
}
