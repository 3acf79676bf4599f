// Signatures (Ed25519) and digests (SHA-256) of a PBFT cluster. Equal values have equal bytes, because they
// are encoded by their schemas.

import {
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  verify,
} from 'node:crypto';
import type { RemovedRow, StateRow } from '../../core/model/applied-state.ts';
import type { ClusterId, LogIndex, NodeId } from '../../core/model/ids.ts';
import type { Request } from '../../core/model/operation.ts';
import type { Batch, Digest, Statement } from '../../core/model/statement.ts';
import { batch, request } from './client-message.ts';
import { codecOf } from './codec.ts';
import { hashText } from './key-hash.ts';
import { pack } from './msgpack.ts';
import { encodeRow, rowKey } from './state-row.ts';
import { anyStatement } from './statement.ts';

const statements = codecOf(anyStatement);
const requests = codecOf(request);
const batches = codecOf(batch);
/** The fixed bytes that precede the 32 bytes of a key in DER encoding (RFC 8410). */
const privateHead = Buffer.from('302e020100300506032b657004220420', 'hex');
const publicHead = Buffer.from('302a300506032b6570032100', 'hex');

export interface SigningKey {
  readonly privateKey: KeyObject;
  readonly publicKey: Uint8Array;
}

/**
 * Derives a signing key from a secret. A node uses its CURVE key as the secret, so it needs no second key
 * file.
 */
export function signingKeyOf(secret: string): SigningKey {
  const seed = createHash('sha256').update(`signing key of dsys\0${secret}`).digest();
  const der = Buffer.concat([privateHead, seed]);
  const privateKey = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
  const spki = createPublicKey(privateKey).export({ format: 'der', type: 'spki' });
  return { privateKey, publicKey: spki.subarray(publicHead.length) };
}

/**
 * The bytes that a client signs. They include the cluster id, so a request cannot be replayed in another
 * cluster.
 */
function requestBytes(clusterId: ClusterId, { seal: _, ...signed }: Request): Buffer {
  return pack([clusterId, requests.write(signed)]);
}

export function sealRequest(
  unsealed: Request,
  { clusterId, key }: { readonly clusterId: ClusterId; readonly key: SigningKey },
): Request {
  const signature = sign(null, requestBytes(clusterId, unsealed), key.privateKey);
  return { ...unsealed, seal: { publicKey: key.publicKey, signature } };
}

export interface SealOptions {
  readonly clusterId: ClusterId;
  /** The public key of every member, in hexadecimal digits. */
  readonly members: Readonly<Record<NodeId, string>>;
  readonly key: SigningKey;
  /** Lets the simulator cache results, because all its nodes check the same signatures. */
  readonly verify?: Verify;
}

/** Checks a signature of `bytes`. The public key is given in hexadecimal. */
export type Verify = (publicKey: string, bytes: Uint8Array, signature: Uint8Array) => boolean;

/** The size of the cache of parsed public keys. */
const keysMax = 1024;

export function newVerify(): Verify {
  const keys = new Map<string, KeyObject>();
  return (publicKey, bytes, signature) => {
    let key = keys.get(publicKey);
    if (key === undefined) {
      const der = Buffer.concat([publicHead, Buffer.from(publicKey, 'hex')]);
      key = createPublicKey({ key: der, format: 'der', type: 'spki' });
      if (keys.size >= keysMax) keys.clear();
      keys.set(publicKey, key);
    }
    return verify(null, bytes, key, signature);
  };
}

/**
 * The size of the cache of verified requests. Each request arrives twice: from its client and from the
 * primary.
 */
const authenticMax = 16_384;

export class Seals {
  readonly #options: SealOptions;
  readonly #verify: Verify;
  readonly #authentic = new Set<string>();

  constructor(options: SealOptions) {
    this.#options = options;
    this.#verify = options.verify ?? newVerify();
  }

  sign(statement: Statement): Uint8Array {
    return sign(null, this.#bytesOf(statement), this.#options.key.privateKey);
  }

  isSignedBy(node: NodeId, statement: Statement, signature: Uint8Array): boolean {
    const key = this.#options.members[node];
    return key !== undefined && this.#verify(key, this.#bytesOf(statement), signature);
  }

  /** Does the request come from the client that it names? */
  isAuthentic(received: Request): boolean {
    const name = this.digestOf([received]);
    if (this.#authentic.has(name)) return true;
    if (!this.#isSealed(received)) return false;
    if (this.#authentic.size >= authenticMax) this.#authentic.clear();
    this.#authentic.add(name);
    return true;
  }

  nameOf({ id, seal }: Request): string {
    return `${seal === undefined ? '' : hex(seal.publicKey)}/${id}`;
  }

  #isSealed(received: Request): boolean {
    const { seal, session } = received;
    if (seal === undefined || seal.publicKey.length !== 32) return false;
    const name = hex(seal.publicKey);
    if (session !== null && session.clientId !== name) return false;
    const bytes = requestBytes(this.#options.clusterId, received);
    return this.#verify(name, bytes, seal.signature);
  }

  digestOf(requests: Batch): Digest {
    return createHash('sha256')
      .update(pack(batches.write(requests)))
      .digest('hex');
  }

  #bytesOf(statement: Statement): Buffer {
    return pack([this.#options.clusterId, statements.write(statement)]);
  }
}

const bucketCount = 1024;

interface Bucket {
  readonly rows: Map<string, Buffer>;
  /** The cached digest of the rows, or null if a row has changed since it was computed. */
  digest: Buffer | null;
}

/**
 * The digest of a state, which is cheap to compute again after a few changes: the rows are spread over
 * buckets, and the digest is that of the digests of all buckets.
 */
export class StateDigest {
  readonly #buckets = Array.from({ length: bucketCount }, (): Bucket => {
    return { rows: new Map(), digest: null };
  });

  change(rows: Iterable<StateRow>, removed: readonly RemovedRow[]): void {
    for (const row of removed) {
      const key = rowKey(row);
      this.#changedBucket(key).delete(key);
    }
    for (const row of rows) {
      const key = rowKey(row);
      this.#changedBucket(key).set(key, sha256(encodeRow(row)));
    }
  }

  get rows(): number {
    return this.#buckets.reduce((sum, { rows }) => sum + rows.size, 0);
  }

  /** The digest of all rows and of the number of applied commands. */
  value(applied: LogIndex): Digest {
    const digests = this.#buckets.map((bucket) => {
      // Sort the rows, because nodes may have added them in different orders.
      bucket.digest ??= sha256(Buffer.concat([...bucket.rows.values()].sort(Buffer.compare)));
      return bucket.digest;
    });
    return sha256(Buffer.concat([Buffer.from(`${applied} `), ...digests])).toString('hex');
  }

  #changedBucket(key: string): Map<string, Buffer> {
    const bucket = this.#buckets[hashText(key) % bucketCount] as Bucket;
    bucket.digest = null;
    return bucket.rows;
  }
}

function sha256(bytes: Uint8Array): Buffer {
  return createHash('sha256').update(bytes).digest();
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex');
}
