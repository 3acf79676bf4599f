// Caches the strings that short byte sequences decode to. Every frame names its cluster and its sender,
// which rarely change. Reusing the string also saves hashing it again for every map lookup.

const textsMax = 256;

export class RecentTexts {
  readonly #decode: (bytes: Buffer) => string;
  readonly #byHash = new Map<number, { readonly bytes: Buffer; readonly text: string }>();

  constructor(decode: (bytes: Buffer) => string) {
    this.#decode = decode;
  }

  read(source: Uint8Array, start: number, end: number): string {
    let hash = 0;
    for (let at = start; at < end; at++) hash = (31 * hash + (source[at] ?? 0)) & 0xffffff;
    const known = this.#byHash.get(hash);
    if (known?.bytes.length === end - start && isAt(known.bytes, source, start)) return known.text;
    const bytes = Buffer.from(source.subarray(start, end));
    const text = this.#decode(bytes);
    if (this.#byHash.size >= textsMax) this.#byHash.clear();
    this.#byHash.set(hash, { bytes, text });
    return text;
  }
}

function isAt(bytes: Uint8Array, source: Uint8Array, start: number): boolean {
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== source[start + at]) return false;
  return true;
}
