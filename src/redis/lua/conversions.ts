// How replies look in Lua, how the result of a script looks to its client, and how libraries read their
// arguments (redis.io/docs/latest/develop/programmability/lua-api).

import { doubleReply, formatDouble, parseDouble } from '../numbers.ts';
import { inProtocol, type Protocol, type Reply } from '../resp.ts';
import { spendOn } from './budget.ts';
import { castToInt, castToLong, readDouble } from './c-numbers.ts';
import { itemsOf, LuaError, type LuaTable, type LuaValue, listOf, tableOf } from './machine.ts';

/** `protocol`: what the script has chosen with `redis.setresp`. */
export function toLua(given: Reply, protocol: Protocol): LuaValue {
  const reply = inProtocol(given, protocol);
  const inner = (each: Reply) => toLua(each, protocol);
  if (reply === null) return protocol === 3 ? null : false;
  if (typeof reply !== 'object') return typeof reply === 'bigint' ? Number(reply) : reply;
  if ('length' in reply) return listOf(reply.map(inner));
  if ('status' in reply) return tableOf({ ok: reply.status });
  if ('error' in reply) return tableOf({ err: reply.error });
  if ('double' in reply) return tableOf({ double: parseDouble(reply.double) });
  if ('pairs' in reply)
    return tableOf({ map: new Map(reply.pairs.map(([key, value]) => [inner(key), inner(value)])) });
  if ('set' in reply)
    return tableOf({ set: new Map(reply.set.map((each) => [inner(each), true])) });
  if ('verbatim' in reply)
    return tableOf({ verbatim_string: tableOf({ string: reply.verbatim, format: reply.format }) });
  return false;
}

const depthMax = 1000;

export function fromLua(value: LuaValue, protocol: Protocol, depth = 0): Reply {
  spendOn(value);
  if (typeof value === 'string') return value;
  if (typeof value === 'number') return castToLong(value);
  if (typeof value === 'boolean' && protocol === 3) return value;
  if (!(value instanceof Map)) return value === true ? 1 : null;
  if (depth > depthMax) return { error: 'ERR reached lua stack limit' };
  return fromTable(value, (each) => fromLua(each, protocol, depth + 1));
}

const specialFields = ['err', 'ok', 'double', 'big_number', 'verbatim_string', 'map', 'set'];

function fromTable(table: LuaTable, inner: (value: LuaValue) => Reply): Reply {
  const [error, status, double, bigNumber, text, map, set] = specialFields.map((name) =>
    table.get(name),
  );
  if (typeof error === 'string') return { error };
  if (typeof status === 'string') return { status };
  if (typeof double === 'number') return doubleReply(double);
  if (typeof bigNumber === 'string') return { bigNumber: bigNumber.replace(/[\r\n]/g, ' ') };
  const [format, verbatim] = text instanceof Map ? [text.get('format'), text.get('string')] : [];
  if (typeof format === 'string' && typeof verbatim === 'string')
    return { verbatim, format: format.padEnd(3).slice(0, 3) };
  if (map instanceof Map)
    return { pairs: [...map].map(([key, value]) => [inner(key), inner(value)]) };
  return set instanceof Map ? { set: [...set.keys()].map(inner) } : itemsOf(table).map(inner);
}

export const luaDigits = 14;

/** Lua takes a number wherever it wants a string. */
export function textOf(value: LuaValue | undefined): string | null {
  if (typeof value === 'number') return formatDouble(value, luaDigits);
  return typeof value === 'string' ? value : null;
}

/** Lua also takes a string wherever it wants a number. */
export function numberOf(value: LuaValue | undefined): number | null {
  if (typeof value === 'string') return readDouble(value);
  return typeof value === 'number' ? value : null;
}

export function typeNameOf(value: LuaValue | undefined): string {
  if (value === undefined) return 'no value';
  if (value instanceof Map) return 'table';
  return typeof value === 'object' ? (value?.type ?? 'nil') : typeof value;
}

/** The arguments of a function of a library. */
export class Arguments {
  readonly values: readonly LuaValue[];
  readonly #name: string;

  constructor(name: string, values: readonly LuaValue[]) {
    this.#name = name;
    this.values = values;
  }

  text(at: number): string {
    const value = this.values[at];
    return textOf(value) ?? this.refuse(at, `string expected, got ${typeNameOf(value)}`);
  }

  number(at: number, usual?: number): number {
    const number = numberOf(this.values[at] ?? usual);
    return number ?? this.refuse(at, `number expected, got ${typeNameOf(this.values[at])}`);
  }

  /** An argument that is a `long` in C. */
  long(at: number, usual?: number): number {
    return Number(castToLong(this.number(at, usual)));
  }

  /** An argument that is an `int` in C. */
  int(at: number, usual?: number): number {
    return castToInt(this.number(at, usual));
  }

  refuse(at: number, why: string): never {
    throw new LuaError(`bad argument #${at + 1} to '${this.#name}' (${why})`);
  }
}

export function libraryOf(
  functions: Readonly<Record<string, (args: Arguments) => LuaValue[]>>,
): LuaTable {
  return new Map(
    Object.entries(functions).map(([name, run]) => [
      name,
      (values: LuaValue[]) => run(new Arguments(name, values)),
    ]),
  );
}
