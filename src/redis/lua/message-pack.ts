// The library `cmsgpack`. A general MessagePack package does not fit: it would read strings as UTF-8, and
// choose other encodings for numbers than Redis does.

import { type NumberKind, numberFromBytes, numberToBytes } from './binary.ts';
import { spendOn } from './budget.ts';
import { castToInt } from './c-numbers.ts';
import { type Arguments, libraryOf } from './conversions.ts';
import { itemsOf, LuaError, type LuaTable, type LuaValue } from './machine.ts';

type Kind = NumberKind | 'string' | 'array' | 'map';

/** The formats whose tag byte is followed by a number or length of `size` bytes, shortest first. */
const longForms: readonly (readonly [tag: number, Kind, size: number])[] = [
  [0xca, 'float', 4],
  [0xcb, 'float', 8],
  [0xcc, 'unsigned', 1],
  [0xcd, 'unsigned', 2],
  [0xce, 'unsigned', 4],
  [0xcf, 'unsigned', 8],
  [0xd0, 'signed', 1],
  [0xd1, 'signed', 2],
  [0xd2, 'signed', 4],
  [0xd3, 'signed', 8],
  [0xd9, 'string', 1],
  [0xda, 'string', 2],
  [0xdb, 'string', 4],
  [0xdc, 'array', 2],
  [0xdd, 'array', 4],
  [0xde, 'map', 2],
  [0xdf, 'map', 4],
];

/** The formats that store a small number or length in the tag byte itself. */
const shortForms: readonly (readonly [zero: number, Kind, min: number, max: number])[] = [
  [0x00, 'unsigned', 0, 127],
  [0x80, 'map', 0, 15],
  [0x90, 'array', 0, 15],
  [0xa0, 'string', 0, 31],
  [0x100, 'signed', -32, -1],
];

const nil = '\xc0';
const no = '\xc2';
const yes = '\xc3';
/** Deeper tables become nil. */
const depthMax = 16;

const numberKindOf = (kind: Kind): NumberKind =>
  kind === 'float' || kind === 'signed' ? kind : 'unsigned';

function headOf(kind: Kind, number: number): string {
  for (const [zero, each, min, max] of shortForms)
    if (each === kind && number >= min && number <= max) return String.fromCharCode(zero + number);
  for (const [tag, each, size] of longForms) {
    if (each !== kind) continue;
    const bytes = numberToBytes(number, numberKindOf(kind), size);
    if (size === 8 || numberFromBytes(bytes, numberKindOf(kind)) === number)
      return String.fromCharCode(tag) + bytes;
  }
  throw new RangeError(`no ${kind} has the length ${number}`);
}

function encode(value: LuaValue, depth: number): string {
  spendOn(value);
  if (typeof value === 'boolean') return value ? yes : no;
  if (typeof value === 'string') return headOf('string', value.length) + value;
  if (typeof value === 'number') {
    if (!Number.isInteger(value) || value >= 2 ** 63 || value < -(2 ** 63))
      return headOf('float', value);
    return headOf(value < 0 ? 'signed' : 'unsigned', value);
  }
  if (!(value instanceof Map) || depth === depthMax) return nil;
  const items = itemsOf(value);
  if (items.length === value.size) return headOf('array', value.size) + encodeAll(items, depth + 1);
  return headOf('map', value.size) + encodeAll([...value].flat(), depth + 1);
}

function encodeAll(values: readonly LuaValue[], depth: number): string {
  return values.map((value) => encode(value, depth)).join('');
}

class Decoder {
  readonly #data: string;
  at: number;

  constructor(data: string, at: number) {
    this.#data = data;
    this.at = at;
  }

  value(): LuaValue {
    const first = this.#take(1);
    if (first === nil) return null;
    if (first === no || first === yes) return first === yes;
    const [kind, number] = this.#head(first.charCodeAt(0));
    if (kind === 'string') return this.#take(number);
    if (kind !== 'array' && kind !== 'map') return number;
    const table: LuaTable = new Map();
    for (let index = 1; index <= number; index++)
      table.set(kind === 'map' ? this.value() : index, this.value());
    return table;
  }

  #head(first: number): [Kind, number] {
    for (const [zero, kind, min, max] of shortForms)
      if (first >= zero + min && first <= zero + max) return [kind, first - zero];
    for (const [tag, kind, size] of longForms) {
      if (tag !== first) continue;
      // Redis passes an unsigned integer of 64 bits to Lua as a signed one.
      const readAs = kind === 'unsigned' && size === 8 ? 'signed' : numberKindOf(kind);
      return [kind, numberFromBytes(this.#take(size), readAs)];
    }
    throw new LuaError('Bad data format in input.');
  }

  #take(length: number): string {
    this.at += length;
    if (this.at > this.#data.length) throw new LuaError('Missing bytes in input.');
    return this.#data.slice(this.at - length, this.at);
  }
}

/** Returns the offset of the next value (-1 if there is none), followed by the decoded values. */
function decode(args: Arguments, limit: number, offset: number): LuaValue[] {
  const data = args.text(0);
  // Redis prints the length of the data instead of the limit in this message, and so do we.
  if (offset < 0 || limit < 0)
    throw new LuaError(
      `Invalid request to unpack with offset of ${castToInt(offset)} and limit of ${data.length}.`,
    );
  if (limit === 0 && offset === 0) return decode(args, Infinity, 0).slice(1);
  if (offset > data.length)
    throw new LuaError(
      `Start offset ${castToInt(offset)} greater than input length ${data.length}.`,
    );
  const decoder = new Decoder(data, offset);
  const values: LuaValue[] = [];
  while (decoder.at < data.length && values.length < limit) values.push(decoder.value());
  return [decoder.at < data.length ? decoder.at : -1, ...values];
}

export const messagePackLibrary = libraryOf({
  pack: (args) =>
    args.values.length > 0
      ? [encodeAll(args.values, 0)]
      : args.refuse(-1, 'MessagePack pack needs input.'),
  unpack: (args) => decode(args, Infinity, 0).slice(1),
  unpack_one: (args) => decode(args, 1, args.long(1, 0)),
  unpack_limit: (args) => decode(args, args.long(1), args.long(2, 0)),
});
