// Opens a file as the source of a copy: a snapshot, JSON lines, or a table. The whole file is validated
// first, so that a bad line is found before anything is written.

import { advice, argumentError, DsysError } from '../../foundation/errors.ts';
import { isInternal } from '../../redis/storage/effect-log.ts';
import { exportSaved } from '../../redis/storage/export.ts';
import { type MovedEntry, nameOf } from './entry.ts';
import { badLine, parseOwnEntry, readLines } from './entry-lines.ts';
import { type DataWarning, Remarks } from './remarks.ts';
import { visitUnique } from './repeated-keys.ts';
import { isHeaderLine, readEntries, rescueWarnings, validateSnapshot } from './snapshot-file.ts';
import type { TableOptions } from './table-file.ts';

export interface SourceFile {
  readonly kind: 'snapshot' | 'file';
  readonly warnings: readonly DataWarning[];
  /** The entries whose keys have the prefix. Each call reads the file again. */
  read(prefix: string): AsyncIterable<MovedEntry>;
}

export async function openSourceFile(
  path: string,
  options: TableOptions = {},
): Promise<SourceFile> {
  const format = await findFormat(path, options).catch((cause: unknown) => {
    throw inFile(path, cause);
  });
  if (format === 'snapshot') {
    const warnings = rescueWarnings(await validateSnapshot(path, { isCopy: true }));
    const read = (prefix: string) => exportSaved(() => readEntries(path), prefix);
    return { kind: 'snapshot', warnings, read };
  }
  const readAll = format === 'table' ? (await import('./table-file.ts')).readTable : readJsonLines;
  const remarks = new Remarks();
  let readings = 0;
  // Only the first reading counts the remarks.
  const entries = () => readAll(path, options, readings++ === 0 ? remarks : new Remarks());
  await visitUnique(entries, checkOwnKey).catch((cause: unknown) => {
    throw inFile(path, cause);
  });
  async function* read(prefix: string): AsyncGenerator<MovedEntry> {
    for await (const entry of entries()) if (entry.key.startsWith(prefix)) yield entry;
  }
  return { kind: 'file', warnings: remarks.warnings, read };
}

/** A snapshot can have any name. For other files the extension decides, or else the first character. */
async function findFormat(path: string, { encoding }: TableOptions) {
  if (/\.(xls[xm]?|ods|numbers)$/i.test(path))
    throw argumentError('this is a spreadsheet', 'save it as CSV');
  for await (const { text } of readLines(path, encoding)) {
    if (isHeaderLine(text)) return 'snapshot';
    if (/\.(csv|tsv|tab)$/i.test(path)) return 'table';
    return /\.(nd)?jsonl?$/i.test(path) || /^(\{|\[\s*(\{|$))/.test(text) ? 'json-lines' : 'table';
  }
  throw argumentError('the file is empty', 'write a key and a value on each line');
}

async function* readJsonLines(path: string, { encoding }: TableOptions, remarks: Remarks) {
  const example = 'write one object on each line, such as {"key":"user:1","value":"Alice"}';
  try {
    for await (const line of readLines(path, encoding)) yield parseOwnEntry(line, remarks);
  } catch (cause) {
    throw cause instanceof DsysError && cause.hint === '' ? cause.with({ hint: example }) : cause;
  }
}

function checkOwnKey({ key, line = 0 }: MovedEntry): void {
  if (key === '') throw badLine(line, 'has no key', 'add the key, or delete the line');
  if (!isInternal(key)) return;
  // Such a key would be stored, but no command would ever show it.
  const why = `has the key ${nameOf({ key })}, which is reserved for the Redis gateway`;
  throw badLine(line, why, 'change or remove this key');
}

function inFile(file: string, cause: unknown): unknown {
  if (!(cause instanceof DsysError)) return cause;
  // The errors of the decoder already name the file.
  const isEncoding = 'file' in cause.details;
  const legacy = isEncoding && 'line' in cause.details;
  const or = legacy ? ', or name its encoding, such as --encoding windows-1252' : '';
  return cause.with({
    message: isEncoding ? cause.message : `${file}: ${cause.message}`,
    hint: advice`${cause.advice}${or}; nothing was written`,
    details: { ...cause.details, file },
  });
}
