// The name of a file is any sequence of bytes, but the simulated disk keeps names as strings. A byte that
// is not valid UTF-8 is therefore stored as a lone surrogate, which no valid text contains (PEP 383).

import { isUtf8 } from 'node:buffer';

const escapeBase = 0xdc00;
const escapes = /([\udc80-\udcff])/u;

export function nameOfBytes(given: Uint8Array): string {
  const bytes = Buffer.from(given);
  if (isUtf8(bytes)) return bytes.toString();
  let name = '';
  for (let at = 0; at < bytes.length;) {
    const length = [1, 2, 3, 4].find((each) => isUtf8(bytes.subarray(at, at + each)));
    name +=
      length === undefined
        ? String.fromCharCode(escapeBase + bytes.readUint8(at))
        : bytes.toString('utf8', at, at + length);
    at += length ?? 1;
  }
  return name;
}

export function bytesOfName(name: string): Buffer {
  if (!escapes.test(name)) return Buffer.from(name);
  const parts = name.split(escapes);
  return Buffer.concat(
    parts.map((part, at) =>
      at % 2 === 0 ? Buffer.from(part) : Buffer.of(part.charCodeAt(0) - escapeBase),
    ),
  );
}
