// The two messages of the simulated TLS handshake. They travel in the stream, so they pass through proxies,
// and a side that does not speak TLS gets bytes that it cannot read. Each is JSON in a record of TLS.

/** A handshake record begins with these bytes. Two more give its length. */
const recordStart = Buffer.from([0x16, 0x03, 0x01]);
const headerBytes = recordStart.length + 2;

export interface Hello {
  readonly servername?: string | undefined;
  /** The ALPN protocols that the client offers, or the one that the server has chosen. */
  readonly protocols: readonly string[];
  /** True if the server supports none of the offered protocols. */
  readonly isRejected?: boolean;
}

export function encodeHello(hello: Hello): Buffer {
  const body = Buffer.from(JSON.stringify(hello));
  return Buffer.concat([recordStart, Buffer.from([body.length >> 8, body.length & 255]), body]);
}

export function beginsHello(bytes: Buffer): boolean {
  return bytes[headerBytes] === '{'.charCodeAt(0) && recordStart.equals(bytes.subarray(0, 3));
}

/** Decodes a handshake message. `rest` holds the bytes that follow it. */
export function decodeHello(bytes: Buffer): { hello: Hello; rest: Buffer } | 'partial' | 'invalid' {
  if (bytes.length <= headerBytes && (bytes[0] ?? recordStart[0]) === recordStart[0])
    return 'partial';
  if (!beginsHello(bytes)) return 'invalid';
  const end = headerBytes + bytes.readUInt16BE(recordStart.length);
  if (bytes.length < end) return 'partial';
  return { hello: JSON.parse(bytes.toString('utf8', headerBytes, end)), rest: bytes.subarray(end) };
}
