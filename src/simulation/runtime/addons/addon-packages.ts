// What the addons of some well-known packages need besides the rules of addon-calls.ts.

import crypto from 'node:crypto';
import { isAbsolute } from 'node:path';
import { type AnyFunction, type Replacement, replace } from '../../guest/replacement.ts';
import type { Scheduler } from '../../guest/scheduler.ts';
import { callAddon, deliver, replaceAddonCalls } from './addon-calls.ts';

const saltBytes = 16;

/**
 * The hash functions of @node-rs take a missing salt from the operating system, so they are given a simulated
 * one. It is an option for argon2, and the third argument for bcrypt.
 */
export function replaceHashSalts(exports: object, name: string): void {
  const hash: Replacement = (call, ...given: unknown[]) => {
    const salt = crypto.randomBytes(saltBytes);
    if (name.endsWith('bcrypt')) given[2] ??= salt;
    else given[1] = { ...Object(given[1]), salt: Object(given[1]).salt ?? salt };
    return callAddon(name, call, given);
  };
  replace(exports, { hash, hashSync: hash, hashRaw: hash, hashRawSync: hash });
  replaceAddonCalls(exports, name);
}

const hashesMax = 10_000;
const saltCounts = new WeakMap<Scheduler, number>();

/**
 * bcrypt is slow on purpose, and every run hashes the same passwords. So its results are cached, and the
 * salts of a run are consecutive numbers, which are the same for all seeds.
 */
export function replaceBcrypt(exports: object, name: string): void {
  const salt: Replacement = (call, ...given: unknown[]) => {
    const count = (saltCounts.get(call.guest.scheduler) ?? 0) + 1;
    saltCounts.set(call.guest.scheduler, count);
    const bytes = Buffer.alloc(saltBytes);
    bytes.writeUInt32LE(count);
    return callAddon(name, call, given.with(2, bytes));
  };
  replace(exports, { gen_salt: salt, gen_salt_sync: salt });
  for (const method of ['encrypt', 'compare']) {
    const compute: AnyFunction = Reflect.get(exports, `${method}_sync`);
    const results = new Map<string, unknown>();
    const cached = (...given: unknown[]): unknown => {
      const key = JSON.stringify(given);
      if (results.size > hashesMax) results.clear();
      if (!results.has(key)) results.set(key, compute(...given));
      return results.get(key);
    };
    const later: Replacement = (call, password: unknown, setting: unknown, done: AnyFunction) => {
      try {
        const result = deliver(call.guest, name, Promise.resolve(cached(password, setting)));
        void result.then((value) => process.nextTick(done, undefined, value));
      } catch {
        // Let the addon report an invalid argument in its own way.
        callAddon(name, call, [password, setting, done]);
      }
    };
    replace(exports, { [method]: later, [`${method}_sync`]: (_, ...given) => cached(...given) });
  }
  replaceAddonCalls(exports, name);
}

interface SharpOptions {
  readonly debuglog: (warning: string) => void;
  readonly queueListener: (length: number) => void;
}

const sharpHint = 'read and write the file with node:fs, and give sharp a buffer or a stream';

/** libvips opens files without `node:fs`, and sharp's options contain two further callbacks. */
export function replaceSharp(exports: object): void {
  const start =
    (isQueued: boolean): Replacement =>
    (call, options: SharpOptions, callback: AnyFunction) => {
      const file = fileIn(options);
      if (file !== undefined) throw call.guest.refuse(`sharp with the file ${file}`, sharpHint);
      const warnings: string[] = [];
      const debuglog = (warning: string) => warnings.push(warning);
      const done = (...results: unknown[]): void => {
        for (const warning of warnings) options.debuglog(warning);
        callback(...results);
        if (isQueued) options.queueListener(0);
      };
      // The real length of the queue depends on the speed of the threads, so report one that is always free.
      if (isQueued) options.queueListener(1);
      const quiet = { ...options, debuglog, queueListener: () => undefined };
      return callAddon('sharp', call, [quiet, done]);
    };
  replace(exports, { pipeline: start(true), metadata: start(false), stats: start(false) });
  replaceAddonCalls(exports, 'sharp');
}

/** Finds a path in sharp's options. Inputs are also nested in them, such as those of `composite`. */
function fileIn(options: object): string | undefined {
  for (const [key, value] of Object.entries(options)) {
    const isText = typeof value === 'string' && value !== '';
    if (isText && ['file', 'fileOut', 'textFontfile'].includes(key)) return value;
    // A color profile is either a file or a name such as `srgb`.
    if (isText && key === 'withIccProfile' && (isAbsolute(value) || value.includes('.')))
      return value;
    const isNested = typeof value === 'object' && value !== null && !ArrayBuffer.isView(value);
    const nested = isNested ? fileIn(value) : undefined;
    if (nested !== undefined) return nested;
  }
  return undefined;
}
