// Patterns of keys and channels: `*`, `?`, `[a-c]`, `[^a]` and `\`, byte by byte as in Redis.
// The time is at most proportional to the product of both lengths, whatever the pattern is.

/** The UTF-8 bytes of a text, one character per byte. Patterns and what they match have this form. */
export function bytesOf(text: string): string {
  return Buffer.from(text).toString('latin1');
}

export interface Pattern {
  readonly source: string;
  /** The literal start of the pattern, which all matching keys begin with. */
  readonly prefix: string;
  readonly matches: (text: string) => boolean;
}

/** The bytes that match at one position of a pattern: 1 for a match, otherwise 0. */
type ByteSet = Uint8Array;
/** `*`: any number of bytes. */
const anything: ByteSet = new Uint8Array(0);
const anyByte: ByteSet = new Uint8Array(256).fill(1);
const singleBytes: readonly ByteSet[] = Array.from({ length: 256 }, (_, byte) => placeOf([byte]));

const [star, question, open, close, caret, dash, backslash] = Buffer.from('*?[]^-\\');

export function patternOf(source: string): Pattern {
  const places = placesIn(Buffer.from(source, 'latin1'));
  const firstOpen = places.findIndex((place) => !singleBytes.includes(place));
  const fixed = firstOpen < 0 ? places : places.slice(0, firstOpen);
  const bytes = Uint8Array.from(fixed, (place) => place.indexOf(1));
  return {
    source,
    // With `stream`, the decoder omits a last character of which the prefix has only some bytes.
    prefix: new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes, { stream: true }),
    matches: (text) => fits(text, places),
  };
}

/** Matches by backtracking: a `*` first matches nothing, then one more byte each time that the rest fails. */
function fits(text: string, places: readonly ByteSet[]): boolean {
  let at = 0;
  let next = 0;
  let lastStar = -1;
  let starEnd = 0;
  while (at < text.length) {
    const place = places[next];
    if (place === anything) {
      lastStar = next++;
      starEnd = at;
    } else if (place?.[text.charCodeAt(at)] === 1) {
      at += 1;
      next += 1;
    } else if (lastStar >= 0) {
      next = lastStar + 1;
      at = ++starEnd;
    } else return false;
  }
  return places.slice(next).every((place) => place === anything);
}

function placesIn(source: Uint8Array): readonly ByteSet[] {
  const places: ByteSet[] = [];
  for (let at = 0; at < source.length; at++) {
    let byte = source[at] ?? 0;
    if (byte === open) {
      const { place, end } = bracketAt(source, at + 1);
      places.push(place);
      at = end;
    } else if (byte === question) places.push(anyByte);
    else if (byte !== star) {
      if (byte === backslash && at + 1 < source.length) byte = source[++at] ?? 0;
      places.push(singleBytes[byte] ?? anyByte);
    } else if (places.at(-1) !== anything) places.push(anything);
  }
  return places;
}

/**
 * Parses a bracket expression that starts at `from`, after the `[`. Without `]`, it runs to the end of the
 * pattern.
 */
function bracketAt(source: Uint8Array, from: number): { place: ByteSet; end: number } {
  const isNegated = source[from] === caret;
  const members: number[] = [];
  let at = isNegated ? from + 1 : from;
  for (; at < source.length && source[at] !== close; at++) {
    if (source[at] === backslash && at + 1 < source.length) members.push(source[++at] ?? 0);
    else if (source[at + 1] === dash && at + 2 < source.length) {
      members.push(...between(source[at] ?? 0, source[at + 2] ?? 0));
      at += 2;
    } else members.push(source[at] ?? 0);
  }
  const place = placeOf(members);
  return { place: isNegated ? place.map((isMember) => 1 - isMember) : place, end: at };
}

/** All numbers from `a` to `b`, whichever of the two is smaller. */
function between(a: number, b: number): number[] {
  const first = Math.min(a, b);
  return Array.from({ length: Math.abs(a - b) + 1 }, (_, at) => first + at);
}

function placeOf(members: readonly number[]): ByteSet {
  const place = new Uint8Array(256);
  for (const member of members) place[member] = 1;
  return place;
}
