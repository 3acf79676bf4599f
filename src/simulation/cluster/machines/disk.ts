// A simulated disk behind src/foundation/io.ts. Writes wait in two lanes until the owner calls
// `completeNext` or `completeDue`. A crash loses what was not synced, and may leave a part of the
// current write.
//
//   persist ───► log lane ────┐
//                             ├──► completeNext ──► on the disk, promise settled
//   saveState ─► state lane ──┘

import {
  type AppliedPoint,
  type ItemRow,
  inMemoryItems,
  type StateRow,
} from '../../../core/model/applied-state.ts';
import {
  compareIds,
  type GroupId,
  type Incarnation,
  incarnation,
  type StorageId,
} from '../../../core/model/ids.ts';
import {
  type GroupDrop,
  LogReplay,
  type Recovered,
  type RecoveredGroup,
} from '../../../core/model/records.ts';
import { decodeDrop, decodeLogRecord, encodeDrop } from '../../../foundation/wire/entry.ts';
import { checksum } from '../../../foundation/wire/frame.ts';
import { decodeAppliedPoint, decodeRow } from '../../../foundation/wire/state-row.ts';
import { DefaultMap } from '../observers/observers.ts';

export type DiskLane = 'log' | 'state';

interface DiskWrite {
  readonly lane: DiskLane;
  /** One block of the log. Empty for a write of the state. */
  readonly block: Uint8Array;
  readonly changes: readonly RowChange[];
  /** Only for writes of the state: if true, this write and all earlier ones survive a crash. */
  readonly sync: boolean;
  readonly done: () => void;
  readonly failed: (error: SimulatedDiskError) => void;
}

/** What survives a crash besides synced data. Default: nothing. */
export interface CrashOptions {
  /** Bytes of the current log write that reached the disk. */
  readonly logBytes?: number;
  /** Number of unsynced state batches that survive, the oldest first. */
  readonly stateBatches?: number;
}

interface SimulatedDiskOptions {
  /** Generates the ticks that a write takes. Default: 0. */
  readonly delay?: (lane: DiskLane) => number;
}

/** The identity file of a disk. Changes are durable at once. */
interface DiskIdentity {
  readonly storageId: StorageId;
  readonly incarnation: Incarnation;
}

interface Waiting {
  /** A sequence number across both lanes, so that the oldest write can complete first. */
  readonly number: number;
  readonly dueTick: number;
  readonly write: DiskWrite;
}

/** An error with the same codes as those of the real storage, which this folder may not import. */
export class SimulatedDiskError extends Error {
  override readonly name = 'SimulatedDiskError';
  readonly code:
    | 'disk-full'
    | 'disk-failed'
    | 'storage-corrupt'
    | 'storage-foreign'
    | 'storage-locked'
    | 'storage-restored'
    | 'storage-wiped';
  readonly hint: string;

  constructor(code: SimulatedDiskError['code'], message: string, hint = '') {
    super(message);
    this.code = code;
    this.hint = hint;
  }
}

export class SimulatedDisk {
  /** The identity file, or null if the disk is empty. */
  identity: DiskIdentity | null = null;
  /** How often the process has started, stored outside its data directory. */
  starts: Incarnation = incarnation(0);
  /** Additional ticks for each write while a fault lasts. */
  slowedTicks = 0;
  readonly #delay: (lane: DiskLane) => number;
  readonly #lanes: Record<DiskLane, Waiting[]> = { log: [], state: [] };
  #files = new SimulatedFiles();
  /** The data directory before the last start. */
  #backup: { readonly identity: DiskIdentity | null; readonly files: SimulatedFiles } | null = null;
  #now = 0;
  #unsynced: (readonly RowChange[])[] = [];
  #numbers = 0;
  #openings = 0;
  #locked = false;
  #failure: SimulatedDiskError | null = null;
  /** Completed log writes. Several batches may share one. */
  logWrites = 0;

  constructor(options: SimulatedDiskOptions = {}) {
    this.#delay = options.delay ?? (() => 0);
  }

  get files(): SimulatedFiles {
    return this.#files;
  }

  /** Number of state batches that a power cut may lose. */
  get unsynced(): number {
    return this.#unsynced.length;
  }

  /** The error of all writes while a fault lasts. */
  get failure(): SimulatedDiskError | null {
    return this.#failure;
  }

  /** Number of waiting writes. */
  pending(lane?: DiskLane): number {
    if (lane !== undefined) return this.#lanes[lane].length;
    return this.#lanes.log.length + this.#lanes.state.length;
  }

  /** Makes all writes fail. Stored data remains readable. */
  fail(code: 'disk-full' | 'disk-failed'): void {
    this.#failure = new SimulatedDiskError(code, `the simulated disk fails with ${code}`);
  }

  repair(): void {
    this.#failure = null;
  }

  /** Completes the oldest waiting write; false when there is none. */
  completeNext(lane?: DiskLane): boolean {
    const next = this.#lanes[lane ?? this.#oldestLane()].shift();
    if (next === undefined) return false;
    const { write } = next;
    if (this.#failure !== null) {
      write.failed(this.#failure);
      return true;
    }
    this.#apply(write);
    write.done();
    return true;
  }

  completeAll(): void {
    while (this.completeNext());
  }

  /** Lets time pass without completing anything. */
  advance(ticks: number): void {
    this.#now += ticks;
  }

  /** Completes all writes that are due, in order of submission; false when there are none. */
  completeDue(): boolean {
    let any = false;
    for (let lane = this.#dueLane(); lane !== null; lane = this.#dueLane()) {
      this.completeNext(lane);
      any = true;
    }
    return any;
  }

  /** Deletes everything. No storage may be open. */
  wipe(): void {
    this.identity = null;
    this.#files = new SimulatedFiles();
  }

  /** Saves a copy of the disk for `restore`. Called before each start of the node. */
  backUp(): void {
    this.#backup = { identity: this.identity, files: this.#files.copy() };
  }

  /** Replaces everything by the copy from before the last start. No storage may be open. */
  restore(): void {
    if (this.#backup === null) return;
    this.identity = this.#backup.identity;
    this.#files = this.#backup.files.copy();
  }

  /**
   * Simulates a crash of the process or machine. Pending writes never complete, and the disk can be opened
   * again.
   */
  crash({ logBytes = 0, stateBatches = 0 }: CrashOptions = {}): void {
    const [first] = this.#lanes.log;
    if (first !== undefined && logBytes > 0) this.files.appendTorn(first.write.block, logBytes);
    const waiting = this.#lanes.state.map(({ write }) => write.changes);
    for (const changes of [...this.#unsynced, ...waiting].slice(0, stateBatches)) {
      this.files.change(changes);
    }
    this.#lanes.log = [];
    this.#lanes.state = [];
    this.#unsynced = [];
    this.#locked = false;
    this.#openings += 1;
  }

  /** Called when a storage is opened. The returned number identifies it. */
  lock(): number {
    if (this.#locked) throw new SimulatedDiskError('storage-locked', 'another storage is open');
    this.#locked = true;
    this.#openings += 1;
    return this.#openings;
  }

  /** Called when a storage is closed cleanly. Unsynced writes are kept. */
  unlock(): void {
    for (const changes of this.#unsynced) this.files.change(changes);
    this.#unsynced = [];
    this.#locked = false;
    this.#openings += 1;
  }

  /**
   * Is the storage still open? `opening` is the number that `lock` returned. False after a crash or close.
   */
  isOpen(opening: number): boolean {
    return this.#openings === opening;
  }

  submit(write: DiskWrite): void {
    this.#numbers += 1;
    const lane = this.#lanes[write.lane];
    const takes = this.#delay(write.lane) + this.slowedTicks;
    const dueTick = Math.max(this.#now + takes, lane.at(-1)?.dueTick ?? 0);
    lane.push({ number: this.#numbers, dueTick, write });
  }

  /** Ends the delay of the writes in progress, so that a run need not wait for a disk that had stalled. */
  makeWritesDue(): void {
    for (const lane of ['log', 'state'] as const)
      this.#lanes[lane] = this.#lanes[lane].map((each) => ({ ...each, dueTick: this.#now }));
  }

  #dueLane(): DiskLane | null {
    const log = this.#isDue('log');
    const state = this.#isDue('state');
    if (log && state) return this.#oldestLane();
    return log ? 'log' : state ? 'state' : null;
  }

  #isDue(lane: DiskLane): boolean {
    const [first] = this.#lanes[lane];
    return first !== undefined && first.dueTick <= this.#now;
  }

  #oldestLane(): DiskLane {
    const log = this.#lanes.log[0];
    const state = this.#lanes.state[0];
    if (log === undefined) return 'state';
    return state === undefined || log.number < state.number ? 'log' : 'state';
  }

  #apply(write: DiskWrite): void {
    if (write.lane === 'log') {
      this.files.append(write.block);
      this.logWrites += 1;
      return;
    }
    this.#unsynced.push(write.changes);
    if (!write.sync) return;
    for (const changes of this.#unsynced) this.files.change(changes);
    this.#unsynced = [];
  }
}

// The content of a simulated disk: the blocks of the log and the rows of the state. All have
// checksums, so torn writes and flipped bits are detected as in the real storage. Everything here
// survives a crash.

/** An encoded change of the state. If `name` is null, it sets the applied position of the group. */
export type RowChange =
  | {
      readonly kind: 'put';
      readonly group: GroupId;
      readonly name: string | null;
      readonly bytes: Uint8Array;
    }
  | { readonly kind: 'remove'; readonly group: GroupId; readonly name: string }
  | { readonly kind: 'clear'; readonly group: GroupId }
  /** Replaces all data of the group with this record of the drop. */
  | { readonly kind: 'drop'; readonly group: GroupId; readonly bytes: Uint8Array };

interface GroupFile {
  point: Uint8Array | null;
  /** Record of the last time the replica was dropped; null: never. */
  drop: Uint8Array | null;
  readonly rows: Map<string, Uint8Array>;
}

/** Checksum and length come before the content. */
const sealBytes = 8;

export class SimulatedFiles {
  #blocks: Uint8Array[] = [];
  readonly #groups = new DefaultMap<GroupId, GroupFile>(() => {
    return { point: null, drop: null, rows: new Map() };
  });

  copy(): SimulatedFiles {
    const copy = new SimulatedFiles();
    copy.#blocks = [...this.#blocks];
    for (const [group, file] of this.#groups)
      copy.#groups.set(group, { ...file, rows: new Map(file.rows) });
    return copy;
  }

  get blocks(): readonly Uint8Array[] {
    return this.#blocks;
  }

  get logBytes(): number {
    return this.#blocks.reduce((bytes, { length }) => bytes + length, 0);
  }

  /** Sorted by group. */
  get groups(): readonly (readonly [GroupId, GroupFile])[] {
    return [...this.#groups].sort(([a], [b]) => a - b);
  }

  append(block: Uint8Array): void {
    this.#blocks.push(block);
  }

  /** Appends only the first `length` bytes of the block, as a torn write does. */
  appendTorn(block: Uint8Array, length: number): void {
    this.#blocks.push(block.subarray(0, length));
  }

  removeLast(): void {
    this.#blocks.pop();
  }

  /** Replaces the oldest `count` blocks by one. */
  replaceOldest(count: number, head: Uint8Array): void {
    this.#blocks = [head, ...this.#blocks.slice(count)];
  }

  change(changes: readonly RowChange[]): void {
    for (const change of changes) {
      const file = this.#groups.get(change.group);
      if (change.kind === 'drop') dropRows(file, change.bytes);
      else if (change.kind === 'clear') file.rows.clear();
      else if (change.kind === 'remove') file.rows.delete(change.name);
      else if (change.name === null) file.point = change.bytes;
      else file.rows.set(change.name, change.bytes);
    }
  }

  /** Flips one bit in one block of the log. A `block` or `bit` that is too large wraps around. */
  flipLogBit(block: number, bit: number): void {
    const { length } = this.#blocks;
    if (length > 0) this.#blocks[block % length] = flipped(this.#blocks[block % length], bit);
  }

  /**
   * Flips a bit in any block but the last, where damage would look like a torn write. Returns false if
   * there is no such block.
   */
  flipSyncedLogBit({ block, bit }: { readonly block: number; readonly bit: number }): boolean {
    const settled = this.#blocks.length - 1;
    if (settled < 1) return false;
    this.flipLogBit(block % settled, bit);
    return true;
  }

  /** Flips a bit of the state; false when there are no rows. */
  flipAnyRowBit({ block, bit }: { readonly block: number; readonly bit: number }): boolean {
    const rows = this.groups.flatMap(([group, file]) =>
      [...file.rows.keys()].sort(compareIds).map((name) => ({ group, name })),
    );
    const row = rows[block % Math.max(1, rows.length)];
    if (row === undefined) return false;
    this.flipRowBit(row.group, row.name, bit);
    return true;
  }

  flipRowBit(group: GroupId, name: string, bit: number): void {
    const { rows } = this.#groups.get(group);
    rows.set(name, flipped(rows.get(name), bit));
  }
}

function dropRows(file: GroupFile, drop: Uint8Array): void {
  file.rows.clear();
  file.point = null;
  file.drop = drop;
}

function flipped(bytes: Uint8Array = new Uint8Array(), bit: number): Uint8Array {
  const copy = new Uint8Array(bytes);
  if (copy.length === 0) return copy;
  const at = Math.floor(bit / 8) % copy.length;
  copy[at] = (copy[at] ?? 0) ^ (1 << (bit % 8));
  return copy;
}

export function seal(content: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(sealBytes + content.length);
  bytes.writeUInt32BE(checksum(content), 0);
  bytes.writeUInt32BE(content.length, 4);
  bytes.set(content, sealBytes);
  return bytes;
}

/** Verifies the length and checksum, and returns the content. Null if the bytes are damaged. */
export function unseal(bytes: Uint8Array): Uint8Array | null {
  if (bytes.length < sealBytes) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const content = bytes.subarray(sealBytes);
  if (view.getUint32(4) !== content.length) return null;
  return view.getUint32(0) === checksum(content) ? content : null;
}

export function joinParts(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = Buffer.allocUnsafe(parts.reduce((sum, { length }) => sum + 4 + length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.writeUInt32BE(part.length, at);
    bytes.set(part, at + 4);
    at += 4 + part.length;
  }
  return bytes;
}

export function splitParts(bytes: Uint8Array): Uint8Array[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const parts: Uint8Array[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + 4 + view.getUint32(at);
    parts.push(bytes.subarray(at + 4, end));
    at = end;
  }
  return parts;
}

// Reads a simulated disk after a start, like the real storage: a torn last block is removed, other
// damage is `storage-corrupt`, and drops of replicas that are missing from the log are added to it.

interface GroupState {
  readonly point: AppliedPoint | null;
  readonly drop: GroupDrop | null;
  readonly rows: readonly StateRow[];
}

const noState: GroupState = { point: null, drop: null, rows: [] };

export function readDisk(files: SimulatedFiles, onWarning: (text: string) => void): Recovered {
  const states = new Map(files.groups.map(([group, file]) => [group, readState(group, file)]));
  const replay = replayLog(files, onWarning);
  const ids = [...new Set([...replay.groups, ...states.keys()])].sort((a, b) => a - b);
  const groups = ids.map((group) => joinGroup(group, replay, states.get(group) ?? noState));
  logDrops(files, replay, states);
  return { groups };
}

function replayLog(files: SimulatedFiles, onWarning: (text: string) => void): LogReplay {
  const replay = new LogReplay();
  for (const [number, block] of [...files.blocks].entries()) {
    const content = unseal(block);
    if (content === null) {
      if (number < files.blocks.length - 1) throw corrupt(`block ${number} of the log`);
      files.removeLast();
      onWarning(`removed block ${number} of the log, which a crash has left incomplete`);
      break;
    }
    for (const record of splitParts(content)) replay.apply(decodeLogRecord(record));
  }
  return replay;
}

/**
 * Appends a record to the log for each dropped replica that only the state files know about. Without that
 * record, later log records of the group would seem to belong to the dropped replica.
 */
function logDrops(
  files: SimulatedFiles,
  replay: LogReplay,
  states: ReadonlyMap<GroupId, GroupState>,
): void {
  const known = [...states.values()].flatMap(({ drop }) => (drop === null ? [] : [drop]));
  const late = known.filter(({ group, life }) => life > replay.lives.of(group));
  if (late.length > 0) files.append(seal(joinParts(late.map(encodeDrop))));
}

function readState(group: GroupId, { point, drop, rows }: GroupFile): GroupState {
  return {
    point: point === null ? null : decodeAppliedPoint(opened(point, `point of group ${group}`)),
    drop: drop === null ? null : decodeDrop(opened(drop, `drop of group ${group}`)),
    rows: [...rows]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, bytes]) => decodeRow(opened(bytes, `row ${name} of group ${group}`))),
  };
}

function joinGroup(group: GroupId, replay: LogReplay, state: GroupState): RecoveredGroup {
  const { point, drop, rows } = state;
  const joined = replay.group(group).join(point, drop);
  if (joined.kind === 'hole') throw corrupt(`the log of group ${group}: ${joined.why}`);
  const { kind: _, ...log } = joined;
  const isItem = (row: StateRow): row is ItemRow => row.kind === 'item';
  const items = inMemoryItems(rows.filter(isItem));
  return { group, point, rows: rows.filter((row) => !isItem(row)), items, ...log };
}

function opened(bytes: Uint8Array, what: string): Uint8Array {
  const content = unseal(bytes);
  if (content === null) throw corrupt(what);
  return content;
}

function corrupt(what: string): SimulatedDiskError {
  return new SimulatedDiskError(
    'storage-corrupt',
    `the simulated disk is damaged: ${what}`,
    'replace the node, which must not vote any more: dsys replace NODE',
  );
}
