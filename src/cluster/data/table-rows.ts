// Splits a CSV or TSV file into rows. table-file.ts decides what they mean.

import { on } from 'node:events';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { pipeline, Readable } from 'node:stream';
import { Worker } from 'node:worker_threads';
import { CsvError, type Options, parse } from 'csv-parse';
import { limits } from '../../core/model/limits.ts';
import { DsysError } from '../../foundation/errors.ts';
import { lineAt } from '../../foundation/input/lines.ts';
import { textPieces } from '../../foundation/input/text-file.ts';
import { packageRoot } from '../../foundation/package.ts';
import type { Pages } from '../../foundation/pages.ts';
import { yieldToEventLoop } from '../wait-until.ts';
import { badLine } from './entry-lines.ts';
import type { FileOptions } from './formats.ts';

export interface Row {
  /** The line on which the row begins. */
  readonly line: number;
  readonly cells: readonly string[];
  /** The row as it is written, with its quotes. */
  readonly raw: string;
}

type TextOptions = Pick<FileOptions, 'encoding' | 'format'>;

/** Excel takes the separator from such a first line. */
export const separatorLine = /^\uFEFF?"?sep=(.)"?\s*$/i;
export const quoteHint = 'put the whole cell in quotes, and write each quote inside it twice';
/** A smaller file is parsed before a thread would have started. */
const threadBytesMin = 2 << 20;
const pagesAhead = 8;

/** Like `readRows`. A large file is parsed by a thread, while the caller checks the earlier rows. */
export async function* readAllRows(
  path: string,
  { encoding, format }: TextOptions,
  dialect: Options,
): Pages<Row> {
  const workerData: Parameters<typeof readRows> = [path, { encoding, format }, dialect];
  if (statSync(path).size < threadBytesMin) return yield* readRows(...workerData);
  const program = join(packageRoot(), 'dist/lib/cluster/data/table-thread.js');
  const resourceLimits = { maxYoungGenerationSizeMb: 6 };
  await using thread = new Worker(program, { workerData, execArgv: [], resourceLimits });
  for (let page = 0; page < pagesAhead; page++) thread.postMessage('next');
  for await (const [reply] of on(thread, 'message')) {
    if (reply === undefined) return;
    if (typeof reply !== 'string') throw new DsysError(reply);
    thread.postMessage('next');
    yield JSON.parse(reply);
  }
}

/** The rows that are not empty. */
export async function* readRows(
  path: string,
  { encoding, format }: TextOptions,
  dialect: Options,
): Pages<Row> {
  let next = 1;
  // The parser's own count of lines is too high after a CRLF in quotes.
  const numbered = ({ record: cells, raw }: { record: string[]; raw: string }): Row | null => {
    const line = next;
    next += cells.reduce((lines, cell) => lines + lineAt(cell, cell.length) - 1, 1);
    const isEnd = format === 'postgres' && raw.trim() === '\\.';
    const isSkipped = isEnd || cells.every(isBlank) || (line === 1 && separatorLine.test(raw));
    return isSkipped ? null : { line, cells, raw };
  };
  const parser = parse({
    ...dialect,
    ...(format === 'postgres' && { quote: false }),
    record_delimiter: ['\r\n', '\n', '\r'],
    relax_column_count: true,
    // Scripts write values such as {"name":"Alice"} without quotes around them.
    relax_quotes: true,
    max_record_size: 4 * limits.valueBytesMax,
    raw: true,
    on_record: numbered as never,
  });
  // An error of either stream ends the loop below.
  pipeline(Readable.from(readPieces(path, encoding), { highWaterMark: 1 }), parser, () => {});
  try {
    for await (const first of parser) {
      const rows: Row[] = [first];
      while (parser.readableLength > 0) rows.push(parser.read());
      yield rows;
    }
  } catch (cause) {
    if (!(cause instanceof CsvError)) throw cause;
    const why = cause.code === 'CSV_MAX_RECORD_SIZE' ? 'is longer than 4 MiB, or has' : 'has';
    throw badLine(next, `${why} a quote that is never closed`, quoteHint);
  }
}

async function* readPieces(path: string, encoding: string | undefined): AsyncGenerator<string> {
  for (const piece of textPieces(path, encoding)) {
    yield piece;
    await yieldToEventLoop();
  }
}

export function isBlank(cell: string): boolean {
  return cell.trim() === '';
}
