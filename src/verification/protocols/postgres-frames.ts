// The framing of PostgreSQL's protocol, version 3. See "Message Formats" in its manual.

/** What a client can send as its first packet, by the number that follows the packet's length. */
const openings: Readonly<Record<number, Opening>> = {
  80877102: 'cancel',
  80877103: 'tls',
  80877104: 'gssapi',
};
const protocolVersion = 3;
const openingBytesMax = 10_000;

export type Opening = 'startup' | 'cancel' | 'tls' | 'gssapi';

export const openingHeaderBytes = 8;

/** Recognizes the packet with which a client begins. Unlike all later ones, it has no type byte. */
export function openingIn(bytes: Buffer): { kind: Opening; length: number } | null {
  if (bytes.length < openingHeaderBytes) return null;
  const length = bytes.readUInt32BE(0);
  const code = bytes.readUInt32BE(4);
  const kind = code >> 16 === protocolVersion ? 'startup' : openings[code];
  const isPossible = length >= openingHeaderBytes && length <= openingBytesMax;
  return kind !== undefined && isPossible ? { kind, length } : null;
}

export interface Frame {
  readonly type: string;
  readonly body: Buffer;
  /** The offset at which the frame ends in the bytes that have completed it. */
  readonly end: number;
}

const headerBytes = 5;

/** Splits one direction of a connection into frames, wherever the writes begin and end. */
export class FrameReader {
  #unparsed: Buffer = Buffer.alloc(0);

  /** Throws a RangeError if the bytes are no frames. */
  *frames(bytes: Buffer): Generator<Frame> {
    const earlier = this.#unparsed.length;
    const all = earlier === 0 ? bytes : Buffer.concat([this.#unparsed, bytes]);
    let at = 0;
    while (all.length >= at + headerBytes) {
      const end = at + 1 + all.readInt32BE(at + 1);
      if (end < at + headerBytes) throw new RangeError('a frame is shorter than its header');
      if (end > all.length) break;
      const body = all.subarray(at + headerBytes, end);
      yield { type: all.toString('latin1', at, at + 1), body, end: end - earlier };
      at = end;
    }
    this.#unparsed = all.subarray(at);
  }
}

/** Reads the fields of a frame in order. Each method throws a RangeError at the end of the frame. */
export class FieldReader {
  readonly #body: Buffer;
  #at = 0;

  constructor(body: Buffer) {
    this.#body = body;
  }

  /** Reads a string that ends with a zero byte. */
  text(): string {
    const end = this.#body.indexOf(0, this.#at);
    if (end < 0) throw new RangeError('a string has no end');
    const text = this.#body.toString('utf8', this.#at, end);
    this.#at = end + 1;
    return text;
  }

  integer(bytes: 2 | 4): number {
    this.#at += bytes;
    return this.#body.readUIntBE(this.#at - bytes, bytes);
  }

  /** Reads a count, and that many items. */
  list<Item>(readItem: () => Item): readonly Item[] {
    return Array.from({ length: this.integer(2) }, readItem);
  }

  /** Reads a parameter or a column. SQL's NULL has the length -1. */
  value(): Buffer | null {
    const length = this.integer(4) | 0;
    if (length < 0) return null;
    this.#at += length;
    return this.#body.subarray(this.#at - length, this.#at);
  }
}

export function withLength(body: Buffer): Buffer {
  const framed = Buffer.concat([Buffer.alloc(4), body]);
  framed.writeInt32BE(framed.length);
  return framed;
}
