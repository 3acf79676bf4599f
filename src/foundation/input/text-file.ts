// Decodes the text files that users give to dsys. Invalid bytes are refused, because U+FFFD in their place
// would make different words equal.

import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { DsysError } from '../errors.ts';
import { findStrayInSyntax, strayHint } from './characters.ts';
import { lineAt, withLineFeeds } from './lines.ts';

const byteOrderMarks = new Map([
  ['efbb', 'utf-8'],
  ['fffe', 'utf-16le'],
  ['feff', 'utf-16be'],
]);

/** Returns the text with LF line endings. `file` is only used in errors. Throws `invalid-argument`. */
export function decodeText(bytes: Uint8Array, file: string): string {
  return withLineFeeds([...decode([bytes], file)].join(''));
}

/** A byte order mark overrides `named`. */
export function encodingOf(bytes: Uint8Array, named = 'utf-8'): string {
  return byteOrderMarks.get(Buffer.from(bytes.subarray(0, 2)).toString('hex')) ?? named;
}

function* decode(chunks: Iterable<Uint8Array>, file: string, named = 'utf-8'): Generator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  try {
    for (const bytes of chunks) {
      const isFirst = decoder === undefined;
      decoder ??= new TextDecoder(encodingOf(bytes, named), { fatal: true });
      const text = decoder.decode(bytes, { stream: true });
      // UTF-16 without a byte order mark can be valid UTF-8, with a NUL beside each letter.
      if (isFirst && text.slice(0, 2).includes('\0')) throw notText(file, decoder.encoding);
      yield text;
    }
    decoder?.decode();
  } catch (cause) {
    const isInvalid = (cause as NodeJS.ErrnoException).code === 'ERR_ENCODING_INVALID_ENCODED_DATA';
    throw isInvalid ? notText(file, decoder?.encoding ?? named) : cause;
  }
}

export function notText(file: string, encoding: string): DsysError {
  return new DsysError({
    code: 'invalid-argument',
    message: `${file} is not ${encoding.toUpperCase()} text`,
    hint: 'save the file as UTF-8',
    details: { file, encoding },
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
const lineLengthMax = 256 << 20;

/**
 * Reads a long file of JSON lines in pieces of whole lines. The result can be iterated several times.
 * Returns null for all other files, pipes and unreadable paths, which go through `decodeText`.
 */
export function jsonLinePieces(path: string): Iterable<string> | null {
  return isLongJson(path) ? { [Symbol.iterator]: () => wholeLines(plainPieces(path), path) } : null;
}

function isLongJson(path: string): boolean {
  try {
    const file = statSync(path);
    if (!file.isFile() || file.size <= pieceBytes) return false;
    const [start = ''] = textPieces(path);
    return start.startsWith('{"');
  } catch {
    return false;
  }
}

/** Like `textPieces`, with LF line endings. */
export function* plainPieces(path: string, encoding?: string): Generator<string> {
  for (const piece of textPieces(path, encoding)) yield withLineFeeds(piece);
}

/** Reads a regular file in pieces, which may end anywhere but between a CR and its LF. */
export function* textPieces(path: string, encoding?: string): Generator<string> {
  let rest = '';
  for (const decoded of decode(bytePieces(path), path, encoding)) {
    const text = rest + decoded;
    rest = text.endsWith('\r') ? '\r' : '';
    yield text.slice(0, text.length - rest.length);
  }
  if (rest !== '') yield rest;
}

/** Cuts the pieces anew, so that each ends with an LF or with the file. */
export function* wholeLines(pieces: Iterable<string>, file: string): Generator<string> {
  let rest = '';
  for (const piece of pieces) {
    const end = piece.lastIndexOf('\n') + 1;
    if (end > 0) yield rest + piece.slice(0, end);
    rest = end > 0 ? piece.slice(end) : rest + piece;
    if (rest.length > lineLengthMax) throw lineTooLong(file);
  }
  if (rest !== '') yield rest;
}

/** All pieces reuse one buffer. */
function* bytePieces(path: string): Generator<Buffer> {
  const file = openSync(path, 'r');
  try {
    const buffer = Buffer.allocUnsafe(pieceBytes);
    for (let read = readSync(file, buffer); read > 0; read = readSync(file, buffer))
      yield buffer.subarray(0, read);
  } finally {
    closeSync(file);
  }
}

function lineTooLong(file: string): DsysError {
  return new DsysError({
    code: 'invalid-argument',
    message: `${file} has a line of more than ${lineLengthMax >> 20} MiB`,
    hint: 'write one record on each line',
    details: { file },
  });
}
