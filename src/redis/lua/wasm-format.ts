// Reads and edits the binary format of WebAssembly modules (webassembly.github.io/spec/core/binary).

const headerBytes = 8;
export const sections = { memory: 5, global: 6, export: 7, code: 10 };

/** Replaces the content of each section, in their order, by what `edit` returns for it. */
export function editSections(
  module: Uint8Array,
  edit: (id: number, content: Uint8Array) => Uint8Array,
): Uint8Array {
  const parts = [module.subarray(0, headerBytes)];
  for (const reader = new Reader(module.subarray(headerBytes)); !reader.isAtEnd;) {
    const id = reader.byte();
    parts.push(Uint8Array.of(id), sized(edit(id, reader.take(reader.integer()))));
  }
  return Buffer.concat(parts);
}

/** Sets the size with which the module's only memory begins. */
export function withInitialPages(module: Uint8Array, pages: number): Uint8Array {
  return editSections(module, (id, content) => {
    if (id !== sections.memory) return content;
    // The section holds the number of memories, a flag, the initial size, and perhaps a maximum.
    const reader = new Reader(content);
    const before = reader.take(2);
    reader.skipIntegers(1);
    return Uint8Array.from([...before, ...encodeInteger(pages), ...content.subarray(reader.at)]);
  });
}

/** Adds an entry to a section, which begins with the number of its entries. */
export function appended(section: Uint8Array, entry: readonly number[]): Uint8Array {
  const reader = new Reader(section);
  const count = encodeInteger(reader.integer() + 1);
  return Uint8Array.from([...count, ...section.subarray(reader.at), ...entry]);
}

export function sized(bytes: Uint8Array): Uint8Array {
  return Buffer.concat([Uint8Array.from(encodeInteger(bytes.length)), bytes]);
}

/** Integers have seven bits in each byte, the lowest first. The eighth bit is set if another byte follows. */
export function encodeInteger(number: number): readonly number[] {
  return number < 0x80 ? [number] : [0x80 | (number & 0x7f), ...encodeInteger(number >>> 7)];
}

export class Reader {
  at = 0;
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.at >= this.#bytes.length;
  }

  byte(): number {
    return this.#bytes[this.at++] ?? 0;
  }

  take(count: number): Uint8Array {
    this.at += count;
    return this.#bytes.subarray(this.at - count, this.at);
  }

  integer(): number {
    const byte = this.byte();
    return byte < 0x80 ? byte : (byte & 0x7f) + 0x80 * this.integer();
  }

  skipIntegers(count: number): void {
    for (let left = count; left > 0; left--) this.integer();
  }
}
