// Decodes the text files that users give to dsys. UTF-8 and UTF-16 are read, with or without a byte order
// mark. Anything else is rejected with the number of the line. No character is ever replaced by U+FFFD,
// which would make different words equal.

import { isUtf8 } from 'node:buffer';
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { DsysError } from '../errors.ts';
import { findStrayInSyntax, strayHint } from './characters.ts';
import { findFence, lineAt, plainText, withLineFeeds, withoutFences } from './plain-text.ts';

/** A part of a file, for the errors about it. */
interface Place {
  readonly file: string;
  readonly linesBefore: number;
}

/**
 * Decodes a file and cleans it with `plainText`. `file` is only used in errors. Throws `invalid-argument`.
 */
export function decodeText(content: Uint8Array, file: string): string {
  const bytes = Buffer.from(content.buffer, content.byteOffset, content.length);
  return plainText(decode(bytes, encodingOf(bytes), { file, linesBefore: 0 }));
}

function decode(bytes: Buffer, encoding: string, place: Place): string {
  if (encoding === 'UTF-32') throw unreadable(place, 1, 'is UTF-32 text or binary data');
  if (encoding === 'UTF-16LE' || encoding === 'UTF-16BE')
    return decodeUtf16(bytes, encoding, place);
  if (encoding !== 'UTF-8') return decodeLegacy(bytes, encoding, place);
  if (!isUtf8(bytes)) throw notUtf8(bytes, place);
  return bytes.toString();
}

/**
 * Detects the encoding from the byte order mark, or else from the zero bytes of the first character (as in
 * YAML 1.2, section 5.2).
 */
function encodingOf(bytes: Buffer): 'UTF-8' | 'UTF-16LE' | 'UTF-16BE' | 'UTF-32' {
  const start = bytes.toString('hex', 0, 4);
  if (/^(0000|(fffe|..00)0000)/.test(start)) return 'UTF-32';
  if (/^(fffe|..00)/.test(start)) return 'UTF-16LE';
  return /^(feff|00..)/.test(start) ? 'UTF-16BE' : 'UTF-8';
}

function decodeUtf16(bytes: Buffer, encoding: 'UTF-16LE' | 'UTF-16BE', place: Place): string {
  const units = bytes.subarray(0, bytes.length - (bytes.length % 2));
  const text = (encoding === 'UTF-16BE' ? Buffer.from(units).swap16() : units).toString('utf16le');
  const unpaired = text.search(/\p{Surrogate}/u);
  if (unpaired < 0 && units.length === bytes.length) return text;
  const line = lineAt(text, unpaired < 0 ? text.length : unpaired);
  throw unreadable(place, line, `is not ${encoding} text, although the file begins as such`);
}

function decodeLegacy(bytes: Buffer, encoding: string, place: Place): string {
  // Without `stream`, some versions of Node.js decode Windows-1252 as Latin-1, which has no euro sign.
  const decoder = new TextDecoder(encoding);
  const text = decoder.decode(bytes, { stream: true }) + decoder.decode();
  const replaced = text.indexOf('\uFFFD');
  if (replaced < 0) return text;
  throw unreadable(place, lineAt(text, replaced), `is not ${encoding} text`);
}

function notUtf8(bytes: Buffer, place: Place): DsysError {
  // Latin-1 has one character for each byte.
  const lines = withLineFeeds(bytes.toString('latin1')).split('\n');
  const line = lines.findIndex((each) => !isUtf8(Buffer.from(each, 'latin1'))) + 1;
  const guess = bytes.includes(0) ? 'binary' : 'in Windows-1252 or another legacy encoding';
  return unreadable(place, line, `is not UTF-8 text; the file may be ${guess}`);
}

function unreadable({ file, linesBefore }: Place, lineInPart: number, why: string): DsysError {
  const line = linesBefore + lineInPart;
  return new DsysError({
    code: 'invalid-argument',
    message: `${file}: line ${line} ${why}`,
    hint: 'save the file as UTF-8',
    details: { file, line },
  });
}

/**
 * Throws `invalid-argument` for an invisible character or curly quote. The error of JSON.parse would not
 * name it.
 */
export function refuseStrayInJson(text: string, file: string): void {
  const stray = findStrayInSyntax(text);
  if (stray === null) return;
  const line = lineAt(text, stray.index);
  const message = `${file}: line ${line} contains ${stray.name}`;
  throw new DsysError({
    code: 'invalid-argument',
    message,
    hint: strayHint,
    details: { file, line },
  });
}

/** Small enough for V8 to allocate each piece in the young generation, where it is cheap to collect. */
const pieceBytes = 64 << 10;
/** A line must fit into a string, and the longest string has a little less than twice this length. */
const lineBytesMax = 256 << 20;

/**
 * Reads a long UTF-8 file of JSON lines in pieces of whole lines. The result can be iterated several times.
 * Returns null for all other files, pipes and unreadable paths, which go through `decodeText`.
 */
export function jsonLinePieces(path: string): Iterable<string> | null {
  return isLongJson(path) ? { [Symbol.iterator]: () => plainPieces(path) } : null;
}

function isLongJson(path: string): boolean {
  try {
    const file = statSync(path);
    if (!file.isFile() || file.size <= pieceBytes) return false;
    return /^\uFEFF?\{"/.test(startOf(path).toString());
  } catch {
    return false;
  }
}

interface Cuts {
  /** Lets a piece of a long line end at a comma, because a whole JSON file may be one line. */
  readonly atCommas?: boolean;
}

/** Like `textPieces`, but cleans the text as `plainText` does. */
export function* plainPieces(
  path: string,
  legacyEncoding?: string,
  cuts: Cuts = {},
): Generator<string> {
  let fence: RegExp | null | undefined;
  for (const piece of textPieces(path, legacyEncoding, cuts)) {
    const text = withLineFeeds(piece);
    if (fence === undefined) fence = findFence(text);
    yield withoutFences(text, fence);
  }
}

/**
 * Reads a regular file in pieces of whole lines, and removes only its byte order mark. `legacyEncoding`
 * applies unless the first bytes show that the file is Unicode.
 */
export function* textPieces(
  path: string,
  legacyEncoding = 'UTF-8',
  cuts: Cuts = {},
): Generator<string> {
  const start = startOf(path);
  const found = encodingOf(start);
  const hasMark = start.toString().startsWith('\uFEFF');
  const encoding = found === 'UTF-8' && !hasMark ? legacyEncoding : found;
  let linesBefore = 0;
  let isFirst = true;
  for (const bytes of bytePieces(path, found, cuts)) {
    const text = decode(bytes, encoding, { file: path, linesBefore });
    yield isFirst ? text.replace(/^\uFEFF/, '') : text;
    isFirst = false;
    linesBefore += lineAt(text, text.length) - 1;
  }
}

/** Enough bytes to recognize the encoding and the first two characters. */
function startOf(path: string): Buffer {
  const file = openSync(path, 'r');
  try {
    const bytes = Buffer.alloc(5);
    return bytes.subarray(0, readSync(file, bytes));
  } finally {
    closeSync(file);
  }
}

/** Yields pieces that end with a line or with the file. They all reuse one buffer. */
function* bytePieces(path: string, encoding: string, { atCommas }: Cuts): Generator<Buffer> {
  const file = openSync(path, 'r');
  try {
    let buffer = Buffer.allocUnsafe(pieceBytes);
    for (let position = 0; ; ) {
      const read = readSync(file, buffer, { position });
      if (read === 0) return;
      let end = read < buffer.length ? read : endOfLast(0x0a, buffer, encoding);
      if (end === 0 && atCommas) end = endOfLast(0x2c, buffer, encoding);
      if (end > 0) yield buffer.subarray(0, end);
      else if (buffer.length < lineBytesMax) buffer = Buffer.allocUnsafe(2 * buffer.length);
      else throw lineTooLong(path);
      position += end;
    }
  } finally {
    closeSync(file);
  }
}

/** The end of the last `mark` or CR, or 0. A CR at the very end does not count, because an LF may follow. */
function endOfLast(mark: number, bytes: Buffer, encoding: string): number {
  const width = encoding.startsWith('UTF-16') ? 2 : 1;
  for (let end = bytes.length; end > 0; end -= width) {
    const at = end - width;
    const unit = encoding === 'UTF-16BE' ? bytes.readUInt16BE(at) : bytes.readUIntLE(at, width);
    if (unit === mark || (unit === 0x0d && end < bytes.length)) return end;
  }
  return 0;
}

function lineTooLong(file: string): DsysError {
  return new DsysError({
    code: 'invalid-argument',
    message: `${file} has a line of more than ${lineBytesMax >> 20} MiB`,
    hint: 'write one record on each line',
    details: { file },
  });
}
