// Writes entries as CSV, TSV or JSON, so that source-file.ts reads them back unchanged. They go to a
// temporary file first. So a table has only the columns that it needs, and if the source fails, a pipe gets
// nothing.

import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { argumentError, usageError } from '../../foundation/errors.ts';
import { LineFile } from '../processes/line-file.ts';
import type { WaitProgress } from '../wait-until.ts';
import { hasExpired, type MovedEntry, nameOf } from './entry.ts';
import { readLines } from './entry-lines.ts';
import { FileDraft } from './file-draft.ts';
import { type ExportFormat, exportFormats, type Format, formatOfName } from './formats.ts';
import { jsonFields } from './json-fields.ts';
import { type DataWarning, Remarks } from './remarks.ts';
import { extraColumns, formatRow, toCells } from './table-cells.ts';
import { isLargeCollection, isUserKey } from './user-entries.ts';

interface ExportFile {
  /** `-` is stdout. */
  readonly path: string;
  readonly format: ExportFormat;
}

export interface Exporting {
  readonly dryRun: boolean;
  readonly progress: WaitProgress;
  /** Writes to stdout, and resolves when that can take more. */
  print(text: string): Promise<void>;
}

const pieceChars = 64 << 10;

/** Checks the destination, so that a mistake is found before the source is read. */
export function expectExportFile(path: string, named: Format | undefined): ExportFile {
  if (path !== '-') expectWritable(path);
  const wanted = named ?? (path === '-' ? 'jsonl' : formatOfName(path));
  const format = exportFormats.find((each) => each === wanted);
  if (format !== undefined) return { path, format };
  throw usageError(
    named ? `the format ${named} can only be read` : `the name ${path} does not specify a format`,
    'name a .csv, .tsv, .json or .jsonl file, or select one of these with --format',
  );
}

function expectWritable(path: string): void {
  if (path.endsWith('/') || !existsSync(`${dirname(path)}/`))
    throw argumentError(`cannot write ${path}`, 'name a file in a directory that exists');
  const exists = existsSync(path);
  // The rename would replace a device or a pipe, or the file to which the shell has redirected a stream.
  if (exists && (!statSync(path).isFile() || /^\/dev\/(std|fd\/)/.test(path)))
    throw argumentError(`${path} is not a regular file`, 'name a file, or - for stdout');
  accessSync(exists ? path : dirname(path), constants.W_OK);
}

interface Exported {
  readonly keys: number;
  readonly warnings: readonly DataWarning[];
}

/** Nothing is written if `approve` rejects. */
export async function exportToFile(
  entries: AsyncIterable<MovedEntry>,
  { path, format }: ExportFile,
  { dryRun, progress, print }: Exporting,
  approve: (result: Exported) => Promise<void>,
) {
  const draft = new FileDraft(path === '-' || dryRun ? join(tmpdir(), 'dsys-export') : path);
  try {
    const records = new Records(join(draft.directory.path, 'records'), format);
    await records.collect(entries, progress);
    const result = { keys: records.keys, warnings: records.remarks.warnings };
    await approve(result);
    if (dryRun) return result;
    if (path === '-') for await (const piece of records.pieces()) await print(piece);
    else await draft.publish(records.pieces());
    return result;
  } finally {
    await draft.directory.remove();
  }
}

/** The temporary file. Each of its lines is a JSON object with the fields or cells of one entry. */
class Records {
  readonly remarks = new Remarks();
  keys = 0;
  readonly #path: string;
  readonly #isArray: boolean;
  /** Null for JSON. */
  readonly #separator: string | null;
  readonly #columns = new Set<string>();

  constructor(path: string, format: ExportFormat) {
    this.#path = path;
    this.#isArray = format === 'json';
    this.#separator = { csv: ',', tsv: '\t', json: null, jsonl: null }[format];
  }

  async collect(entries: AsyncIterable<MovedEntry>, progress: WaitProgress): Promise<void> {
    const file = new LineFile(this.#path);
    try {
      for await (const entry of entries) {
        if (!isUserKey(entry.key)) continue;
        if (hasExpired(entry)) this.remarks.add('expired', nameOf(entry));
        else if (isLargeCollection(entry)) this.remarks.add('collections', nameOf(entry));
        else {
          file.write(JSON.stringify(this.#toRecord(entry)));
          if (++this.keys % 1000 === 0) progress.begin(`reading the keys: ${this.keys}`);
        }
      }
    } finally {
      file.close();
    }
  }

  #toRecord(entry: MovedEntry): object {
    if (this.#separator === null) return { key: entry.key, ...jsonFields(entry) };
    if (entry.siblings) this.remarks.add('table-siblings', nameOf(entry));
    const cells = toCells(entry);
    for (const column of extraColumns) if (cells[column] !== '') this.#columns.add(column);
    return cells;
  }

  async *pieces(): AsyncGenerator<string> {
    const separator = this.#separator;
    const extra = extraColumns.filter((column) => this.#columns.has(column));
    let piece = this.#isArray ? '[\n' : '';
    if (separator) piece = `${['key', 'value', ...extra].join(separator)}\n`;
    for await (const { line, text } of readLines(this.#path)) {
      piece += separator ? formatRow(JSON.parse(text), extra, separator) : text;
      piece += this.#isArray && line < this.keys ? ',\n' : '\n';
      if (piece.length < pieceChars) continue;
      yield piece;
      piece = '';
    }
    yield this.#isArray ? `${piece}]\n` : piece;
  }
}
