// The library `cjson`. JSON.parse does not fit, because strings are bytes here, and keys keep their order.

import { bytesOf } from '../../foundation/wire/key-pattern.ts';
import { formatDouble } from '../numbers.ts';
import { spendOn } from './budget.ts';
import { doublePattern, intMax, readDouble } from './c-numbers.ts';
import { type Arguments, libraryOf, luaDigits, textOf, typeNameOf } from './conversions.ts';
import { jsonNull, LuaError, type LuaTable, type LuaValue } from './machine.ts';

const usualSettings = {
  encode_max_depth: 1000,
  decode_max_depth: 1000,
  encode_number_precision: luaDigits,
  encode_invalid_numbers: false,
  encode_keep_buffer: true,
};
type Settings = typeof usualSettings;

export function jsonLibrary(): LuaTable {
  const settings = { ...usualSettings };
  const setter = (name: keyof Settings) => (args: Arguments) => {
    const [given = null] = args.values;
    const isSwitch = typeof settings[name] === 'boolean';
    if (given !== null)
      Object.assign(settings, {
        [name]: isSwitch ? given === true || given === 'on' : readSetting(args, name),
      });
    return [settings[name]];
  };
  const only = (args: Arguments) =>
    args.values.length === 1 ? args : args.refuse(0, 'expected 1 argument');
  return libraryOf({
    ...Object.fromEntries(
      Object.keys(settings).map((name) => [name, setter(name as keyof Settings)]),
    ),
    encode: (args) => [encode(only(args).values[0] ?? null, settings, 1)],
    decode: (args) => [new Decoder(only(args).text(0), settings.decode_max_depth).document()],
  }).set('null', jsonNull);
}

function readSetting(args: Arguments, name: keyof Settings): number {
  const max = name === 'encode_number_precision' ? luaDigits : intMax;
  const number = args.int(0);
  return number >= 1 && number <= max
    ? number
    : args.refuse(0, `expected integer between 1 and ${max}`);
}

function cannotEncode(value: LuaValue, why: string): never {
  throw new LuaError(`Cannot serialise ${typeNameOf(value)}: ${why}`);
}

function encode(value: LuaValue, settings: Settings, depth: number): string {
  spendOn(value);
  if (value === null || value === jsonNull) return 'null';
  if (typeof value === 'boolean') return String(value);
  if (typeof value === 'string')
    return JSON.stringify(value).replaceAll('/', '\\/').replaceAll('\x7f', '\\u007f');
  if (typeof value === 'number') {
    if (!Number.isFinite(value) && !settings.encode_invalid_numbers)
      cannotEncode(value, 'must not be NaN or Inf');
    return formatDouble(value, settings.encode_number_precision);
  }
  if (!(value instanceof Map)) cannotEncode(value, 'type not supported');
  if (depth > settings.encode_max_depth)
    throw new LuaError(`Cannot serialise, excessive nesting (${depth})`);
  const inner = (each: LuaValue = null) => encode(each, settings, depth + 1);
  const length = arrayLengthOf(value);
  if (length > 0) return `[${Array.from({ length }, (_, at) => inner(value.get(at + 1)))}]`;
  const nameOf = (key: LuaValue) =>
    typeof key === 'number'
      ? inner(key)
      : (textOf(key) ?? cannotEncode(key, 'table key must be a number or string'));
  return `{${[...value].map(([key, field]) => `${inner(nameOf(key))}:${inner(field)}`)}}`;
}

/** The length of the table as an array. 0 or less means that it is encoded as an object. */
function arrayLengthOf(table: LuaTable): number {
  let length = 0;
  for (const key of table.keys()) {
    if (typeof key !== 'number' || Math.floor(key) !== key || key < 1) return 0;
    // Imitate Redis, where the length is a C `int` that overflows for large keys. So a table with millisecond
    // timestamps as keys is encoded as an object.
    if (key > length) length = key > intMax ? -1 : key;
  }
  return length > Math.max(10, 2 * table.size)
    ? cannotEncode(table, 'excessively sparse array')
    : length;
}

interface Token {
  /** The name of the token in error messages. */
  readonly name: string;
  readonly value?: LuaValue;
}

const fixedTokens: Readonly<Record<string, Token>> = {
  '{': { name: 'T_OBJ_BEGIN' },
  '}': { name: 'T_OBJ_END' },
  '[': { name: 'T_ARR_BEGIN' },
  ']': { name: 'T_ARR_END' },
  ':': { name: 'T_COLON' },
  ',': { name: 'T_COMMA' },
  '': { name: 'T_END' },
  true: { name: 'T_BOOLEAN', value: true },
  false: { name: 'T_BOOLEAN', value: false },
  null: { name: 'T_NULL', value: jsonNull },
};
const tokenStart = /([ \t\r\n]*)([{}[\]:,"]|true|false|null)?/y;
const numberToken = new RegExp(`(?!\\.)${doublePattern}`, 'iy');
const stringPart = /[^"\\]+|\\["\\/bfnrt]|(?:\\u[\da-fA-F]{4})+/y;

class Decoder {
  readonly #text: string;
  readonly #depthMax: number;
  #token: Token = { name: '' };
  /** The start and end of the current token. */
  #start = 0;
  #end = 0;

  constructor(text: string, depthMax: number) {
    this.#text = text;
    this.#depthMax = depthMax;
    this.#advance();
  }

  document(): LuaValue {
    const value = this.#value(1);
    return this.#take('') ? value : this.#expected('the end');
  }

  #value(depth: number): LuaValue {
    const { value } = this.#token;
    const at = this.#end;
    if (value !== undefined) {
      this.#advance();
      return value;
    }
    const isObject = this.#take('{');
    if (!isObject && !this.#take('[')) this.#expected('value');
    if (depth > this.#depthMax)
      throw new LuaError(`Found too many nested data structures (${depth}) at character ${at}`);
    const table: LuaTable = new Map();
    const end = isObject ? '}' : ']';
    if (this.#take(end)) return table;
    do table.set(isObject ? this.#name() : table.size + 1, this.#value(depth + 1));
    while (this.#take(','));
    return this.#take(end)
      ? table
      : this.#expected(`comma or ${isObject ? 'object' : 'array'} end`);
  }

  #name(): string {
    const { value } = this.#token;
    if (typeof value !== 'string') return this.#expected('object key string');
    this.#advance();
    return this.#take(':') ? value : this.#expected('colon');
  }

  #take(text: string): boolean {
    const isNext = this.#token === fixedTokens[text];
    if (isNext) this.#advance();
    return isNext;
  }

  #advance(): void {
    tokenStart.lastIndex = this.#end;
    const [, space = '', fixed] = tokenStart.exec(this.#text) ?? [];
    this.#start = this.#end + space.length;
    numberToken.lastIndex = this.#start;
    const text = fixed ?? numberToken.exec(this.#text)?.[0] ?? '';
    this.#end = this.#start + text.length;
    if (text === '"') this.#token = this.#string();
    else if (text === '' && this.#end < this.#text.length)
      this.#token = {
        name: /[+-]/.test(this.#text.charAt(this.#end)) ? 'invalid number' : 'invalid token',
      };
    else this.#token = fixedTokens[text] ?? { name: 'T_NUMBER', value: readDouble(text) };
  }

  #string(): Token {
    let value = '';
    while (this.#text[this.#end] !== '"') {
      stringPart.lastIndex = this.#end;
      const [part] = stringPart.exec(this.#text) ?? [];
      if (part === undefined) {
        this.#start = this.#end;
        return {
          name: this.#end < this.#text.length ? 'invalid escape code' : 'unexpected end of string',
        };
      }
      value += part.startsWith('\\') ? bytesOf(JSON.parse(`"${part}"`)) : part;
      this.#end += part.length;
    }
    this.#end += 1;
    return { name: 'T_STRING', value };
  }

  #expected(what: string): never {
    throw new LuaError(
      `Expected ${what} but found ${this.#token.name} at character ${this.#start + 1}`,
    );
  }
}
