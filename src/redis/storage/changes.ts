// Decides how a changed value is stored: whole in its key, as more effects in its log, or as a new log that
// begins with the whole collection (a checkpoint).

import type { Effect } from '../collections/collection.ts';
import { Aborted } from '../resp.ts';
import type { CollectionType, Value } from '../values.ts';
import { encodeEffects, newName, type Segment, seal, sizeOfLog } from './effect-log.ts';
import { encodeHead, encodeValue, type LogHead } from './encoding.ts';

export interface EncodedValue {
  /** The value to store in the key itself. */
  readonly bytes: Buffer;
  /** null: `bytes` is the whole value. */
  readonly log: LogWrite | null;
}

export interface LogWrite {
  readonly name: string;
  readonly isNew: boolean;
  /** The new segments of the log, which must be stored before the key. */
  readonly segments: readonly Segment[];
}

/** A collection that was read from a log, and the effects that were applied to it since. */
export interface Continuation {
  readonly head: LogHead;
  readonly effects: readonly Effect[];
}

export interface EncodingOptions {
  readonly limits: StorageLimits;
  /** Store as few bytes as possible in the key, because the transaction would otherwise be too large. */
  readonly isCompact: boolean;
  /** Called before work that is proportional to this many bytes. */
  readonly onBulk: (bytes: number) => void;
}

/**
 * The limits that decide how values are stored. Tests use smaller ones, so that a few commands reach every
 * form.
 */
export const storageLimits = {
  /**
   * A collection is stored whole up to this many elements and bytes. As in Redis, only hashes this small
   * keep the order of their fields.
   */
  wholeCountMax: 128,
  wholeBytesMax: 256 << 10,
  tailBytesMax: 4 << 10,
  segmentBytesMax: 128 << 10,
  /** A log may exceed twice the size of its collection by this much. */
  slackBytes: 256 << 10,
  collectionBytesMax: 256 << 20,
  /** The maximum number of keys in a transaction that several commands share. */
  sharedKeysMax: 1024,
};
export type StorageLimits = Readonly<typeof storageLimits>;

/**
 * A collection that is stored as a log goes back to a single value only when it is this many times smaller
 * than the limits. Otherwise a queue near the limits would keep switching between the two forms.
 */
const shrinkFactor = 4;
/** Enough bytes for the head of a log. */
const compactBytesMax = 80;

export function encodeChange(
  value: Value,
  from: Continuation | null,
  options: EncodingOptions,
): EncodedValue {
  const { type, content } = value;
  if (typeof content === 'string') return { bytes: encodeValue(value), log: null };
  const { count, bytes } = content;
  const { wholeCountMax, wholeBytesMax, segmentBytesMax, slackBytes, collectionBytesMax } =
    options.limits;
  if (bytes > collectionBytesMax)
    throw new Aborted(
      `ERR a collection can have ${collectionBytesMax >> 20} MiB in dsys: nothing was changed`,
    );
  const factor = from === null ? 1 : shrinkFactor;
  if (count * factor <= wholeCountMax && bytes * factor <= wholeBytesMax) {
    const whole = encodeValue(value);
    if (!options.isCompact || whole.length <= compactBytesMax) return { bytes: whole, log: null };
  }
  const appended = from && append(from, options);
  if (appended && sizeOfLog(appended.head) <= 2 * bytes + slackBytes)
    return encoded(appended, false);
  options.onBulk(bytes);
  const empty = {
    type: type as CollectionType,
    log: newName(),
    segment: '',
    sealedBytes: 0,
    tail: '',
  };
  return encoded(extend(empty, encodeEffects(content.effects(), segmentBytesMax), options), true);
}

type Extended = ReturnType<typeof seal>;

function append({ head, effects }: Continuation, options: EncodingOptions): Extended {
  return extend(head, encodeEffects(effects, options.limits.segmentBytesMax, head.tail), options);
}

function extend(
  head: LogHead,
  pieces: readonly string[],
  { isCompact, limits }: EncodingOptions,
): Extended {
  const [tail = ''] = pieces;
  const fits = pieces.length === 1 && tail.length <= (isCompact ? 0 : limits.tailBytesMax);
  return fits ? { head: { ...head, tail }, segments: [] } : seal(head, pieces);
}

function encoded({ head, segments }: Extended, isNew: boolean): EncodedValue {
  return { bytes: encodeHead(head), log: { name: head.log, isNew, segments } };
}
