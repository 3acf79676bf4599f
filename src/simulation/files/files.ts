// The simulated file system. A guest that calls `node:fs` reaches its own disk instead of the real one.
//
//   fs, fs.promises ─► node/ ─► SystemCalls ─► FileSystem ─► Inodes ─► real files, only to read them
//                                    │              └► Journal: what a power cut can take back
//                                  Mount: simulated time, the observer, injected errors
//
// The streams of Node.js are used as they are, because they call the functions that are replaced here.

import fs from 'node:fs';
import process from 'node:process';
import { type Guest, outside } from '../guest/guest.ts';
import {
  type AnyFunction,
  type Call,
  isReplacement,
  type Replacement,
  replace,
} from '../guest/replacement.ts';
import { mountOf } from './disk.ts';
import type { Mount } from './mount.ts';
import { descriptorOf, timeMsOf } from './node/arguments.ts';
import { callBack, splitCallback } from './node/callbacks.ts';
import { readSync } from './node/data.ts';
import { opendir } from './node/dir.ts';
import { FileHandle } from './node/file-handle.ts';
import {
  exists,
  type FileFunction,
  functions,
  promiseFunctions,
  transfers,
} from './node/functions.ts';
import { startWatch } from './node/watch.ts';
import { unwatchFile, watchFile } from './node/watch-file.ts';

const hints = {
  noDisk: 'keep state in the cluster; import what is only read',
  early: 'import dsys/sim before the program and its packages',
};

/** The `fs` functions that Node.js itself calls to read source files. */
const sourceReaders = /^(readFile|realpath|stat|exists|open|read|close)$/;

export function replaceFiles(): void {
  // This special case comes first, because `replace` keeps the first replacement of a function.
  replace(fs, { readSync: syncForm('read', readSync) });
  for (const [name, start] of Object.entries<FileFunction>({ ...functions, opendir })) {
    replace(fs, { [name]: callbackForm(name, start), [`${name}Sync`]: syncForm(name, start) });
  }
  for (const [name, start] of Object.entries<FileFunction>({ ...promiseFunctions, opendir }))
    replace(fs.promises, { [name]: promiseForm(name, start) });
  replace(fs.realpath, { native: callbackForm('realpath', promiseFunctions.realpath) });
  replace(fs.realpathSync, { native: syncForm('realpath', promiseFunctions.realpath) });
  replace(fs, {
    exists: existsWithCallback,
    existsSync: syncForm('exists', exists),
    _toUnixTimestamp: (_, time: unknown) => timeMsOf(time) / 1000,
    createReadStream: createStream,
    createWriteStream: createStream,
  });
  replaceWatchers();
  guardRealFiles();
}

function replaceWatchers(): void {
  replace(fs, {
    watchFile: ({ guest }, path, ...rest) =>
      watchFile(expectMount(guest, 'fs.watchFile').calls, path, ...rest),
    unwatchFile: ({ guest }, path, listener) =>
      unwatchFile(expectMount(guest, 'fs.unwatchFile').calls, path, listener),
  });
  replace(Object(nativeBinding('fs_event_wrap').FSEvent?.prototype), {
    start: (call, ...given) => startWatch(expectMount(call.guest, 'fs.watch').calls, call, given),
  });
}

export function nativeBinding(name: string): Record<string, AnyFunction> {
  return Object((Reflect.get(process, 'binding') as AnyFunction | undefined)?.(name));
}

function syncForm(name: string, start: FileFunction): Replacement {
  const mayReadSource = sourceReaders.test(name);
  return ({ guest, real }, ...given) => {
    if (mayReadSource && isCalledByNode()) return outside(() => real(...given));
    if (flushesThrough(fs.fsyncSync, name, given)) return real(...given);
    const mount = expectMount(guest, `fs.${name}Sync`);
    const result = mount.runSync(start(mount.calls, ...given));
    return name in transfers ? Object.values(result as object)[0] : result;
  };
}

function callbackForm(name: string, start: FileFunction): Replacement {
  return ({ guest, real }, ...all: unknown[]) => {
    if (flushesThrough(fs.fsync, name, all)) return void real(...all);
    const mount = expectMount(guest, `fs.${name}`);
    if (name === 'close' && all[1] === undefined) all[1] = throwIfFailed;
    if (name in transfers) descriptorOf(all[0]);
    const [callback, given] = splitCallback(all, name === 'opendir' ? 'callback' : 'cb');
    let result: Promise<unknown>;
    try {
      result = mount.runAsync(start(mount.calls, ...given));
    } catch (error) {
      if (Object(error).code !== 'ABORT_ERR') throw error;
      result = Promise.reject(error);
    }
    callBack(
      callback,
      result,
      name in transfers ? (both) => Object.values(Object(both)) : undefined,
    );
  };
}

/**
 * True if the program has replaced `fsync` and expects this call to use its version. The call is then left
 * to Node's own code, which does use it, and whose other system calls are still simulated.
 */
function flushesThrough(fsync: unknown, name: string, given: readonly unknown[]): boolean {
  const isWrite = name === 'writeFile' || name === 'appendFile';
  return isWrite && Object(given[2]).flush === true && !isReplacement(fsync);
}

function promiseForm(name: string, start: FileFunction): Replacement {
  const run = async (mount: Mount, given: unknown[]): Promise<unknown> => {
    const result = await mount.runAsync(start(mount.calls, ...given));
    return name === 'open' ? new FileHandle(mount, result as number) : result;
  };
  return ({ guest }, ...given: unknown[]) => run(expectMount(guest, `fs.promises.${name}`), given);
}

function existsWithCallback({ guest }: Call, ...all: unknown[]): void {
  const mount = expectMount(guest, 'fs.exists');
  const [callback, [path]] = splitCallback(all);
  callBack((_, found) => callback(found), mount.runAsync(exists(mount.calls, path)));
}

function createStream({ real }: Call, path: unknown, options: unknown): unknown {
  const { fd } = Object(options);
  if (!(fd instanceof FileHandle)) return real(path, options);
  return fd.stream((own) => real(path, own) as fs.ReadStream, Object(options));
}

function throwIfFailed(error: unknown): void {
  if (error) throw error;
}

function expectMount(guest: Guest, what: string): Mount {
  const mount = mountOf(guest);
  if (mount === undefined) throw guest.refuse(what, hints.noDisk);
  return mount;
}

/** Is Node.js itself reading a source file? It does so for `require`, assertion messages and source maps. */
function isCalledByNode(): boolean {
  const { prepareStackTrace, stackTraceLimit } = Error;
  // Skip four frames to reach the caller: this function, the replacement, and two functions of its proxy.
  const depth = 4;
  Error.stackTraceLimit = depth + 1;
  Error.prepareStackTrace = (_, frames) => frames.map((frame) => frame.getFileName());
  const files: unknown = new Error().stack;
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  // V8 does not call `prepareStackTrace` while it is formatting another stack trace.
  if (!Array.isArray(files)) return true;
  return /^node:(assert|internal\/(assert|errors|modules|source_map))/.test(String(files[depth]));
}

/**
 * A module that was loaded before dsys can hold an original function of `node:fs`. All of those end in the
 * native binding, so the calls that would change a real file are refused there.
 */
function guardRealFiles(): void {
  const binding = nativeBinding('fs');
  const refuse = ({ guest }: Call): never => {
    throw guest.refuse('access to a real file', hints.early);
  };
  const { O_CREAT, O_RDWR, O_TRUNC, O_WRONLY } = fs.constants;
  const unlessReading: Replacement = (call, path: unknown, flags: number, ...rest: unknown[]) =>
    flags & (O_CREAT | O_RDWR | O_TRUNC | O_WRONLY)
      ? refuse(call)
      : call.real(path, flags, ...rest);
  const changes = /^(write|copy|cp|rm|mk|rename|(un|sym)?link|[fl]?(chmod|chown|utimes|truncate))/;
  for (const name of Object.keys(binding).filter((each) => changes.test(each)))
    replace(binding, { [name]: refuse });
  // Node.js also has jobs, which open, read or write, and close a file in one step.
  for (const name of Object.keys(binding).filter((each) => each.endsWith('Job')))
    replace(Reflect.get(binding, name).prototype, { run: refuse });
  replace(binding, {
    open: unlessReading,
    openFileHandle: unlessReading,
    readFileUtf8: unlessReading,
  });
}
