// Writes entries as CSV, TSV or JSON, so that source-file.ts reads them back unchanged. They go to a
// temporary file first. So a table has only the columns that it needs, and if the source fails, a pipe gets
// nothing.

import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { argumentError, usageError } from '../../foundation/errors.ts';
import type { Pages } from '../../foundation/pages.ts';
import { LineFile } from '../processes/line-file.ts';
import type { WaitProgress } from '../wait-until.ts';
import { hasExpired, type MovedEntry, nameOf } from './entry.ts';
import { readLines } from './entry-lines.ts';
import { FileDraft, pieceBytes, readPieces } from './file-draft.ts';
import { type ExportFormat, exportFormats, type Format, formatOfName } from './formats.ts';
import { jsonFields } from './json-fields.ts';
import { type DataWarning, Remarks } from './remarks.ts';
import { noteStreamed } from './streaming-heap.ts';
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
  print(piece: string | Uint8Array): Promise<void>;
}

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

export class ExportDraft extends FileDraft {
  #remarks = new Remarks();
  #keys = 0;
  readonly #file: ExportFile;
  readonly #exporting: Exporting;
  /** Null for JSON. */
  readonly #separator: string | null;
  readonly #columns = new Set<string>();
  /** Each of its lines is a JSON object with the fields or cells of one entry. */
  readonly #records = join(this.directory.path, 'records');

  constructor(file: ExportFile, exporting: Exporting) {
    super(file.path === '-' || exporting.dryRun ? join(tmpdir(), 'dsys-export') : file.path);
    this.#file = file;
    this.#exporting = exporting;
    this.#separator = { csv: ',', tsv: '\t', json: null, jsonl: null }[file.format];
  }

  get result(): Exported {
    return { keys: this.#keys, warnings: this.#remarks.warnings };
  }

  /** Replaces any earlier entries. */
  async write(pages: Pages<MovedEntry>): Promise<void> {
    this.#keys = 0;
    this.#remarks = new Remarks();
    this.#columns.clear();
    const comma = this.#file.format === 'json' ? ',' : '';
    const file = new LineFile(this.#records);
    // A record is written when the next one has come, because the last one gets no comma.
    let last: string | undefined;
    try {
      for await (const page of pages) {
        noteStreamed(page);
        for (const entry of page.filter((each) => this.#admit(each))) {
          if (last !== undefined) file.write(last + comma);
          last = JSON.stringify(this.#toRecord(entry));
          this.#keys += 1;
        }
        this.#exporting.progress.begin(`reading the keys: ${this.#keys}`);
      }
      if (last !== undefined) file.write(last);
    } finally {
      file.close();
    }
  }

  async finish(): Promise<void> {
    if (this.#exporting.dryRun) return;
    if (this.#file.path !== '-') return this.publish(this.#pieces());
    for await (const piece of this.#pieces()) await this.#exporting.print(piece);
  }

  #admit(entry: MovedEntry): boolean {
    if (!isUserKey(entry.key)) return false;
    const loss = hasExpired(entry) ? 'expired' : isLargeCollection(entry) && 'collections';
    if (loss) this.#remarks.add(loss, nameOf(entry));
    return !loss;
  }

  #toRecord(entry: MovedEntry): object {
    if (this.#separator === null) return { key: entry.key, ...jsonFields(entry) };
    if (entry.siblings) this.#remarks.add('table-siblings', nameOf(entry));
    const cells = toCells(entry);
    for (const column of extraColumns) if (cells[column] !== '') this.#columns.add(column);
    return cells;
  }

  async *#pieces(): AsyncGenerator<string | Buffer> {
    if (this.#separator !== null) return yield* this.#rows(this.#separator);
    const isArray = this.#file.format === 'json';
    if (isArray) yield '[\n';
    yield* readPieces(this.#records);
    if (isArray) yield ']\n';
  }

  *#rows(separator: string): Generator<string> {
    const extra = extraColumns.filter((column) => this.#columns.has(column));
    let piece = `${['key', 'value', ...extra].join(separator)}\n`;
    for (const { text } of readLines(this.#records)) {
      piece += `${formatRow(JSON.parse(text), extra, separator)}\n`;
      if (piece.length < pieceBytes) continue;
      yield piece;
      piece = '';
    }
    yield piece;
  }
}
