// The file of a Unix domain socket. As on Linux, `listen` creates it and `close` removes it, so it is left
// behind when its process crashes. A client finds the server through the file, whatever its name is by then.

import { constants } from 'node:fs';
import { resolve } from 'node:path';
import { mountOf } from '../../files/disk.ts';
import { errnoOf } from '../../files/errors.ts';
import type { Inode } from '../../files/inodes.ts';
import type { Steps } from '../../files/steps.ts';
import type { SystemCalls } from '../../files/system-calls.ts';
import type { Guest } from '../../guest/guest.ts';
import type { SystemErrorCode } from '../system-errors.ts';

/** The name under which the host knows the listener, or why there is none. */
export type SocketName = { readonly name: string } | SystemErrorCode;

const listeners = new WeakMap<Inode, { readonly name: string; readonly owner: Guest }>();

/**
 * Creates the socket file and returns a name for its listener that is not in `taken`. The path alone may not
 * be unique: an older listener can still be open although its file at this path was removed.
 */
export function createSocketFile(
  guest: Guest,
  path: string,
  taken: readonly unknown[],
): SocketName {
  const result = onFile(guest, path, function* (calls) {
    const inode = yield* calls.createSocket(path);
    let name = resolve(path);
    while (taken.includes(name)) name += "'";
    listeners.set(inode, { name, owner: guest });
    return { name };
  });
  // libuv reports a missing directory as EACCES, for consistency with Windows.
  if (result === 'ENOENT') return 'EACCES';
  return result === 'EEXIST' ? 'EADDRINUSE' : (result ?? { name: path });
}

export function findSocketFile(guest: Guest, path: string): SocketName {
  const result = onFile(guest, path, (calls) =>
    calls.stat(path, 'connect', (inode): SocketName => {
      const listener = listeners.get(inode);
      // Programs that share a disk are still separate hosts, so the listener would not be found.
      if (listener?.owner.isAlive && listener.owner !== guest)
        throw guest.refuse(`connecting to the socket ${path} of another program`, 'use a TCP port');
      return listener === undefined ? 'ECONNREFUSED' : { name: listener.name };
    }),
  );
  return result ?? { name: path };
}

/** Like libuv, it ignores errors. */
export function removeSocketFile(guest: Guest, path: string): void {
  onFile(guest, path, (calls) => calls.remove('unlink', path));
}

/** Widens the file's permissions for the options `readableAll` (flag 1) and `writableAll` (flag 2). */
export function shareSocketFile(guest: Guest, path: string, flags: number): void {
  const { S_IRGRP, S_IROTH, S_IWGRP, S_IWOTH } = constants;
  const added = (flags & 1 ? S_IRGRP | S_IROTH : 0) | (flags & 2 ? S_IWGRP | S_IWOTH : 0);
  onFile(guest, path, function* (calls) {
    const mode = yield* calls.stat(path, 'stat', ({ attributes }) => attributes.mode);
    yield* calls.setAttributes(path, 'chmod', { mode: mode | added });
  });
}

/**
 * Runs `steps` on the socket file. Returns undefined if there is no file, because the name is in the
 * abstract namespace or the guest has no disk.
 */
function onFile<Result>(
  guest: Guest,
  path: string,
  steps: (calls: SystemCalls) => Steps<Result>,
): Result | SystemErrorCode | undefined {
  const mount = path.startsWith('\0') || !guest.isAlive ? undefined : mountOf(guest);
  try {
    return mount?.runSync(withoutFaults(steps(mount.calls)));
  } catch (error) {
    const code = errnoOf(error)?.code;
    if (code === undefined) throw error;
    return code as SystemErrorCode;
  }
}

/**
 * Runs the steps hidden from the observer, so no disk fault is injected into them. Such a fault would be
 * unfair, because a program is never told that `close` failed to remove the socket file.
 */
function* withoutFaults<Result>(steps: Steps<Result>): Steps<Result> {
  let step = steps.next();
  while (!step.done) step = steps.next(yield Object.assign(step.value, { isObserved: false }));
  return step.value;
}
