// Reads a node's directory for a rescue, and never writes to it. A starting node refuses any damage, but this
// may be the last copy of the data, so it keeps what is intact and reports the rest. Values stay on the disk
// until they are asked for.

import { constants } from 'node:fs';
import { copyFile, mkdir, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { ItemRow } from '../../core/model/applied-state.ts';
import { assert } from '../../core/model/assert.ts';
import { type GroupId, nodeId } from '../../core/model/ids.ts';
import { contains, intervalOf, sortKeys } from '../../core/model/key-intervals.ts';
import type { KeyRange } from '../../core/model/key-range.ts';
import { GroupReplay, LogReplay } from '../../core/model/records.ts';
import { listDeletedRanges, type SurvivingReplica } from '../../core/rescue/partition.ts';
import { isSystemError, noRoomCodes } from '../../foundation/atomic-files.ts';
import { DsysError } from '../../foundation/errors.ts';
import { decodeSegmentHeader } from './block.ts';
import { type EngineRows, StorageEngine } from './engine.ts';
import { corrupt, DiskFailure, type Files, realFiles } from './files.ts';
import { scanLog } from './recovery.ts';

const noRows: EngineRows = { groups: new Map(), mark: { segment: 0, sequence: 0 } };

/** The recovery of the log erases a torn write, which must not reach the real file. */
const discardWrites: Files['open'] = async () => ({
  write: async () => undefined,
  close: async () => undefined,
});

export class Survivor {
  readonly replicas: SurvivingReplica[] = [];
  /** What could not be read. */
  readonly damage: string[] = [];
  readonly #directory: string;
  #engine: StorageEngine | null = null;

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** LevelDB changes the files that it opens, so they are copied to the new directory `scratch`. */
  static async open(directory: string, scratch: string): Promise<Survivor> {
    const survivor = new Survivor(directory);
    try {
      // Read the state first. If the node is running, its log then reaches at least as far.
      const rows = await survivor.#readState(scratch);
      const replay = await survivor.#readLog(rows);
      for (const group of new Set([...replay.groups, ...rows.groups.keys()]))
        await survivor.#addReplica(group, replay, rows);
      return survivor;
    } catch (cause) {
      await survivor.close();
      throw cause;
    }
  }

  /** The stored rows of the group's keys that have a value. */
  async *items(group: GroupId): AsyncGenerator<readonly ItemRow[]> {
    if (this.#engine !== null) yield* this.#engine.items(group);
  }

  async close(): Promise<void> {
    await this.#engine?.close();
    this.#engine = null;
  }

  async #readState(location: string): Promise<EngineRows> {
    const directory = this.#directory;
    const original = join(directory, 'state');
    await mkdir(location);
    try {
      for (const name of await realFiles.list(original))
        await this.#copy(join(original, name), join(location, name));
      const unused = { failure: new DiskFailure(), logMark: () => noRows.mark };
      this.#engine = await StorageEngine.open({ directory, location, isLazy: true, ...unused });
      return await this.#engine.load();
    } catch (cause) {
      this.damage.push(damageIn(cause).replaceAll(location, original));
      await this.close();
      return noRows;
    }
  }

  /** Skips a file that cannot be read. The engine's checksums then tell whether it was needed. */
  async #copy(from: string, to: string): Promise<void> {
    try {
      if ((await stat(from)).isFile()) await copyFile(from, to, constants.COPYFILE_FICLONE);
      else this.damage.push(`${from} is not a file`);
    } catch (cause) {
      this.damage.push(damageIn(cause).replace(` -> '${to}'`, ''));
    }
  }

  async #readLog({ mark }: EngineRows): Promise<LogReplay> {
    const directory = join(this.#directory, 'wal');
    const replay = new LogReplay();
    try {
      const { lastSequence } = await scanLog({
        files: { ...realFiles, open: discardWrites, read: (path) => this.#readSegment(path) },
        directory,
        onWarning: () => undefined,
        onSegment: () => undefined,
        onRecord: (record) => replay.apply(record),
      });
      if (lastSequence < mark.sequence)
        this.damage.push(`${directory} ends after ${lastSequence} of ${mark.sequence} blocks`);
    } catch (cause) {
      this.damage.push(damageIn(cause));
    }
    return replay;
  }

  /** Fills a truncated segment with zeros, so that the blocks before its end can be read. */
  async #readSegment(path: string): Promise<Buffer> {
    const file = await realFiles.read(path).catch((cause: unknown) => {
      // The error of a read does not name the file.
      throw corrupt(this.#directory, `cannot read ${path}: ${damageIn(cause)}`, cause);
    });
    const { size = file.length } = decodeSegmentHeader(file) ?? {};
    if (file.length < size) this.damage.push(`${path} is truncated after ${file.length} bytes`);
    return Buffer.concat([file], size);
  }

  async #listKeys(group: GroupId, ranges: readonly KeyRange[]): Promise<string[]> {
    const keys: string[] = [];
    if (ranges.length === 0) return keys;
    const intervals = ranges.map(intervalOf);
    for await (const rows of this.items(group))
      for (const { key } of rows) if (intervals.some((each) => contains(each, key))) keys.push(key);
    return sortKeys(keys);
  }

  async #addReplica(group: GroupId, replay: LogReplay, { groups }: EngineRows): Promise<void> {
    const { point = null, drop = null, rows = [], items } = groups.get(group) ?? {};
    let log = replay.group(group).join(point, drop);
    if (log.kind === 'hole') {
      if (this.damage.length === 0)
        this.damage.push(`${this.#directory} lacks entries of group ${group}: ${log.why}`);
      log = new GroupReplay(drop).join(point, drop);
    }
    assert(log.kind === 'joined', 'an empty log fits any state');
    this.replicas.push({
      ...log,
      node: nodeId(basename(this.#directory)),
      group,
      point,
      rows,
      tombstones: items?.takeTombstones() ?? [],
      rangeKeys: await this.#listKeys(group, listDeletedRanges({ ...log, point })),
      find: (key) => this.#engine?.item(group, key) ?? null,
    });
  }
}

/** These errors come from limits of this process, and say nothing about the disk that it reads. */
const ownLimits = [...noRoomCodes, 'EMFILE', 'ENFILE', 'ENOMEM'];

/** The message of an error that reports damaged or unreadable files. Any other error is thrown again. */
function damageIn(cause: unknown): string {
  if (cause instanceof DsysError && cause.code === 'storage-corrupt') return cause.message;
  if (isSystemError(cause) && !ownLimits.includes(cause.code)) return cause.message;
  throw cause;
}
