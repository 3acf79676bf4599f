// Shortens the body of a large response before it is parsed. Parsed JSON takes many times the memory of its
// text, and only a few of its values are needed.

const bodyBytesMax = 1 << 20;
const valueBytesMax = 1 << 15;
const [quote, backslash, comma, openBrace, closeBrace, openBracket, closeBracket] =
  Buffer.from('"\\,{}[]');

/** JSON stays valid, and keeps the beginning of each top-level value. Other text loses its middle. */
export function shortenBody(body: Buffer): string {
  if (body.length <= bodyBytesMax) return String(body);
  const kept = /^\s*[[{]/.test(body.toString('latin1', 0, valueBytesMax))
    ? shortenJson(body)
    : body;
  if (kept.length <= 2 * bodyBytesMax) return String(kept);
  return `${kept.subarray(0, bodyBytesMax)}\n${kept.subarray(-bodyBytesMax)}`;
}

function shortenJson(json: Buffer): Buffer {
  const parts: Buffer[] = [];
  let keptFrom = 0;
  let omitted = 0;
  let depth = 0;
  let valueStart = 0;
  const omit = (start: number, end: number): void => {
    parts.push(json.subarray(keptFrom, start));
    omitted += end - start;
    keptFrom = end;
  };
  for (let at = 0; at < json.length && at - omitted <= 2 * bodyBytesMax; at++) {
    const byte = json[at];
    depth += changeOfDepth(byte);
    if (byte === quote) {
      const end = findEndOfString(json, at);
      if (end - at > valueBytesMax) omit(at + 1, end);
      at = end;
    }
    if (byte !== comma) continue;
    if (depth === 1) valueStart = at;
    if (at - valueStart <= valueBytesMax && at - omitted <= bodyBytesMax) continue;
    omit(at, findEndOfCollection(json, at));
    at = keptFrom - 1;
  }
  return Buffer.concat([...parts, json.subarray(keptFrom)]);
}

function findEndOfCollection(json: Buffer, start: number): number {
  for (let at = start, depth = 0; at < json.length; at++) {
    if (json[at] === quote) at = findEndOfString(json, at);
    else depth += changeOfDepth(json[at]);
    if (depth < 0) return at;
  }
  return json.length;
}

function findEndOfString(json: Buffer, start: number): number {
  let at = start + 1;
  while (at < json.length && json[at] !== quote) at += json[at] === backslash ? 2 : 1;
  return at;
}

function changeOfDepth(byte: number | undefined): number {
  if (byte === openBrace || byte === openBracket) return 1;
  return byte === closeBrace || byte === closeBracket ? -1 : 0;
}
