// Patches `luaO_str2d`, with which Lua converts a string to a number. If `strtod` stops at an x, Lua tries
// `strtoul`. With glibc that always fails, but the C library of WebAssembly reads `0x` as zero.

import { assert } from '../../core/model/assert.ts';

/** `if ((*end | 0x20) == 'x')`, and the same with a comparison to 0, which is never true. */
const before = Buffer.from('20032d0000220241207241f80046047f', 'hex');
const after = Buffer.from('20032d0000220241207241800046047f', 'hex');

export function withGlibcConversion(module: Uint8Array): Uint8Array {
  const bytes = Buffer.from(module);
  const at = bytes.indexOf(before);
  assert(at >= 0, 'the patch fits the pinned version of Lua');
  after.copy(bytes, at);
  return bytes;
}
