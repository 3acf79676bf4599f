// Notifies watchers of changes on a disk, with the events that inotify and libuv give on Linux. A watch
// belongs to an inode, so it does not follow a name to the file that has replaced it.

import { basename } from 'node:path';
import type { Inode, Location } from './inodes.ts';

/** The events of inotify, without the prefix `IN_`. */
export type WatchEvent = 'modify' | 'attrib' | 'create' | 'delete' | 'move' | 'self' | 'ignored';

export interface Watch {
  readonly inode: Inode;
  readonly path: string;
  /**
   * True if subdirectories are watched too. Node.js asks for this only on macOS and Windows; on Linux, it
   * watches each directory separately.
   */
  readonly isRecursive: boolean;
  onEvent(event: WatchEvent, name: string, isDirectory: boolean): void;
}

export class Watches extends Set<Watch> {
  /** Reports a change of an inode's data or attributes to its own watchers and to those of its directory. */
  onChange(event: 'modify' | 'attrib', inode: Inode): void {
    for (const watch of this)
      for (const name of namesOf(inode, watch.inode, watch.isRecursive))
        watch.onEvent(event, name, inode.kind === 'directory');
    this.#tellOwn(event, inode);
  }

  /** `entries`: the names that one call has set or removed, each with its new inode. */
  onEntries(entries: readonly (readonly [Location, Inode | null])[], isLink: boolean): void {
    if (this.size === 0) return;
    const [at, inode] = entries.at(-1) as (typeof entries)[number];
    const isMove = entries.length > 1;
    if (isLink && inode) this.#tellOwn('attrib', inode);
    if (!isMove && at.inode) this.#onUnlinked(at.inode);
    for (const [each] of entries)
      this.#tellParent(isMove ? 'move' : inode ? 'create' : 'delete', each);
    if (isMove && at.inode) this.#onUnlinked(at.inode);
    if (isMove && inode) this.#tellOwn('self', inode);
  }

  #onUnlinked(inode: Inode): void {
    if (inode.kind !== 'directory') this.#tellOwn('attrib', inode);
    if (inode.attributes.nlink > 0) return;
    this.#tellOwn('self', inode);
    this.#tellOwn('ignored', inode);
    for (const watch of this) if (watch.inode === inode) this.delete(watch);
  }

  #tellOwn(event: WatchEvent, inode: Inode): void {
    for (const watch of this)
      if (watch.inode === inode)
        watch.onEvent(event, basename(watch.path), inode.kind === 'directory');
  }

  #tellParent(event: WatchEvent, { ancestors, path }: Location): void {
    for (const watch of this) {
      const depth = ancestors.length - (ancestors as readonly Inode[]).indexOf(watch.inode);
      if (depth === 1 || (watch.isRecursive && depth <= ancestors.length))
        watch.onEvent(event, path.split('/').slice(-depth).join('/'), false);
    }
  }
}

/** The paths of an inode below `directory`. */
function namesOf(inode: Inode, directory: Inode, isRecursive: boolean): readonly string[] {
  const names: string[] = [];
  if (directory.kind !== 'directory') return names;
  for (const [name, child] of directory.entries)
    if (child === inode) names.push(name);
    else if (child && isRecursive)
      names.push(...namesOf(inode, child, true).map((rest) => `${name}/${rest}`));
  return names;
}
