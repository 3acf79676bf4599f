// A copy of the data directory of a stopped server, from which each run restores it. Only files that have
// changed are copied back, so the cost does not grow with the size of tables that the run has only read.

import { copyFileSync, lstatSync, mkdirSync, readdirSync, rmSync, utimesSync } from 'node:fs';

/** Every restored file gets this modification time, so any other time shows that it was written. */
const restoredSeconds = 1;

/** The entries of a directory by name. A file is null. */
type Tree = ReadonlyMap<string, Tree | null>;

export class Snapshot {
  readonly #live: string;
  readonly #copy: string;
  readonly #tree: Tree;
  readonly #files: string[] = [];
  readonly #onCreated: (path: string) => void;

  /** Copies `live` to `copy`. `onCreated` is called for each file or directory that `restore` creates. */
  constructor(live: string, copy: string, onCreated: (path: string) => void) {
    this.#live = live;
    this.#copy = copy;
    this.#onCreated = onCreated;
    this.#tree = this.#save('');
  }

  restore(): void {
    this.#restoreDirectory('', this.#tree);
  }

  /** Restores only the files with this name. The server may be running, but must not be using them. */
  restoreFilesNamed(name: string): void {
    for (const path of this.#files) if (path.endsWith(`/${name}`)) this.#restoreFile(path);
  }

  #save(path: string): Tree {
    const tree = new Map<string, Tree | null>();
    mkdirSync(this.#copy + path, { mode: 0o700 });
    for (const entry of readdirSync(this.#live + path, { withFileTypes: true })) {
      const child = `${path}/${entry.name}`;
      tree.set(entry.name, entry.isDirectory() ? this.#save(child) : null);
      if (entry.isDirectory()) continue;
      this.#files.push(child);
      copyFileSync(this.#live + child, this.#copy + child);
      utimesSync(this.#live + child, restoredSeconds, restoredSeconds);
    }
    return tree;
  }

  #restoreDirectory(path: string, tree: Tree): void {
    const live = this.#live + path;
    if (mkdirSync(live, { recursive: true, mode: 0o700 }) !== undefined) this.#onCreated(live);
    for (const name of readdirSync(live))
      if (!tree.has(name)) rmSync(`${live}/${name}`, { recursive: true });
    for (const [name, entries] of tree)
      if (entries === null) this.#restoreFile(`${path}/${name}`);
      else this.#restoreDirectory(`${path}/${name}`, entries);
  }

  #restoreFile(path: string): void {
    const live = this.#live + path;
    const found = lstatSync(live, { throwIfNoEntry: false });
    if (found?.mtimeMs === restoredSeconds * 1000) return;
    // Replace the file, because ext4 writes a file to the disk at once if it is truncated and written again.
    rmSync(live, { force: true });
    copyFileSync(this.#copy + path, live);
    utimesSync(live, restoredSeconds, restoredSeconds);
    this.#onCreated(live);
  }
}
