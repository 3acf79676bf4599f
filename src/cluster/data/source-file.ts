// Opens a file as the source of a copy: a snapshot, JSON, or a table. The whole file is validated
// first, so that a bad line is found before anything is written.

import { advice, argumentError, DsysError } from '../../foundation/errors.ts';
import { plainPieces, textPieces, wholeLines } from '../../foundation/input/text-file.ts';
import { yieldToEventLoop } from '../wait-until.ts';
import { type MovedEntry, nameOf } from './entry.ts';
import { badLine } from './entry-lines.ts';
import { type FileOptions, formatOfName } from './formats.ts';
import { readJson } from './json-file.ts';
import { type DataWarning, Remarks } from './remarks.ts';
import { visitUnique } from './repeated-keys.ts';
import { isHeaderLine, readEntries, savedWarnings, validateSnapshot } from './snapshot-file.ts';
import { exportSaved, isLargeCollection, isUserKey } from './user-entries.ts';

export interface SourceFile {
  readonly kind: 'snapshot' | 'file';
  readonly consistent?: boolean | undefined;
  readonly warnings: readonly DataWarning[];
  /** The entries whose keys have the prefix. Each call reads the file again. */
  read(prefix: string): AsyncIterable<MovedEntry>;
}

type Reader = (path: string, options: FileOptions, remarks: Remarks) => AsyncIterable<MovedEntry>;

export async function openSourceFile(path: string, options: FileOptions = {}): Promise<SourceFile> {
  if (isSnapshotFile(path, options)) {
    const header = await validateSnapshot(path, { isCopy: true });
    const read = (prefix: string) => exportSaved(() => readEntries(path), prefix);
    return {
      kind: 'snapshot',
      consistent: header.consistent,
      warnings: savedWarnings(header),
      read,
    };
  }
  return openOwnFile(path, options).catch((cause: unknown) => {
    throw inFile(options.name ?? path, cause);
  });
}

/** A snapshot can have any name. */
export function isSnapshotFile(path: string, { encoding, format }: FileOptions): boolean {
  try {
    const start = readStart(path, encoding);
    if (/^\{"format":\d+,"cluster":/.test(start)) return true;
    // An editor may have reformatted the header, but a map or a row may have the field "format" too.
    return format !== 'json' && isHeaderLine(start) && /"(savedAt|keys)"/.test(start);
  } catch (cause) {
    throw inFile(path, cause);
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

async function openOwnFile(path: string, options: FileOptions): Promise<SourceFile> {
  const remarks = new Remarks();
  const readAll = await findReader(path, options, remarks);
  let readings = 0;
  // Only the first reading counts the remarks.
  const entries = () => readAll(path, options, readings++ === 0 ? remarks : new Remarks());
  await visitUnique(entries, (entry) => {
    checkOwnKey(entry);
    // `dsys scan` prints the value of a large Redis collection, but not its other parts.
    if (isLargeCollection(entry)) remarks.add('collections', nameOf(entry));
  });
  async function* read(prefix: string): AsyncGenerator<MovedEntry> {
    for await (const entry of entries())
      if (entry.key.startsWith(prefix) && !isLargeCollection(entry)) yield entry;
  }
  return { kind: 'file', warnings: remarks.warnings, read };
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
  return mayBeText && !/^($|[[{\s]+("|$))/.test(start) ? readEtcdText : readJson;
}

/** Without `-w json`, `etcdctl get` prints each key and each value on a line, and escapes nothing. */
async function* readEtcdText(path: string, { encoding }: FileOptions, remarks: Remarks) {
  let line = 0;
  let key = '';
  for (const piece of wholeLines(textPieces(path, encoding), path)) {
    for (const text of piece.replace(/\r?\n$/, '').split(/\r?\n/))
      if (++line % 2 === 1) key = text;
      else yield { line: line - 1, key, value: Buffer.from(text) };
    await yieldToEventLoop();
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
  // The errors of the decoder already name the file.
  const namesFile = 'file' in cause.details;
  const or =
    'encoding' in cause.details ? ', or name its encoding, such as --encoding windows-1252' : '';
  return cause.with({
    message: namesFile ? cause.message : `${file}: ${cause.message}`,
    hint: advice`${cause.advice}${or}; nothing was written`,
    details: { ...cause.details, file },
  });
}
