// SQLite reaches files without `node:fs`, so it cannot use the simulated disk. While a database is open, its
// simulated file is therefore lent out: a private real copy takes its place. When the last connection closes
// or its process dies, the copy is moved back. Between connections, the database is an ordinary simulated
// file.

import fs from 'node:fs';
import { resolve } from 'node:path';
import { Contents } from '../../files/contents.ts';
import { Errno } from '../../files/errors.ts';
import type { Request } from '../../files/file-system.ts';
import { expectPermission, type File } from '../../files/inodes.ts';
import type { Mount } from '../../files/mount.ts';
import { readRealRange, realContents, realStats } from '../../files/real-files.ts';
import { createScratchPath } from '../../files/scratch-files.ts';
import { outside } from '../../guest/guest.ts';
import type { Driver } from './driver.ts';

export type OpenMode = 'read' | 'write' | 'create';

/** The files beside a database that can hold a part of its state. */
const logSuffixes = ['-wal', '-journal'];

/** The byte of a database's header that shows WAL mode, and its value in that mode. */
const writeVersionOffset = 18;
const walVersion = 2;

const lent = new WeakMap<File, DatabaseFile>();

export class DatabaseFile {
  readonly mount: Mount;
  /** The path on the simulated disk, without symbolic links. */
  readonly path: string;
  readonly #file: File;
  readonly #driver: Driver;
  readonly #original: Contents;
  readonly #firstCopyPath = createScratchPath();
  #copyPath = this.#firstCopyPath;
  #connections = 0;
  #isWritable = false;

  /** Returns null if SQLite could not open the file. The caller must call `release` otherwise. */
  static acquire(mount: Mount, path: string, mode: OpenMode, driver: Driver): DatabaseFile | null {
    const file = findFile(mount, path, mode);
    if (file === null) return null;
    const database = lent.get(file) ?? new DatabaseFile(mount, path, file, driver);
    // SQLite waits for a lock within one synchronous call, during which its holder could not release it.
    if (database.mount !== mount)
      throw mount.guest.refuse(
        `opening the SQLite database ${path} in two programs at once`,
        'let one program own the database, or close it before the other opens it',
      );
    // Two copies of SQLite in one process do not see each other's locks.
    if (database.#driver !== driver)
      throw mount.guest.refuse(`opening ${path} with two SQLite packages`, 'use only one of them');
    database.#connections += 1;
    if (mode !== 'read') database.#makeWritable();
    return database;
  }

  private constructor(mount: Mount, path: string, file: File, driver: Driver) {
    this.mount = mount;
    this.path = mount.calls.realPathOf(path);
    this.#file = file;
    this.#driver = driver;
    this.#original = file.contents;
    for (const suffix of ['', ...logSuffixes]) {
      const part = mount.calls.peek(this.path + suffix);
      if (part?.kind !== 'file') continue;
      const bytes = part.contents.slice(0, part.contents.size);
      outside(() => fs.writeFileSync(this.#copyPath + suffix, bytes));
    }
    file.contents = new LentContents(this);
    lent.set(file, this);
  }

  get copyPath(): string {
    return this.#copyPath;
  }

  /**
   * True if the copy is still the same as the real file, and a reader needs nothing but its open descriptor.
   * A database in WAL mode also needs the files beside it.
   */
  get isPlainRealFile(): boolean {
    if (this.#file.isSimulated) return false;
    const version = new Uint8Array(1);
    this.#original.read(version, writeVersionOffset);
    return version[0] !== walVersion;
  }

  /**
   * Called before a statement that may write. If the program has removed or renamed the open file, the copy
   * is renamed too, so that SQLite notices it as it would in reality.
   */
  prepareChange(): void {
    const file = this.#file;
    file.attributes = { ...file.attributes, mtimeMs: this.mount.guest.wallMs() };
    if (this.#copyPath !== this.#firstCopyPath || this.mount.calls.peek(this.path) === file) return;
    this.#copyPath = `${this.#firstCopyPath}-moved`;
    outside(() => fs.renameSync(this.#firstCopyPath, this.#copyPath));
  }

  /** Called after a connection has been closed. */
  release(): void {
    if (--this.#connections > 0) return;
    lent.delete(this.#file);
    outside(() => {
      this.#file.contents = this.#isWritable ? this.#readCopy() : this.#original;
      for (const suffix of ['', '-moved', '-shm', ...logSuffixes])
        fs.rmSync(this.#firstCopyPath + suffix, { force: true });
    });
  }

  #makeWritable(): void {
    if (this.#isWritable) return;
    const { fileSystem } = this.mount.calls;
    this.#isWritable = true;
    this.#file.isSimulated = true;
    // A power cut cannot take back what SQLite has synced, which includes the creation of its file.
    fileSystem.sync(this.#file);
    // The copy has taken over the logs of the database, which must not be applied a second time.
    for (const path of logSuffixes.map((suffix) => this.path + suffix)) {
      const at = fileSystem.inodes.locate(path, 'never');
      if (at.inode?.kind !== 'file') continue;
      fileSystem.unlink(at, requestOf(this.mount, 'unlink', path));
      fileSystem.sync(at.parent);
    }
  }

  #readCopy(): Contents {
    // A log remains if the last connection could only read, or has never read. Let SQLite apply it.
    if (hasLog(this.#copyPath)) {
      const database = this.#driver.open(this.#copyPath);
      try {
        this.#driver.value(database, 'pragma schema_version');
      } catch (error) {
        // The program gets the same error when it next opens a damaged file.
        if (!/not a database|malformed/.test(String(error))) throw error;
      } finally {
        this.#driver.close(database);
      }
    }
    const contents = new Contents();
    contents.write(realContents(this.#copyPath), 0);
    return contents;
  }
}

function findFile(mount: Mount, path: string, mode: OpenMode): File | null {
  const { fileSystem, umask } = mount.calls;
  try {
    const at = fileSystem.inodes.locate(resolve(path), 'always');
    if (at.inode === null && mode === 'create')
      return fileSystem.createFile(at, 0o644 & ~umask, requestOf(mount, 'create', at.path));
    if (at.inode?.kind !== 'file') return null;
    expectPermission(at.inode, fs.constants.R_OK);
    return at.inode;
  } catch (error) {
    if (error instanceof Errno) return null;
    throw error;
  }
}

function requestOf({ guest }: Mount, method: 'create' | 'unlink', path: string): Request {
  return { operation: { method, path }, nowMs: guest.wallMs(), injected: null };
}

function hasLog(copyPath: string): boolean {
  return logSuffixes.some((suffix) => (realStats(copyPath + suffix)?.size ?? 0) > 0);
}

/** What `node:fs` sees of a database that is open. */
class LentContents extends Contents {
  readonly #database: DatabaseFile;

  constructor(database: DatabaseFile) {
    super();
    this.#database = database;
  }

  override get size(): number {
    return realStats(this.#database.copyPath)?.size ?? 0;
  }

  override read(target: Uint8Array, position: number): number {
    // The program cannot see the log, so it could not make a complete copy of the database.
    if (hasLog(this.#database.copyPath)) throw this.#refuse('reading');
    const length = Math.max(0, Math.min(target.length, this.size - position));
    readRealRange(this.#database.copyPath, target.subarray(0, length), position);
    return length;
  }

  /** Every write asks for its gaps first, so it is refused before it has changed anything. */
  override gapsIn(): never {
    throw this.#refuse('changing');
  }

  override resized(): never {
    throw this.#refuse('changing');
  }

  #refuse(verb: string): Error {
    const { mount, path } = this.#database;
    return mount.guest.refuse(`${verb} the open database ${path} with node:fs`, 'close it first');
  }
}
