// An empty database for etcd, whose revisions continue above a given one. It says that the history was
// compacted there, as after `etcdutl snapshot restore --bump-revision --mark-compacted`, which most
// installations of etcd 3.4 lack.
//
// The file is in bbolt's format 2, and has four pages: two copies of the meta page, an empty list of free
// pages, and the root, with the bucket `meta` and its one key.

const pageBytes = 4096;
const pageFlags = { leaf: 0x02, meta: 0x04, freelist: 0x10 } as const;
const pages = { freelist: 2, root: 3, count: 4 } as const;
const magic = 0xed0cdaed;
const formatVersion = 2;

export function databaseAfter(revision: number): Buffer {
  // A revision is its main number, `_` and its number within the transaction, both big-endian.
  const compacted = Buffer.concat([long(revision).reverse(), Buffer.from('_'), long(0)]);
  // A bucket whose root is page 0 has its page inline.
  const keys = leafPage(0, { key: 'finishedCompactRev', value: compacted, isBucket: false });
  const bucket = Buffer.concat([long(0), long(0), keys]);
  const contents = [
    metaPage(0),
    metaPage(1),
    pageHeader(pages.freelist, pageFlags.freelist, 0),
    leafPage(pages.root, { key: 'meta', value: bucket, isBucket: true }),
  ];
  return Buffer.concat(contents.map((page) => Buffer.concat([page], pageBytes)));
}

/** Its number is also that of the transaction that wrote it. */
function metaPage(id: number): Buffer {
  const fields = Buffer.concat([
    ...[magic, formatVersion, pageBytes, 0].map(word),
    ...[pages.root, 0, pages.freelist, pages.count, id].map(long),
  ]);
  return Buffer.concat([pageHeader(id, pageFlags.meta, 0), fields, long(fnv1a(fields))]);
}

function leafPage(id: number, only: { key: string; value: Buffer; isBucket: boolean }): Buffer {
  const { key, value, isBucket } = only;
  const keyOffset = 16;
  const element = [Number(isBucket), keyOffset, key.length, value.length].map(word);
  return Buffer.concat([pageHeader(id, pageFlags.leaf, 1), ...element, Buffer.from(key), value]);
}

function pageHeader(id: number, flags: number, elements: number): Buffer {
  return Buffer.concat([long(id), word(flags | (elements << 16)), word(0)]);
}

function fnv1a(bytes: Buffer): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}

function word(number: number): Buffer {
  return long(number).subarray(0, 4);
}

function long(number: number | bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(BigInt(number));
  return bytes;
}
