// What a power cut can take back. The model is a file system that journals its metadata but not its data,
// such as ext4 with data=writeback (Pillai et al., "All File Systems Are Not Created Equal", 2014):
//
// 1. Changes to directories, sizes and attributes are atomic, and are committed in the order in which they
//    were made. A power cut keeps a prefix of them.
// 2. Data is written back independently. Within that prefix, each file can still lose writes: from some
//    write on, from the boundary of a sector on, or page by page. Where the size has grown without the data,
//    the file has zeros. A sector of 512 bytes is never torn.
// 3. `fsync` makes the data of its file durable, and commits the journal up to the last change of that file
//    or directory. So a new file that was synced keeps its name, but a later rename needs another `fsync`.
// 4. The kernel writes everything back by itself within 35 seconds, and earlier if there is much of it.

import { pick, type Random } from '../../core/model/random.ts';
import type { FileOperation, Loss } from '../../verification/trace/file-operation.ts';
import type { Contents } from './contents.ts';
import type { File, Inode } from './inodes.ts';
import { drop, loseWrites, type Write } from './torn-writes.ts';

export interface Change {
  /**
   * The operation to report if the change is lost. Null for writes, which are reported per file as lost
   * data.
   */
  readonly operation: FileOperation | null;
  readonly inodes: readonly Inode[];
  readonly undo: () => void;
}

/** Linux defaults: dirty data expires after 30 seconds, and the kernel checks for it every five. */
const ageMsMax = 35_000;
/** These limits force a write-back, which bounds the memory needed for undo information. */
const changesMax = 4096;
const writtenBytesMax = 32 * 2 ** 20;

export class Journal {
  /** The changes that a power cut can still undo, oldest first. */
  #uncommitted: Change[] = [];
  /**
   * The unsynced writes of each file. Truncation gives a file new contents; the old ones keep their writes
   * in case the truncation is undone.
   */
  readonly #unsynced = new Map<Contents, Write[]>();
  /** For each file, the number of written bytes that the current power cut has undone. */
  readonly #droppedBytes = new Map<Contents, number>();
  /** This field and the next two are measured from the last time that everything was durable. */
  #changes = 0;
  #writtenBytes = 0;
  #firstChangeMs = 0;

  /**
   * Makes everything durable if the kernel would have written it back by now. Called before each change and
   * power cut.
   */
  writeBackIfDue(nowMs: number): void {
    const isOld = nowMs - this.#firstChangeMs > ageMsMax;
    if (isOld || this.#changes >= changesMax || this.#writtenBytes > writtenBytesMax)
      this.#forget();
    if (this.#changes === 0) this.#firstChangeMs = nowMs;
  }

  record(change: Change): void {
    this.#uncommitted.push(change);
    this.#changes += 1;
  }

  /** Writes to the file. Returns a function that undoes the write, provided that it is the latest change. */
  write({ contents }: File, data: Uint8Array, from: number): () => void {
    const to = from + data.length;
    const writes = this.#unsynced.get(contents) ?? [];
    writes.push({ from, to, overwritten: contents.slice(from, to), sizeBefore: contents.size });
    this.#unsynced.set(contents, writes);
    this.#writtenBytes += data.length;
    contents.write(data, from);
    return () => {
      const { bytes } = drop(contents, writes.splice(-1));
      this.#droppedBytes.set(contents, (this.#droppedBytes.get(contents) ?? 0) + bytes);
    };
  }

  /** Truncates the file. Unsynced writes below the new size remain unsynced. */
  truncate(file: File, size: number): void {
    const remaining = (this.#unsynced.get(file.contents) ?? [])
      .filter(({ from }) => from < size)
      .map(({ from, to, overwritten }) => ({
        from,
        to: Math.min(to, size),
        overwritten: overwritten.subarray(0, size - from),
        sizeBefore: size,
      }));
    file.contents = file.contents.resized(size);
    if (remaining.length > 0) this.#unsynced.set(file.contents, remaining);
  }

  sync(inode: Inode): void {
    const last = this.#uncommitted.findLastIndex(({ inodes }) => inodes.includes(inode));
    this.#uncommitted.splice(0, last + 1);
    if (inode.kind === 'file') this.#unsynced.delete(inode.contents);
  }

  /** Undoes a random part of what is not durable. `paths` returns the inodes that still have a name. */
  cutPower(random: Random, paths: () => ReadonlyMap<Inode, string>): readonly Loss[] {
    const count = this.#uncommitted.length;
    const kept = pick(random, [0, count - 1, count, count, random.below(count + 1)]);
    const undone = this.#uncommitted.slice(kept);
    for (const { undo } of undone.toReversed()) undo();
    const losses = undone.flatMap(({ operation }): Loss[] =>
      operation === null ? [] : [{ kind: 'operation', path: operation.path, operation }],
    );
    for (const [inode, path] of paths())
      if (inode.kind === 'file') losses.push(...this.#loseData(inode.contents, path, random));
    this.#forget();
    return losses;
  }

  /** A power cut that keeps all changes of names, and the data of all files but one. */
  damageOneFile(random: Random, paths: ReadonlyMap<Inode, string>): readonly Loss[] {
    const files = [...paths].flatMap(([inode, path]) =>
      inode.kind === 'file' && this.#unsynced.get(inode.contents)?.length ? [{ inode, path }] : [],
    );
    const victim = files.length === 0 ? null : pick(random, files);
    const losses =
      victim === null ? [] : this.#loseData(victim.inode.contents, victim.path, random);
    this.#forget();
    return losses;
  }

  #loseData(contents: Contents, path: string, random: Random): readonly Loss[] {
    const writes = this.#unsynced.get(contents) ?? [];
    const dropped = this.#droppedBytes.get(contents) ?? 0;
    const loss = writes.length === 0 ? null : loseWrites(contents, writes, random);
    const losses: Loss[] = loss === null ? [] : [{ path, ...loss }];
    if (dropped === 0) return losses;
    if (loss?.kind === 'zeroed') return [...losses, { kind: 'dropped', path, bytes: dropped }];
    return [{ kind: loss?.kind ?? 'dropped', path, bytes: dropped + (loss?.bytes ?? 0) }];
  }

  /** Discards all undo information, which makes the current state durable. */
  #forget(): void {
    this.#uncommitted = [];
    this.#unsynced.clear();
    this.#droppedBytes.clear();
    this.#changes = 0;
    this.#writtenBytes = 0;
  }
}
