// Patches `luaO_str2d`, with which Lua converts a string to a number, so that it gives the results of glibc.
// The C library of WebAssembly differs in two cases:
//
// - If `strtod` stops at an x, Lua tries `strtoul`, which here reads `0x` as zero. With glibc that second
//   attempt always fails, so it is removed.
// - `strtod` drops the sign of `-nan`. The code that restores it takes the place of the second attempt.

import { assert } from '../../core/model/assert.ts';

// The locals are 0: the text, 1: the address of the result, 2: a character, 3: the end of the number, and
// 8: the result. Both versions leave the character after the number on the stack.

const original = [
  '2003 2d0000 2202 4120 72 41f800 46 047f', // If the character at the end is x or X,
  '2001 2000 2005 4110 108504 b8 390300', //    store the result of `strtoul`.
  '2004 28020c 2203 2d0000 05 2002 0b', //      Load the character at the end.
];

const patched = [
  '0340 2000 2d0000 2202 2000 4101 6a 2100', // Take the next character of the text,
  '4121 49 0d00 0b', //                         as long as it is white space.
  '2002 412d 46 0440', //                       If it is a minus,
  '2001 2008 99 9a 390300 0b', //               store the result with a negative sign.
  '01 2003 2d0000', //                          Pad by one byte, and load the character at the end.
];

const assemble = (lines: readonly string[]) =>
  Buffer.from(lines.join('').replaceAll(' ', ''), 'hex');

export function withGlibcConversion(module: Uint8Array): Uint8Array {
  const bytes = Buffer.from(module);
  const before = assemble(original);
  const after = assemble(patched);
  const at = bytes.indexOf(before);
  assert(at >= 0 && after.length === before.length, 'the patch fits the pinned version of Lua');
  after.copy(bytes, at);
  return bytes;
}
