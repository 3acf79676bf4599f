// Adds a counter to a WebAssembly module: each round of each loop subtracts 1 from an exported global, and
// traps if that makes it negative. Lua's interpreter is a loop with one round for each instruction. Unlike a
// hook of Lua, the counter also stops the loops in C code, such as pattern matching.

import { assert } from '../../core/model/assert.ts';
import { appended, editSections, encodeInteger, Reader, sections, sized } from './wasm-format.ts';

/** The name of the exported global. */
export const counterName = 'instructionsLeft';

const op = {
  unreachable: 0x00,
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  branchTable: 0x0e,
  globalGet: 0x23,
  globalSet: 0x24,
  constant: 0x41,
  float32: 0x43,
  float64: 0x44,
  lessThan: 0x48,
  subtract: 0x6b,
};
const int32 = 0x7f;
const noResult = 0x40;
const mutable = 1;
const exportOfGlobal = 3;

/** The ranges of opcodes in WebAssembly 1.0 with sign extension, and how many integers follow each. */
const operandCounts: readonly (readonly [first: number, last: number, count: number])[] = [
  [0x00, 0x01, 0],
  [0x02, 0x04, 1],
  [0x05, 0x05, 0],
  [0x0b, 0x0b, 0],
  [0x0c, 0x0d, 1],
  [0x0f, 0x0f, 0],
  [0x10, 0x10, 1],
  [0x11, 0x11, 2],
  [0x1a, 0x1b, 0],
  [0x20, 0x24, 1],
  [0x28, 0x3e, 2],
  [0x3f, 0x42, 1],
  [0x45, 0xc4, 0],
];
const operandCountOf = new Map(
  operandCounts.flatMap(([first, last, count]) =>
    Array.from({ length: last - first + 1 }, (_, at) => [first + at, count]),
  ),
);

/** The module must define globals and import none, as the output of Emscripten does. */
export function withLoopCounter(module: Uint8Array): Uint8Array {
  let counter: readonly number[] = [];
  return editSections(module, (id, content) => {
    if (id === sections.global) {
      counter = encodeInteger(new Reader(content).integer());
      return appended(content, [int32, mutable, op.constant, 0, op.end]);
    }
    if (id === sections.export)
      return appended(content, [...sized(Buffer.from(counterName)), exportOfGlobal, ...counter]);
    return id === sections.code ? countInFunctions(content, counter) : content;
  });
}

function countInFunctions(section: Uint8Array, counter: readonly number[]): Uint8Array {
  const count = Uint8Array.from([
    ...[op.globalGet, ...counter, op.constant, 1, op.subtract, op.globalSet, ...counter],
    ...[op.globalGet, ...counter, op.constant, 0, op.lessThan],
    ...[op.if, noResult, op.unreachable, op.end],
  ]);
  const reader = new Reader(section);
  const bodies = Array.from({ length: reader.integer() }, () =>
    sized(insertInLoops(reader.take(reader.integer()), count)),
  );
  return Buffer.concat([Uint8Array.from(encodeInteger(bodies.length)), ...bodies]);
}

/** Inserts `code` at the start of each loop of a function. */
function insertInLoops(body: Uint8Array, code: Uint8Array): Uint8Array {
  const reader = new Reader(body);
  // Skip the local variables, which are pairs of a count and a type.
  reader.skipIntegers(2 * reader.integer());
  const parts: Uint8Array[] = [];
  let copied = 0;
  while (!reader.isAtEnd) {
    if (readInstruction(reader) !== op.loop) continue;
    parts.push(body.subarray(copied, reader.at), code);
    copied = reader.at;
  }
  return Buffer.concat([...parts, body.subarray(copied)]);
}

/** Reads an instruction with its operands, and returns its opcode. */
function readInstruction(reader: Reader): number {
  const opcode = reader.byte();
  if (opcode === op.branchTable) reader.skipIntegers(reader.integer() + 1);
  else if (opcode === op.float32) reader.take(4);
  else if (opcode === op.float64) reader.take(8);
  else {
    const count = operandCountOf.get(opcode);
    assert(count !== undefined, 'the module has only instructions of WebAssembly 1.0');
    reader.skipIntegers(count);
  }
  return opcode;
}
