// Decodes the text files that users give to dsys. UTF-8 and UTF-16 are read, with or without a byte order
// mark. Anything else is rejected with the number of the line. No character is ever replaced by U+FFFD,
// which would make different words equal.

import { isUtf8 } from 'node:buffer';
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { DsysError } from '../errors.ts';
import { findStrayInSyntax, strayHint } from './characters.ts';
import { lineAt, plainText, withLineFeeds } from './plain-text.ts';

/**
 * Decodes a file and cleans it with `plainText`. `file` is only used in errors. Throws `invalid-argument`.
 */
export function decodeText(content: Uint8Array, file: string): string {
  const bytes = Buffer.from(content.buffer, content.byteOffset, content.length);
  const encoding = encodingOf(bytes);
  if (encoding === 'UTF-32') throw unreadable(file, 1, 'is UTF-32 text or binary data');
  if (encoding !== 'UTF-8') return plainText(decodeUtf16(bytes, encoding, file));
  if (!isUtf8(bytes)) throw notUtf8(bytes, file, 0);
  return plainText(bytes.toString());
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

function decodeUtf16(bytes: Buffer, encoding: 'UTF-16LE' | 'UTF-16BE', file: string): string {
  const units = bytes.subarray(0, bytes.length - (bytes.length % 2));
  const text = (encoding === 'UTF-16BE' ? Buffer.from(units).swap16() : units).toString('utf16le');
  const unpaired = text.search(/\p{Surrogate}/u);
  if (unpaired < 0 && units.length === bytes.length) return text;
  const line = lineAt(text, unpaired < 0 ? text.length : unpaired);
  throw unreadable(file, line, `is not ${encoding} text, although the file begins as such`);
}

function notUtf8(bytes: Buffer, file: string, linesBefore: number): DsysError {
  // Latin-1 has one character for each byte.
  const lines = withLineFeeds(bytes.toString('latin1')).split('\n');
  const line = lines.findIndex((each) => !isUtf8(Buffer.from(each, 'latin1'))) + 1;
  const guess = bytes.includes(0) ? 'binary' : 'in Windows-1252 or another legacy encoding';
  return unreadable(file, linesBefore + line, `is not UTF-8 text; the file may be ${guess}`);
}

function unreadable(file: string, line: number, why: string): DsysError {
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

/**
 * Reads a long UTF-8 file of JSON lines in pieces of whole lines. The result can be iterated several times.
 * Returns null for all other files, pipes and unreadable paths, which go through `decodeText`.
 */
export function jsonLinePieces(path: string): Iterable<string> | null {
  return isLongJson(path) ? { [Symbol.iterator]: () => textPieces(path) } : null;
}

function isLongJson(path: string): boolean {
  try {
    const file = statSync(path);
    if (!file.isFile() || file.size <= pieceBytes) return false;
    const [first] = bytePieces(path);
    return /^\uFEFF?\{"/.test(first?.toString('utf8', 0, 5) ?? '');
  } catch {
    return false;
  }
}

function* textPieces(path: string): Generator<string> {
  let count = 0;
  for (const bytes of bytePieces(path)) {
    if (!isUtf8(bytes)) throw notUtf8(bytes, path, linesInPieces(path, count));
    const text = bytes.toString();
    yield count++ === 0 ? plainText(text) : withLineFeeds(text);
  }
}

/**
 * Counts the lines in the first `count` pieces of the file, for the line number in an error. It reads the
 * file again, so that reading a valid file need not count lines.
 */
function linesInPieces(path: string, count: number): number {
  let lines = 0;
  let left = count;
  for (const bytes of bytePieces(path)) {
    if (left-- === 0) break;
    lines += lineAt(bytes.toString('latin1'), bytes.length) - 1;
  }
  return lines;
}

/** Yields pieces that end at a line feed or at the end of the file. They all reuse one buffer. */
function* bytePieces(path: string): Generator<Buffer> {
  const file = openSync(path, 'r');
  try {
    let buffer = Buffer.allocUnsafe(pieceBytes);
    for (let position = 0; ; ) {
      const read = readSync(file, buffer, { position });
      if (read === 0) return;
      const end = read < buffer.length ? read : buffer.lastIndexOf('\n') + 1;
      if (end === 0) buffer = Buffer.allocUnsafe(2 * buffer.length);
      else yield buffer.subarray(0, end);
      position += end;
    }
  } finally {
    closeSync(file);
  }
}
