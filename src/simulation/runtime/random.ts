// The random numbers of guests, which all follow from the seed.
//
// A package that the test has imported may fill a pool of random bytes in one run, and use it in many. That
// extra call must not change the other random numbers of the run, so there is a separate random stream for
// each function and each number of bytes.

import crypto from 'node:crypto';
import type { Random } from '../../core/model/random.ts';
import type { Guest } from '../guest/guest.ts';
import {
  type AnyFunction,
  type Call,
  type Replacement,
  replace,
  replaceMethods,
} from '../guest/replacement.ts';

/**
 * A request for at least this many random bytes is assumed to fill a buffer that a package draws from later.
 * A single id or key never needs that many.
 */
const poolBytesMin = 256;

export function replaceRandomness(): void {
  const randomBytes = withCallback((call, size: number) => fill(call, Buffer.alloc(size)));
  replace(Math, { random: ({ guest }) => fraction(guest, guest.random) });
  replaceMethods(crypto.webcrypto, { getRandomValues: fill, randomUUID });
  replace(crypto, {
    randomUUID,
    randomUUIDv7,
    randomBytes,
    pseudoRandomBytes: randomBytes,
    prng: randomBytes,
    rng: randomBytes,
    randomInt: withCallback(randomInt),
    randomFill: withCallback(fill),
    randomFillSync: fill,
  });
}

const streams = new WeakMap<Guest, Map<string, Random>>();

function streamOf(guest: Guest, name: string): Random {
  const known = streams.get(guest) ?? new Map<string, Random>();
  const stream = known.get(name) ?? guest.random.stream(name);
  streams.set(guest, known.set(name, stream));
  return stream;
}

/** Returns a number in [0, 1) with all 53 random bits, because programs derive ids from it. */
function fraction(guest: Guest, random: Random): number {
  guest.noteUse('randomness');
  return (random.below(2 ** 21) * 2 ** 32 + random.below(2 ** 32)) / 2 ** 53;
}

/** `offset` and `size` count elements. */
function fill<Target extends ArrayBufferView | ArrayBuffer>(
  { guest }: Call,
  target: Target,
  offset = 0,
  size = Number.POSITIVE_INFINITY,
): Target {
  const view = ArrayBuffer.isView(target) ? target : new Uint8Array(target);
  const width = 'BYTES_PER_ELEMENT' in view ? Number(view.BYTES_PER_ELEMENT) : 1;
  const all = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  const bytes = all.subarray(offset * width, (offset + size) * width);
  guest.noteUse(bytes.length >= poolBytesMin ? 'pool' : 'randomness');
  const random = streamOf(guest, `${bytes.length} bytes`);
  for (let at = 0; at < bytes.length; at++) bytes[at] = random.below(256);
  return target;
}

/** Generates a version 4 UUID (RFC 9562). */
function randomUUID({ guest }: Call): string {
  const random = streamOf(guest, 'UUIDs');
  const digits = (count: number): string =>
    Array.from({ length: count }, () => random.below(16).toString(16)).join('');
  const variant = random.between(8, 11).toString(16);
  return `${digits(8)}-${digits(4)}-4${digits(3)}-${variant}${digits(3)}-${digits(12)}`;
}

/** Generates a version 7 UUID, which begins with the time. */
function randomUUIDv7(call: Call): string {
  const time = call.guest.wallMs().toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID(call).slice(15)}`;
}

function randomInt({ guest, real }: Call, first: number, second?: number): number {
  const [min, max] = second === undefined ? [0, first] : [first, second];
  // Call the real function so that an invalid range throws.
  real(min, max);
  return min + Math.floor(fraction(guest, streamOf(guest, 'integers')) * (max - min));
}

/** If the last argument is a function, it gets the result later. */
function withCallback(draw: Replacement): Replacement {
  return (call, ...given) => {
    const callback: unknown = given.at(-1);
    if (typeof callback !== 'function') return draw(call, ...given);
    setImmediate(callback as AnyFunction, null, draw(call, ...given.slice(0, -1)));
    return undefined;
  };
}
