// Computations that Node.js runs on other threads: compression, cryptography, and the compilation of
// WebAssembly. For a guest, they end at a moment that does not depend on how long they really take.

import crypto from 'node:crypto';
import zlib from 'node:zlib';
import {
  type AnyFunction,
  type Call,
  type Replacement,
  replace,
  replaceMethods,
} from '../guest/replacement.ts';

let compressionHandles: readonly object[] | undefined;

export function replaceThreadPool(): void {
  const { subtle } = crypto.webcrypto;
  const withSyncTwin = Object.keys(crypto).filter((name) => `${name}Sync` in crypto);
  const withOptionalCallback = ['sign', 'verify', 'diffieHellman', 'encapsulate', 'decapsulate'];
  replaceAll(crypto, [...withSyncTwin, ...withOptionalCallback], withCallback);
  replaceAll(subtle, Object.keys(Object.getPrototypeOf(subtle)), withPromise);
  replaceAll(Reflect.get(globalThis, 'WebAssembly') ?? {}, ['compile', 'instantiate'], withPromise);
  compressionHandles ??= findCompressionHandles();
  for (const handle of compressionHandles) replace(handle, { init, write });
}

function replaceAll(owner: object, names: readonly string[], replacement: Replacement): void {
  replaceMethods(owner, Object.fromEntries(names.map((name) => [name, replacement])));
}

function withPromise({ guest, real }: Call, ...given: unknown[]): Promise<unknown> {
  return guest.waitFor(() => real(...given) as Promise<unknown>);
}

export function withCallback({ guest, real }: Call, ...given: unknown[]): unknown {
  const callback = given.at(-1);
  if (typeof callback !== 'function') return real(...given);
  const start = (): Promise<unknown[]> => {
    const { promise, resolve } = Promise.withResolvers<unknown[]>();
    // Call the real function outside the promise, because invalid arguments must throw synchronously.
    real(...given.slice(0, -1), (...results: unknown[]) => resolve(results));
    return promise;
  };
  return void guest.waitFor(start).then((results) => process.nextTick(callback, ...results));
}

/** The native object behind a stream of zlib. The functions with a callback use such a stream too. */
interface CompressionHandle {
  onerror: AnyFunction;
  writeSync(...given: unknown[]): void;
}

const afterWrite = new WeakMap<object, AnyFunction>();

/** Returns the prototypes of zlib's native handles, which differ by compression library and direction. */
function findCompressionHandles(): readonly object[] {
  const kinds = ['Inflate', 'BrotliCompress', 'BrotliDecompress', 'ZstdCompress', 'ZstdDecompress'];
  return kinds.flatMap((kind) => {
    const stream = Reflect.get(zlib, `create${kind}`)?.();
    const prototypes = stream === undefined ? [] : [Object.getPrototypeOf(stream._handle)];
    stream?.close();
    return prototypes;
  });
}

function init({ self, real }: Call, ...given: unknown[]): unknown {
  afterWrite.set(self as object, given.find((each) => typeof each === 'function') as AnyFunction);
  return real(...given);
}

function write({ guest, self }: Call, ...given: unknown[]): void {
  const handle = self as CompressionHandle;
  const callback = afterWrite.get(handle);
  const { onerror } = handle;
  if (callback === undefined)
    throw guest.refuse('a zlib stream from outside the simulation', 'create it in the program');
  let next = (): unknown => callback.call(handle);
  handle.onerror = (...details) => {
    next = () => onerror.apply(handle, details);
  };
  handle.writeSync(...given);
  handle.onerror = onerror;
  setImmediate(next);
}
