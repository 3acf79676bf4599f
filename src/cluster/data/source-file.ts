// Reads a file as the source of a copy: a snapshot, JSON, or a table. All of it is validated, whatever the
// prefix selects.

import { advice, argumentError, DsysError } from '../../foundation/errors.ts';
import { notText, plainPieces, textPieces, wholeLines } from '../../foundation/input/text-file.ts';
import type { Pages } from '../../foundation/pages.ts';
import { type MovedEntry, nameOf } from './entry.ts';
import { badLine, inPages } from './entry-lines.ts';
import { type FileOptions, formatOfName } from './formats.ts';
import { readJson } from './json-file.ts';
import { type DataWarning, Remarks } from './remarks.ts';
import { expectUnique } from './repeated-keys.ts';
import {
  isHeaderLine,
  readEntries,
  readHeader,
  readValidEntries,
  savedWarnings,
} from './snapshot-file.ts';
import { exportSaved, isLargeCollection, isUserKey } from './user-entries.ts';

export interface SourceFile {
  readonly kind: 'snapshot' | 'file';
  readonly consistent?: boolean | undefined;
  readonly warnings: readonly DataWarning[];
}

type Reader = (path: string, options: FileOptions, remarks: Remarks) => Pages<MovedEntry>;

/** Passes the entries with the prefix to `save`, which must discard them if their iteration throws. */
export async function readSourceFile(
  path: string,
  options: FileOptions & { readonly prefix: string },
  save: (pages: Pages<MovedEntry>) => Promise<void>,
): Promise<SourceFile> {
  if (isSnapshotFile(path, options)) {
    const header = await readHeader(path);
    await save(exportSaved([readValidEntries(path, header), readEntries(path)], options.prefix));
    return { kind: 'snapshot', consistent: header.consistent, warnings: savedWarnings(header) };
  }
  const remarks = new Remarks();
  await save(readOwnFile(path, options, remarks));
  return { kind: 'file', warnings: remarks.warnings };
}

/** A snapshot can have any name. */
export function isSnapshotFile(path: string, { encoding, format, name }: FileOptions): boolean {
  try {
    const start = readStart(path, encoding);
    if (/^\{"format":\d+,"cluster":/.test(start)) return true;
    // An editor may have reformatted the header, but a map or a row may have the field "format" too.
    return format !== 'json' && isHeaderLine(start) && /"(savedAt|keys)"/.test(start);
  } catch (cause) {
    throw inFile(name ?? path, cause);
  }
}

/** The first line that is not blank, or its beginning if it is long. */
function readStart(path: string, encoding: string | undefined): string {
  if (/\.(xls[xm]?|ods|numbers)$/i.test(path))
    throw argumentError('this is a spreadsheet', 'save it as CSV');
  for (const piece of plainPieces(path, encoding)) {
    const [start] = /\S[^\n]*/.exec(piece) ?? [];
    if (start !== undefined) return start.trimEnd();
  }
  return '';
}

async function* readOwnFile(
  path: string,
  options: FileOptions & { readonly prefix: string },
  remarks: Remarks,
): Pages<MovedEntry> {
  const isSelected = (entry: MovedEntry): boolean => {
    checkOwnKey(entry);
    if (!isLargeCollection(entry)) return entry.key.startsWith(options.prefix);
    // `dsys scan` prints the value of a large Redis collection, but not its other parts.
    remarks.add('collections', nameOf(entry));
    return false;
  };
  try {
    const read = await findReader(path, options, remarks);
    const readAgain = () => read(path, options, new Remarks());
    for await (const page of expectUnique(read(path, options, remarks), readAgain))
      yield page.filter(isSelected);
  } catch (cause) {
    throw inFile(options.name ?? path, cause);
  }
}

/** The flag decides, or else the extension, or else the first characters. */
async function findReader(path: string, options: FileOptions, remarks: Remarks): Promise<Reader> {
  const start = readStart(path, options.encoding);
  const looksLikeJson = /^($|\{|\[\s*(\{|\]?$))/.test(start);
  const format = options.format ?? formatOfName(path) ?? (looksLikeJson ? 'jsonl' : 'csv');
  if (start === '') {
    // In these formats, even an export without keys has a header or brackets.
    if (['csv', 'tsv', 'json', 'consul'].includes(format))
      throw argumentError('the file is empty', 'write a key and a value on each line');
    remarks.add('empty', 'the input is empty');
  }
  if (['csv', 'tsv', 'postgres'].includes(format))
    return (await import('./table-file.ts')).readTable;
  if (options.header !== undefined && start !== '')
    throw argumentError(
      `--[no-]header describes a table, but the format is ${format}`,
      'leave it out, or add --format csv',
    );
  const mayBeText = format === 'etcd' && formatOfName(path) === undefined;
  const read = mayBeText && !/^($|[[{\s]+("|$))/.test(start) ? readEtcdText : readJson;
  return (...args) => inPages(read(...args));
}

/** Without `-w json`, `etcdctl get` prints each key and each value on a line, and escapes nothing. */
function* readEtcdText(path: string, { encoding }: FileOptions, remarks: Remarks) {
  let line = 0;
  let key = '';
  for (const piece of wholeLines(textPieces(path, encoding), path)) {
    for (const text of piece.replace(/\r?\n$/, '').split(/\r?\n/))
      if (++line % 2 === 1) key = text;
      else yield { line: line - 1, key, value: Buffer.from(text) };
  }
  if (line % 2 === 1)
    throw badLine(
      line,
      'is a key without a value, or a value has a line break',
      'export with etcdctl get -w json',
    );
  remarks.add('etcd-text', `${line} lines`);
}

function checkOwnKey({ key, line = 0 }: MovedEntry): void {
  if (key === '') throw badLine(line, 'has no key', 'add the key, or delete the line');
  if (isUserKey(key)) return;
  // Such a key would be stored, but no command would ever show it.
  const why = `has the key ${nameOf({ key })}, which is reserved for the Redis gateway`;
  throw badLine(line, why, 'change or remove this key');
}

function inFile(file: string, cause: unknown): unknown {
  if (!(cause instanceof DsysError)) return cause;
  const { encoding } = cause.details;
  // The errors of the decoder already name the file, but by its path, which for stdin is a temporary one.
  const { message } = typeof encoding === 'string' ? notText(file, encoding) : cause;
  const or = encoding ? ', or name its encoding, such as --encoding windows-1252' : '';
  return cause.with({
    message: 'file' in cause.details ? message : `${file}: ${message}`,
    hint: advice`${cause.advice}${or}; nothing was written`,
    details: { ...cause.details, file },
  });
}
