// Takes snapshots of the directory of an application, and puts one back. Only files that have changed are
// read or written. A file is replaced, so a process that has it open keeps its own version until it ends.

import fs from 'node:fs';
import { join } from 'node:path';
import { isMissing } from '../../foundation/atomic-files.ts';
import { argumentError, type DsysError } from '../../foundation/errors.ts';
import { nobody } from '../../foundation/nobody.ts';
import { liveTuning } from './tuning.ts';

interface Entry {
  readonly stats: fs.Stats;
  /** The bytes of a file, or the target of a link. */
  readonly content: Buffer | string | null;
}

/** By their paths. A directory comes before its entries. */
export type Snapshot = ReadonlyMap<string, Entry>;

export class Directory {
  readonly #path: string;
  readonly #belongsToNobody: boolean;
  /** What each path had when its status was as in `stamp`. */
  readonly #known = new Map<string, { readonly stamp: string; readonly entry: Entry }>();

  constructor(path: string, belongsToNobody: boolean) {
    this.#path = path;
    this.#belongsToNobody = belongsToNobody;
  }

  takeSnapshot(): Snapshot {
    const snapshot = new Map<string, Entry>();
    let bytes = 0;
    this.#visit((path, stats, known) => {
      bytes += stats.size;
      if (bytes > liveTuning.filesMiBMax << 20) throw tooLarge();
      const entry = known ?? { stats, content: readContent(path, stats) };
      this.#known.set(path, { stamp: stampOf(stats), entry });
      snapshot.set(path, entry);
    });
    return snapshot;
  }

  restore(snapshot: Snapshot): void {
    const missing = new Map(snapshot);
    this.#visit((path, stats, known) => {
      const wanted = snapshot.get(path);
      const isSame = stats.isDirectory() ? wanted?.content === null : wanted && known === wanted;
      if (isSame) return void missing.delete(path);
      fs.rmSync(path, { recursive: true, force: true, maxRetries: 3 });
      this.#known.delete(path);
    });
    this.#asOwner(() => {
      for (const [path, entry] of missing) {
        create(path, entry);
        this.#known.set(path, { stamp: stampOf(fs.lstatSync(path)), entry });
      }
    });
  }

  /** Leaves out sockets and pipes, and what the running application has just deleted. */
  #visit(onEntry: (path: string, stats: fs.Stats, known: Entry | undefined) => void): void {
    const visit = (path: string): void => {
      try {
        const stats = fs.lstatSync(path);
        if (!stats.isFile() && !stats.isDirectory() && !stats.isSymbolicLink()) return;
        const known = this.#known.get(path);
        onEntry(path, stats, known?.stamp === stampOf(stats) ? known.entry : undefined);
        if (stats.isDirectory()) for (const name of fs.readdirSync(path)) visit(join(path, name));
      } catch (cause) {
        if (!isMissing(cause)) throw cause;
      }
    };
    this.#asOwner(() => visit(this.#path));
  }

  /** Any process of `nobody` could replace a file with a link, which root would then follow. */
  #asOwner(work: () => void): void {
    if (this.#belongsToNobody) process.setegid?.(nobody.gid);
    if (this.#belongsToNobody) process.seteuid?.(nobody.uid);
    try {
      work();
    } finally {
      if (this.#belongsToNobody) process.seteuid?.(0);
      if (this.#belongsToNobody) process.setegid?.(0);
    }
  }
}

function stampOf({ ino, size, mtimeMs, ctimeMs }: fs.Stats): string {
  return [ino, size, mtimeMs, ctimeMs].join();
}

function readContent(path: string, stats: fs.Stats): Entry['content'] {
  if (stats.isDirectory()) return null;
  return stats.isFile() ? fs.readFileSync(path) : fs.readlinkSync(path);
}

function create(path: string, { stats: { mode, atime, mtime }, content }: Entry): void {
  if (content === null) fs.mkdirSync(path, { mode, recursive: true });
  else if (typeof content === 'string') fs.symlinkSync(content, path);
  else fs.writeFileSync(path, content, { mode });
  fs.lutimesSync(path, atime, mtime);
}

function tooLarge(): DsysError {
  return argumentError(
    `the files in {dir} have more than ${liveTuning.filesMiBMax} MiB, which is the limit`,
    'keep only the files there that requests change',
  );
}
