// Reads the write-ahead log at startup. An incomplete last block comes from a crash during a write that
// was not acknowledged, and is removed. Any other damage is reported as `storage-corrupt`, with the
// file and the offset.

import { basename, dirname, join } from 'node:path';
import type { LogRecord } from '../../core/model/records.ts';
import type { DsysError } from '../../foundation/errors.ts';
import { decodeLogRecord } from '../../foundation/wire/entry.ts';
import {
  type Block,
  decodeBlock,
  decodeSegmentHeader,
  findBlock,
  recordsOf,
  segmentHeaderBytes,
} from './block.ts';
import { corrupt, type Files, messageOf } from './files.ts';
import { checkFormat } from './format.ts';
import { Segment, segmentPattern, spareName } from './wal.ts';

export interface LogScanOptions {
  readonly files: Files;
  /** The path of the wal/ directory. */
  readonly directory: string;
  readonly onWarning: (text: string) => void;
  /** Called for each segment, before its records. */
  readonly onSegment: (segment: Segment) => void;
  readonly onRecord: (record: LogRecord) => void;
}

export interface Scanned {
  /** The sequence number of the last block, or 0. */
  readonly lastSequence: number;
  /** The number of the last segment, or 0. */
  readonly lastSegment: number;
}

export async function scanLog(options: LogScanOptions): Promise<Scanned> {
  const names = await segmentNames(options);
  const scan = new LogScan(options, names.at(-1));
  for (const name of names) await scan.read(name);
  return { lastSequence: scan.lastSequence, lastSegment: scan.lastSegment };
}

async function segmentNames({ files, directory, onWarning }: LogScanOptions): Promise<string[]> {
  const names = (await files.list(directory)).sort();
  const unknown = names.filter((name) => name !== spareName && !segmentPattern.test(name));
  for (const name of unknown) onWarning(`ignoring the unknown file ${join(directory, name)}`);
  return names.filter((name) => segmentPattern.test(name));
}

interface LogPosition {
  readonly path: string;
  readonly at: number;
}

class LogScan {
  readonly #options: LogScanOptions;
  readonly #lastName: string | undefined;
  lastSequence = 0;
  lastSegment = 0;

  constructor(options: LogScanOptions, lastName: string | undefined) {
    this.#options = options;
    this.#lastName = lastName;
  }

  async read(name: string): Promise<void> {
    const path = join(this.#options.directory, name);
    const file = await this.#options.files.read(path);
    const number = this.#checkHeader(path, file);
    const segment = new Segment({ number, path, size: file.length, end: segmentHeaderBytes });
    this.#options.onSegment(segment);
    this.lastSegment = number;
    segment.end = this.#readBlocks(segment, file);
    const rest = file.subarray(segment.end);
    if (isBlank(rest)) return;
    this.#checkIncomplete(segment, file);
    await this.#removeFrom(segment, rest.length);
  }

  #checkHeader(path: string, file: Buffer): number {
    const header = decodeSegmentHeader(file);
    const number = Number.parseInt(basename(path), 10);
    if (header !== null) checkFormat(header.format, dirname(this.#options.directory), path);
    if (header === null || header.number !== number) {
      throw this.#corrupt({ path, at: 0 }, 'expected a segment header');
    }
    if (header.size !== file.length) {
      throw this.#corrupt({ path, at: file.length }, `expected a file of ${header.size} bytes`);
    }
    if (this.lastSegment !== 0 && number !== this.lastSegment + 1) {
      throw this.#corrupt({ path, at: 0 }, `segment ${this.lastSegment + 1} is missing`);
    }
    return number;
  }

  /** Returns the position after the last intact block. */
  #readBlocks({ path, number, end: first }: Segment, file: Buffer): number {
    let at = first;
    for (let block = decodeBlock(file, at); block; block = decodeBlock(file, at)) {
      const expected = this.lastSequence + 1;
      if (block.segment !== number || (this.lastSequence > 0 && block.sequence !== expected)) {
        const found = `block ${block.sequence} of segment ${block.segment}`;
        throw this.#corrupt({ path, at }, `expected block ${expected}, found ${found}`);
      }
      this.#readRecords(path, at, block);
      this.lastSequence = block.sequence;
      at = block.end;
    }
    return at;
  }

  #readRecords(path: string, at: number, block: Block): void {
    const records = recordsOf(block.body);
    if (records === null) throw this.#corrupt({ path, at }, 'expected complete records');
    for (const bytes of records) {
      let record: LogRecord;
      try {
        record = decodeLogRecord(bytes);
      } catch (cause) {
        throw this.#corrupt({ path, at }, `expected a record: ${messageOf(cause)}`, cause);
      }
      this.#options.onRecord(record);
    }
  }

  /** Only the last block of the log can be incomplete. */
  #checkIncomplete({ path, number, end }: Segment, file: Buffer): void {
    if (basename(path) !== this.#lastName) {
      throw this.#corrupt(
        { path, at: end },
        'expected an intact block, because more segments follow',
      );
    }
    const isLater = ({ segment, sequence }: Block) =>
      segment === number && sequence > this.lastSequence;
    const later = findBlock(file, end, isLater);
    if (later === null) return;
    throw this.#corrupt(
      { path, at: end },
      `expected an intact block, because another one follows at ${later}`,
    );
  }

  async #removeFrom({ path, end }: Segment, bytes: number): Promise<void> {
    const file = await this.#options.files.open(path);
    try {
      await file.write(Buffer.alloc(bytes), end);
    } finally {
      await file.close();
    }
    this.#options.onWarning(
      `${path}: removed an incomplete write at offset ${end}, which a crash left`,
    );
  }

  #corrupt({ path, at }: LogPosition, why: string, cause?: unknown): DsysError {
    const directory = dirname(this.#options.directory);
    return corrupt(directory, `${path} is damaged at offset ${at}: ${why}`, cause);
  }
}

const zeros = Buffer.alloc(1 << 16);

function isBlank(bytes: Buffer): boolean {
  for (let at = 0; at < bytes.length; at += zeros.length) {
    const part = bytes.subarray(at, at + zeros.length);
    if (!part.equals(zeros.subarray(0, part.length))) return false;
  }
  return true;
}
